import type { Clock } from '../../runtime/clock.ts';

/** How long schedules may use the event loop before they yield to heartbeats and requests. */
const SLICE_MS = 5;

/**
 * Spreads the work of a node's schedules over turns of the event loop. Thousands of schedules can be due at
 * once, and running them all in one turn would let the lease expire.
 */
export class Pacer {
  readonly #clock: Clock;
  readonly #waiting: (() => void)[] = [];
  #isReleasing = false;
  #sliceEnd = -Infinity;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Resolves when the caller may do its next piece of work. Callers are served in order. */
  turn(): Promise<void> {
    return new Promise((resolve) => this.enqueue(resolve));
  }

  /**
   * Like `turn()`, but calls a callback instead of returning a promise. The callback is
   * never called synchronously.
   */
  enqueue(resume: () => void): void {
    this.#waiting.push(resume);
    if (!this.#isReleasing) void this.#release();
  }

  async #release(): Promise<void> {
    this.#isReleasing = true;
    while (this.#waiting.length > 0) {
      for (const resume of this.#waiting.splice(0)) {
        // Let the previous caller run first, so that the time it takes counts toward `SLICE_MS`.
        await null;
        if (this.#clock.now() >= this.#sliceEnd) await this.#nextSlice();
        resume();
      }
    }
    this.#isReleasing = false;
  }

  async #nextSlice(): Promise<void> {
    await new Promise<void>((resume) => this.#clock.afterMail(resume));
    this.#sliceEnd = this.#clock.now() + SLICE_MS;
  }
}
