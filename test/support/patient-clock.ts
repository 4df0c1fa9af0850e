import { setTimeout as delay } from 'node:timers/promises';
import type { Clock } from 'raftbeat';

/** The size of each clock step. */
const STEP_MS = 10;

/**
 * A clock for in-process nodes that use real sockets. It advances only while the test waits, in small steps
 * with I/O in between, so a slow machine cannot make a reply late or expire a lease.
 */
export class PatientClock implements Clock {
  readonly #timers = new Set<{ readonly due: number; readonly run: () => void }>();
  #now = 0;

  now(): number {
    return this.#now;
  }

  wallNow(): number {
    return this.#now;
  }

  setTimer(run: () => void, ms: number): () => void {
    const timer = { due: this.#now + ms, run };
    this.#timers.add(timer);
    return () => this.#timers.delete(timer);
  }

  afterMail(run: () => void): void {
    setImmediate(run);
  }

  /** Advances the clock until the callback `holds` returns true. */
  async until(holds: () => Promise<boolean> | boolean): Promise<void> {
    while (!(await holds())) {
      await delay(STEP_MS);
      this.#now += STEP_MS;
      for (const timer of this.#timers) if (timer.due <= this.#now && this.#timers.delete(timer)) timer.run();
    }
  }

  /** Lets time pass until `promise` settles, and returns its value. */
  async during<T>(promise: Promise<T>): Promise<T> {
    let isSettled = false;
    const settled = (): void => {
      isSettled = true;
    };
    promise.then(settled, settled);
    await this.until(() => isSettled);
    return promise;
  }
}
