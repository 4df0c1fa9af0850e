import type { Clock } from '../../runtime/clock.ts';

/** Shorter than the shortest step that can cost a run its lease. */
const PROBE_MS = 250;

/** Adds up how late a repeating timer is, which shows for how long the event loop was blocked. */
export class BlockedTime {
  readonly #clock: Clock;
  #earlierMs = 0;
  #dueAt = Infinity;
  #cancelTimer: () => void = () => {};

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#arm();
  }

  /** It includes a block that has just ended, before the timer could fire. */
  get totalMs(): number {
    return this.#earlierMs + Math.max(0, this.#clock.now() - this.#dueAt);
  }

  stop(): void {
    this.#cancelTimer();
  }

  #arm(): void {
    this.#earlierMs = this.totalMs;
    this.#dueAt = this.#clock.now() + PROBE_MS;
    this.#cancelTimer = this.#clock.setTimer(() => this.#arm(), PROBE_MS);
  }
}
