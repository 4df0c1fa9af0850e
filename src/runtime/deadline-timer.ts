import { MAX_MS } from '../core/timing.js';
import { detached } from './async-context.js';
import type { Clock } from './clock.js';

/**
 * One timer for the earliest deadline. When it rings, that is only a reason to look at the clock, and only after all messages that have arrived:
 * a process that was paused must read them before it concludes that its leader is silent.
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

  /** When it rings next; -Infinity after its stop. */
  get at(): number {
    return this.#at;
  }

  /** Rings at `due` or earlier. A timer that rings earlier is left: one more look at the clock costs less than a new timer. */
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
