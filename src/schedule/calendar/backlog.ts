import type { Clock } from '../../runtime/clock.ts';
import type { Calendar } from './calendar.ts';

/**
 * How many scheduled times to compute per turn of the event loop, so that a long backlog does not delay
 * heartbeats.
 */
const TICKS_PER_TURN = 100;

/**
 * Finds the most recent scheduled times whose runs are overdue, up to a maximum of `limit`. The cost depends
 * on `limit`, not on the length of an outage.
 */
export class Backlog {
  readonly #calendar: Calendar;
  readonly #limit: number;
  readonly #clock: Clock;
  /**
   * The scheduled times found by the last call, oldest first. Without this cache, every run in a backlog
   * would compute all the remaining times again.
   */
  #ticks: readonly number[] = [];

  constructor(calendar: Calendar, limit: number, clock: Clock) {
    this.#calendar = calendar;
    this.#limit = limit;
    this.#clock = clock;
  }

  /**
   * Returns the scheduled time of the run to start next. Takes the newest `limit` scheduled times between
   * `first` and `now`, and returns the oldest of them.
   */
  async oldest(first: number, now: number): Promise<number> {
    if (this.#calendar.next(first) > now) return first;
    const isReusable = this.#ticks.includes(first) && this.#ticks.every((tick) => tick <= now);
    const known = isReusable ? this.#ticks.filter((tick) => tick >= first) : [first];
    const added: number[] = [];
    for (const tick of this.#calendar.backwards(known.at(-1) ?? first, now)) {
      added.push(tick);
      if (added.length === this.#limit) break;
      if (added.length % TICKS_PER_TURN === 0)
        await new Promise<void>((resume) => this.#clock.afterMail(resume));
    }
    this.#ticks = [...known, ...added.reverse()].slice(-this.#limit);
    return this.#ticks[0] ?? first;
  }
}
