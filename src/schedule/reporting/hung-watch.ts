import { REPEAT_MS } from '../../runtime/jobs/idle-warnings.ts';
import type { Registration } from '../registration.ts';
import type { Attempt } from '../running/attempt.ts';

/**
 * Warns about an attempt that still hangs after its node has become a follower. While the node is the leader,
 * `IdleWarnings` warns instead.
 */
export class HungWatch {
  readonly #schedule: Registration;
  readonly #graceMs: number;
  /** When the next warning is due, on the monotonic clock. */
  #due: number | null = null;

  constructor(schedule: Registration, graceMs: number) {
    this.#schedule = schedule;
    this.#graceMs = graceMs;
  }

  /** Emits the warning if it is due, and returns the number of ms until the next check. */
  check(attempt: Attempt | null, isLeader: boolean): number {
    const { clock, leaderTerm, reports } = this.#schedule;
    const fault = attempt?.fault ?? null;
    // Wait longer while no leader is known, because one outage may be delaying both the election and the job.
    // Do warn in the end, because a node that is cut off cannot see its successor.
    const quietMs =
      (attempt?.msUntilHung ?? Infinity) + (fault !== null && leaderTerm() === null ? REPEAT_MS : 0);
    if (fault === null || isLeader || quietMs > 0) {
      this.#due = null;
      return quietMs > 0 ? quietMs : Infinity;
    }
    const now = clock.now();
    this.#due ??= now + this.#graceMs;
    if (now >= this.#due) {
      this.#due = now + REPEAT_MS;
      reports.hung(fault);
    }
    return this.#due - now;
  }
}
