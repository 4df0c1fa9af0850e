import type { Clock } from '../runtime/clock.js';

/** Resolves after `ms` on the monotonic clock, or as soon as `signal` aborts. */
export function sleep(clock: Clock, ms: number, signal?: AbortSignal): Promise<void> {
  return wait((wake) => clock.setTimer(wake, ms), signal);
}

function wait(start: (wake: () => void) => () => void, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    if (signal?.aborted) return resolve();
    const wake = (): void => {
      cancel();
      signal?.removeEventListener('abort', wake);
      resolve();
    };
    const cancel = start(wake);
    signal?.addEventListener('abort', wake);
  });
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

  /** Resolves at `atMs`, when `signal` aborts, or when the wall clock steps back. */
  until(atMs: number, signal: AbortSignal): Promise<void> {
    return wait((wake) => {
      this.#waiters.set(wake, atMs);
      if (this.#waiters.size === 1 || atMs < this.#earliest) {
        this.#earliest = atMs;
        this.#arm();
      }
      return () => {
        this.#waiters.delete(wake);
        if (this.#waiters.size === 0) this.#cancel();
      };
    }, signal);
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
