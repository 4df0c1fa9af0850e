import { leaderships } from './check.js';
import type { StormResult } from './run-storm.js';

/** How many violations to print. */
const TOLD = 20;

export function summary({ report, journals, violations, undecided, records }: StormResult): string {
  const { rounds, taken, refused, undone } = report;
  const lines = [...journals.values()].flat();
  const count = (is: string): number => lines.filter((line) => line.is === is).length;
  const leaders = [...journals].flatMap(([ip, each]) => leaderships(ip, each)).length;
  const times = rounds.map(({ recoveryMs }) => recoveryMs).sort((a, b) => a - b);
  return [
    counted(rounds.flatMap(({ faults }) => faults)),
    ...violations.slice(0, TOLD),
    ...(records === null ? [] : [`the records are in ${records}`]),
    ...(undone.length === 0 ? [] : [`${undone.length} faults could not be injected: ${undone[0]}`]),
    `${leaders} leaderships, ${count('start')} process starts`,
    `ledger: ${taken.length} writes accepted, ${refused} rejected by fencing`,
    `registry: ${count('call')} calls, ${count('return')} with a known outcome, ${undecided} keys undecided`,
    `recovery: median ${times[times.length >> 1]} ms, max ${times.at(-1)} ms`,
  ].join('\n');
}

function counted(names: readonly string[]): string {
  const kinds = [...new Set(names)].sort();
  return kinds.map((kind) => `${kind}: ${names.filter((name) => name === kind).length}`).join(', ');
}
