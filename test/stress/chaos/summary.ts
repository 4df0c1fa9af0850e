import { leaderships } from './check.js';
import type { StormResult } from './launch.js';

/** How many violations to print. */
const TOLD = 20;

/**
 * Describes a run, with `verdict` after the statistics. The violations come last, because the end of a log is often all that
 * is kept or read.
 */
export function summary(result: StormResult, verdict: string): string {
  const { report, journals, violations, undecided, records } = result;
  const { rounds, taken, refused, undone } = report;
  const lines = [...journals.values()].flat();
  const count = (is: string): number => lines.filter((line) => line.is === is).length;
  const leaders = [...journals].flatMap(([ip, each]) => leaderships(ip, each)).length;
  const times = rounds.map(({ recoveryMs }) => recoveryMs).sort((a, b) => a - b);
  return [
    counted(rounds.flatMap(({ faults }) => faults)),
    ...(undone.length === 0 ? [] : [`${undone.length} faults could not be injected: ${undone[0]}`]),
    `${leaders} leaderships, ${count('start')} process starts`,
    `ledger: ${taken.length} writes accepted, ${refused} rejected by fencing`,
    `registry: ${count('call')} calls, ${count('return')} with a known outcome, ${undecided} keys undecided`,
    `recovery: median ${times[times.length >> 1]} ms, max ${times.at(-1)} ms`,
    ...(records === null ? [] : [`the records are in ${records}`]),
    verdict,
    ...(violations.length > TOLD ? [`the first ${TOLD} of ${violations.length} violations follow`] : []),
    // `npm run verify` repeats the lines with this prefix in its own summary.
    ...violations.slice(0, TOLD).map((violation) => `violation: ${violation}`),
  ].join('\n');
}

/** Fails a test if the run has violations. Unlike `expect`, it prints no diff after them. */
export function assertNoViolations(result: StormResult, seed: number): void {
  const { length } = result.violations;
  if (length === 0) return;
  throw new Error(`the chaos run failed\n${summary(result, `chaos: seed ${seed}, ${length} violations`)}`);
}

function counted(names: readonly string[]): string {
  const kinds = [...new Set(names)].sort();
  return kinds.map((kind) => `${kind}: ${names.filter((name) => name === kind).length}`).join(', ');
}
