import { setTimeout as delay } from 'node:timers/promises';
import type { Clock } from 'raftbeat';
import { cleanups } from './cleanups.ts';

/** The size of each clock step. */
const STEP_MS = 10;

/**
 * A clock for in-process nodes that use real sockets. It advances only while the test waits, in small steps
 * with I/O in between, so a slow machine cannot make a reply late or expire a lease.
 */
export class PatientClock implements Clock {
  readonly #timers = new Set<{ readonly due: number; readonly run: () => void }>();
  readonly #wallStart: number;
  #now = 0;

  constructor(wallStart = 0) {
    this.#wallStart = wallStart;
  }

  now(): number {
    return this.#now;
  }

  wallNow(): number {
    return this.#wallStart + this.#now;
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

let running: PatientClock | null = null;

/**
 * Returns the `PatientClock` that the nodes of the current test share. It starts at today's date and advances
 * by itself, a little slower than real time, but a pause of the process counts as only one step.
 *
 * The clock stops after the cleanups that the test registers later, so concurrent tests cannot use it.
 */
export function runningClock(): PatientClock {
  if (running !== null) return running;
  const clock = new PatientClock(Date.now());
  running = clock;
  void clock.until(() => running !== clock);
  cleanups.push(() => {
    running = null;
  });
  return clock;
}
