import type { Clock } from '../../runtime/clock.ts';
import type { Pacer } from './pacer.ts';

/**
 * Lets one loop sleep until a time or an event. If an event arrives while the loop is busy, the loop's next
 * sleep ends immediately. One event can wake thousands of loops, so `Pacer` spreads their wakeups over
 * several turns of the event loop.
 */
export class Sleeper {
  readonly #clock: Clock;
  readonly #timer: WallTimer;
  readonly #pacer: Pacer;
  #isWoken = false;
  /** Ends the current sleep. It is null while the loop is awake, or has already been woken. */
  #resume: (() => void) | null = null;

  constructor(clock: Clock, timer: WallTimer, pacer: Pacer) {
    this.#clock = clock;
    this.#timer = timer;
    this.#pacer = pacer;
  }

  readonly wake = (): void => {
    this.#isWoken = true;
    if (this.#resume !== null) this.#pacer.enqueue(this.#resume);
    this.#resume = null;
  };

  /** Like `wake`, but resumes the loop immediately instead of queuing it behind other schedules. */
  wakeNow(): void {
    const resume = this.#resume;
    this.#resume = null;
    this.#isWoken = true;
    resume?.();
  }

  /**
   * Discards earlier wakeups. The loop calls this method before each step, because the step handles whatever
   * caused those wakeups.
   */
  reset(): void {
    this.#isWoken = false;
  }

  /** Sleeps for `ms` on the monotonic clock. */
  for(ms: number): Promise<void> {
    return this.#sleep(this.#clock.setTimer(this.wake, ms));
  }

  /** Sleeps until `atMs` on the wall clock, or until that clock steps back. */
  until(atMs: number): Promise<void> {
    return this.#sleep(atMs === Infinity ? undefined : this.#timer.set(this.wake, atMs));
  }

  #sleep(cancelTimer?: () => void): Promise<void> {
    return new Promise((resolve) => {
      this.#resume = () => {
        cancelTimer?.();
        resolve();
      };
      if (this.#isWoken) this.wake();
    });
  }
}

/**
 * Waits for wall-clock times. Timers follow the monotonic clock, so the wall clock has to be polled to notice
 * a clock jump or a suspended machine. All schedules of a node share one timer, so the cost of waiting does
 * not depend on the number of schedules.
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

  /** Calls `wake` at `atMs`, or when the wall clock steps back. Returns a function that cancels the wait. */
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
        if (atMs <= now || hasSteppedBack) {
          this.#waiters.delete(wake);
          wake();
        } else this.#earliest = Math.min(this.#earliest, atMs);
      }
    }
    if (this.#waiters.size > 0) this.#arm();
  }
}
