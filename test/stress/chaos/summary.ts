import { leaderships } from './check.ts';
import type { ChaosResult } from './launch.ts';

/** How many violations to print. */
const MAX_PRINTED_VIOLATIONS = 20;

/**
 * Describes a run, with `verdict` after the statistics. The violations come last, because the end of a log is
 * often all that is kept or read.
 */
export function summary(result: ChaosResult, verdict: string): string {
  const { report, journals, violations, undecided, records } = result;
  const { rounds, accepted, rejected, failedFaults } = report;
  const lines = [...journals.values()].flat();
  const count = (is: string): number => lines.filter((line) => line.is === is).length;
  const leaders = [...journals].flatMap(([ip, each]) => leaderships(ip, each)).length;
  const times = rounds.map(({ recoveryMs }) => recoveryMs).sort((a, b) => a - b);
  return [
    formatCounts(rounds.flatMap(({ faults }) => faults)),
    ...(failedFaults.length === 0
      ? []
      : [`${failedFaults.length} faults could not be injected: ${failedFaults[0]}`]),
    `${leaders} leaderships, ${count('start')} process starts`,
    `ledger: ${accepted.length} writes accepted, ${rejected} rejected by fencing`,
    `registry: ${count('call')} calls, ${count('return')} with a known outcome, ${undecided} keys undecided`,
    `recovery: median ${times[times.length >> 1]} ms, max ${times.at(-1)} ms`,
    ...(records === null ? [] : [`the records are in ${records}`]),
    verdict,
    ...(violations.length > MAX_PRINTED_VIOLATIONS
      ? [`the first ${MAX_PRINTED_VIOLATIONS} of ${violations.length} violations follow`]
      : []),
    // `npm run verify` copies every line that has this prefix into its own summary.
    ...violations.slice(0, MAX_PRINTED_VIOLATIONS).map((violation) => `violation: ${violation}`),
  ].join('\n');
}

/**
 * Fails a test if the run has violations. It throws instead of using `expect`, which would print a diff after
 * the violations.
 */
export function assertNoViolations(result: ChaosResult, seed: number): void {
  const { length } = result.violations;
  if (length === 0) return;
  throw new Error(`the chaos run failed\n${summary(result, `chaos: seed ${seed}, ${length} violations`)}`);
}

function formatCounts(names: readonly string[]): string {
  const kinds = [...new Set(names)].sort();
  return kinds.map((kind) => `${kind}: ${names.filter((name) => name === kind).length}`).join(', ');
}
