import type { ResolvedSchedule } from './options.js';
import type { Run } from './state.js';

type Limit = Pick<ResolvedSchedule, 'maxAttempts' | 'excusesHandovers'>;

/**
 * Returns how many attempts `run` gets. Unless the application has set `maxAttempts`, handovers do not count,
 * so a rolling deploy cannot exhaust the attempts. Once the next run is due, handovers count like failures,
 * so that a run that can never finish does not block the schedule.
 */
export function attemptLimit({ maxAttempts, excusesHandovers }: Limit, run: Run, isNextDue: boolean): number {
  return maxAttempts + (excusesHandovers && !isNextDue ? (run.handovers ?? 0) : 0);
}

/** The backoff after `run`, which doubles with each failure. */
export function retryDelayMs({ attempt, handovers = 0 }: Run): number {
  return Math.min(1_000 * 2 ** Math.max(0, attempt - handovers - 1), 60_000);
}

/** Ends an attempt that did not succeed, and plans the next one if `limit` allows it. */
export function failedRun(run: Run, result: Run['result'], limit: number, now: number): Run {
  return {
    ...run,
    result,
    finishedAtMs: now,
    retryAtMs: run.attempt < limit ? now + retryDelayMs(run) : null,
  };
}
