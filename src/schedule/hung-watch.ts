import { REPEAT_MS } from '../runtime/jobs/idle-warnings.js';
import type { Attempt } from './attempt.js';
import type { Registration } from './registration.js';

/** Warns about an attempt that hangs on a follower. On the leader, `IdleWarnings` does. */
export class HungWatch {
  readonly #schedule: Registration;
  readonly #graceMs: number;
  /** When the next warning is due, on the monotonic clock. */
  #due: number | null = null;

  constructor(schedule: Registration, graceMs: number) {
    this.#schedule = schedule;
    this.#graceMs = graceMs;
  }

  /** Returns how long until it has to be called again. */
  check(attempt: Attempt | null, isLeader: boolean): number {
    const { clock, leaderTerm, reports } = this.#schedule;
    const fault = attempt?.fault ?? null;
    // Whatever delays a job's last step, such as a database outage, often ends with the election.
    if (fault === null || isLeader || leaderTerm() === null) {
      this.#due = null;
      const msUntilHung = attempt?.msUntilHung ?? 0;
      return msUntilHung > 0 ? msUntilHung : Infinity;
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
