import type { Clock } from '../runtime/clock.js';

/** Lets one loop sleep until a time or an event. An event that arrives while the loop is busy ends its next sleep. */
export class Sleeper {
  readonly #clock: Clock;
  readonly #timer: WallTimer;
  #isWoken = false;
  #endSleep: (() => void) | null = null;

  constructor(clock: Clock, timer: WallTimer) {
    this.#clock = clock;
    this.#timer = timer;
  }

  wake(): void {
    this.#isWoken = true;
    this.#endSleep?.();
  }

  /** Forgets earlier events, because the loop is about to look at their effects. */
  reset(): void {
    this.#isWoken = false;
  }

  /** Sleeps for `ms` on the monotonic clock. */
  for(ms: number): Promise<void> {
    return this.#sleep((end) => this.#clock.setTimer(end, ms));
  }

  /** Sleeps until `atMs` on the wall clock, or until that clock steps back. */
  until(atMs: number): Promise<void> {
    return this.#sleep((end) => (atMs === Infinity ? () => {} : this.#timer.set(end, atMs)));
  }

  #sleep(setTimer: (end: () => void) => () => void): Promise<void> {
    return new Promise((resolve) => {
      if (this.#isWoken) return resolve();
      const end = (): void => {
        cancel();
        this.#endSleep = null;
        resolve();
      };
      const cancel = setTimer(end);
      this.#endSleep = end;
    });
  }
}

/**
 * Waits for wall-clock times. Timers follow the monotonic clock, so the wall clock has to be polled to notice a step or a suspended
 * machine. All schedules of a node share one timer, which makes the idle cost independent of their number.
 */
export class WallTimer {
  readonly #clock: Clock;
  readonly #pollMs: number;
  readonly #waiters = new Map<() => void, number>();
  #earliest = Infinity;
  #cancel: () => void = () => {};

  constructor(clock: Clock, pollMs: number) {
    this.#clock = clock;
    this.#pollMs = pollMs;
  }

  /** Calls `wake` at `atMs`, or when the wall clock steps back. `wake` must call the returned function, which cancels the wait. */
  set(wake: () => void, atMs: number): () => void {
    this.#waiters.set(wake, atMs);
    if (this.#waiters.size === 1 || atMs < this.#earliest) {
      this.#earliest = atMs;
      this.#arm();
    }
    return () => {
      this.#waiters.delete(wake);
      if (this.#waiters.size === 0) this.#cancel();
    };
  }

  #arm(): void {
    this.#cancel();
    const now = this.#clock.wallNow();
    const ms = Math.max(0, Math.min(this.#earliest - now, this.#pollMs));
    this.#cancel = this.#clock.setTimer(() => this.#poll(now), ms);
  }

  #poll(armedAt: number): void {
    const now = this.#clock.wallNow();
    const hasSteppedBack = now < armedAt;
    if (now >= this.#earliest || hasSteppedBack) {
      this.#earliest = Infinity;
      for (const [wake, atMs] of this.#waiters) {
        if (atMs <= now || hasSteppedBack) wake();
        else this.#earliest = Math.min(this.#earliest, atMs);
      }
    }
    if (this.#waiters.size > 0) this.#arm();
  }
}
