import type { ResolvedSchedule } from './options.js';
import type { Run } from './state.js';

type Limit = Pick<ResolvedSchedule, 'maxAttempts' | 'excusesHandovers'>;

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

/** Returns the delay before `run` is retried. The delay doubles with each failure. */
export function retryDelayMs({ attempt, handovers = 0 }: Run): number {
  return Math.min(1_000 * 2 ** Math.max(0, attempt - handovers - 1), 60_000);
}

/** Ends an attempt that did not succeed, and plans the next attempt if `limit` allows another. */
export function failedRun(run: Run, result: Run['result'], limit: number, now: number): Run {
  return {
    ...run,
    result,
    finishedAtMs: now,
    retryAtMs: run.attempt < limit ? now + retryDelayMs(run) : null,
  };
}
