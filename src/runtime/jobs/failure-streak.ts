import type { LeaderContext, RunningAttempt } from './types.js';

/** At this many failures in a row, the fault is probably local, which justifies restarting a scheduled run. */
const MAX_FAILURES = 3;

/** How long after that failure a critical attempt may still delay the handover. */
const MAX_WAIT_MS = 3_600_000;

/**
 * The consecutive failures of a `retry` job during one leadership. A handover aborts every scheduled attempt,
 * so if each failure caused one, a run that outlasts the gap between two failures would never complete.
 */
export class FailureStreak {
  readonly leadership: LeaderContext;
  #count = 0;
  #exhaustedAt: number | null = null;

  constructor(leadership: LeaderContext) {
    this.leadership = leadership;
  }

  add(now: number): void {
    if (++this.#count === MAX_FAILURES) this.#exhaustedAt = now;
  }

  /**
   * Whether the handover must wait for `attempt`. Attempts that start after the streak has reached its limit
   * do not count, or overlapping schedules could keep a broken job on this node.
   */
  waitsFor({ since, isCritical }: RunningAttempt, now: number): boolean {
    const exhaustedAt = this.#exhaustedAt;
    return exhaustedAt === null || (isCritical && since <= exhaustedAt && now < exhaustedAt + MAX_WAIT_MS);
  }
}
