import type { ResolvedSchedule } from '../options.ts';
import type { Run } from '../state/state.ts';

type Limit = Pick<ResolvedSchedule, 'maxAttempts' | 'excusesHandovers'>;
type Delays = Pick<ResolvedSchedule, 'retryDelaysMs'>;

/**
 * Returns how many attempts `run` gets. An attempt that is interrupted by a leadership handover does not
 * count toward the limit, so that a rolling deploy cannot exhaust the attempts. Such an attempt does count in
 * two cases:
 * - The application has set `maxAttempts`.
 * - The next run is already due. Without this rule, a run that can never finish would block the schedule.
 */
export function attemptLimit({ maxAttempts, excusesHandovers }: Limit, run: Run, isNextDue: boolean): number {
  return maxAttempts + (excusesHandovers && !isNextDue ? (run.handovers ?? 0) : 0);
}

/** Returns the delay before `run` is retried if `retryDelaysMs` does not apply. It doubles with each failure. */
export function backoffMs(run: Run): number {
  return Math.min(1_000 * 2 ** earlierFailures(run), 60_000);
}

/**
 * Returns the delay before `run` is retried, unless other work cuts it short. An interruption says nothing
 * about the job's dependencies, so it always gets the backoff.
 */
export function retryDelayMs({ retryDelaysMs }: Delays, run: Run): number {
  const hasFailed = run.result === 'failed' || run.result === 'timedOut';
  const configuredMs = retryDelaysMs[earlierFailures(run)] ?? retryDelaysMs.at(-1);
  return hasFailed && configuredMs !== undefined ? configuredMs : backoffMs(run);
}

/**
 * Ends an attempt that did not succeed, and plans the next attempt if the limit allows another. A waiting
 * retry blocks the schedule, so a long delay ends when the next run is due.
 */
export function failedRun(
  schedule: Limit & Delays,
  run: Run,
  result: Run['result'],
  { now, nextDueMs }: { readonly now: number; readonly nextDueMs: number },
): Run {
  const ended = { ...run, result, finishedAtMs: now, retryAtMs: null };
  if (run.attempt >= attemptLimit(schedule, run, now >= nextDueMs)) return ended;
  const delayMs = Math.min(retryDelayMs(schedule, ended), Math.max(nextDueMs - now, backoffMs(run)));
  return { ...ended, retryAtMs: now + delayMs };
}

function earlierFailures({ attempt, handovers = 0 }: Run): number {
  return Math.max(0, attempt - handovers - 1);
}
