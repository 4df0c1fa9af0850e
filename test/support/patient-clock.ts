import { setTimeout as delay } from 'node:timers/promises';
import type { Clock } from 'raftbeat';

/** By how much time advances at once, and how long a test waits for that. */
const STEP_MS = 10;

/**
 * The clock of nodes that all live in the process of the test, and talk over real sockets. It stands still except while the test
 * waits for something. Then it advances in small steps, and sockets are read between them. So no answer is late and no lease
 * ends because the machine is slow.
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

  /** Lets time pass until `holds` returns true. */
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
