// How to read a schedule's attempts. The history, the page and the CLI must agree on this.
import type { ScheduleAttempt, ScheduleRunStatus } from './metrics-reply.js';
import type { ScheduleReport } from './schedules.js';

export type Outcome = Pick<ScheduleRunStatus | ScheduleAttempt, 'result'> &
  Pick<ScheduleAttempt, 'wasAborted' | 'isSuperseded'>;

/** Whether the attempt has ended, and may have left work undone. */
export function isIncomplete({ result, wasAborted }: Outcome): boolean {
  return wasAborted === true || !['succeeded', 'running', 'pending'].includes(result);
}

/** Returns the attempt that `lastRun` describes, unless the history lacks it. */
export function lastAttemptOf({ attempts, lastRun }: ScheduleReport): ScheduleAttempt | undefined {
  return attempts.findLast(({ startedAtMs }) => startedAtMs === lastRun?.startedAtMs);
}

/** Returns how long the attempt took or has been running, or null if its end is unknown. */
export function elapsedMsOf(
  { result, startedAtMs, finishedAtMs }: ScheduleAttempt,
  nowMs: number,
): number | null {
  const endMs = result === 'running' ? nowMs : finishedAtMs;
  return endMs === null ? null : Math.max(0, endMs - startedAtMs);
}
