import { MAX_MS } from '../../core/timing.ts';
import type { Clock } from '../clock.ts';
import { detached } from '../process/async-context.ts';

/**
 * A single timer for the earliest deadline. It may fire early, so the callback must check the clock. The
 * callback runs after pending I/O: a process that was paused must read queued heartbeats before it decides
 * that the leader is down.
 */
export class DeadlineTimer {
  readonly #clock: Clock;
  readonly #now: () => number;
  readonly #onDue: () => void;
  #cancel: () => void = () => {};
  #at = Infinity;

  constructor(clock: Clock, now: () => number, onDue: () => void) {
    this.#clock = clock;
    this.#now = now;
    this.#onDue = onDue;
  }

  /** The time at which the timer fires next, or -Infinity after the timer has been stopped. */
  get at(): number {
    return this.#at;
  }

  /**
   * Makes the timer fire at `due` or earlier. A timer that is already set for an earlier time is kept,
   * because a spurious wakeup is cheaper than a new timer.
   */
  set(due: number): void {
    if (due >= this.#at) return;
    this.#cancel();
    this.#at = due;
    const waitMs = Math.min(MAX_MS, Math.max(0, Math.ceil(due - this.#now())));
    const onTimer = (): void => {
      this.#at = Infinity;
      this.#clock.afterMail(this.#onDue);
    };
    this.#cancel = detached(() => this.#clock.setTimer(onTimer, waitMs));
  }

  stop(): void {
    this.#cancel();
    this.#at = -Infinity;
  }
}
