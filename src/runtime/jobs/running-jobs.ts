import type { Clock } from '../clock.js';

interface Job {
  readonly ended: Promise<void>;
  readonly outer: Job | undefined;
}

/** The part of `AsyncLocalStorage` that is used here. */
interface Storage {
  run<T>(job: Job, work: () => T): T;
  getStore(): Job | undefined;
}

/** The running jobs of `whileLeader`, so that others can wait for their end. */
export class Jobs {
  readonly #clock: Clock;
  readonly #running = new Set<Job>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  async run(work: () => unknown): Promise<void> {
    let end = (): void => {};
    const ended = new Promise<void>((resolve) => {
      end = resolve;
    });
    const job: Job = { ended, outer: CALLER?.getStore() };
    this.#running.add(job);
    try {
      await (CALLER === null ? work() : CALLER.run(job, work));
    } finally {
      this.#running.delete(job);
      end();
    }
  }

  /** Waits for all jobs to end, for `ms` at most, and returns whether they have. A job that calls this does not wait for itself. */
  async ended(ms: number): Promise<boolean> {
    const others = [...this.#running].filter((job) => !isWithin(job));
    if (others.length === 0) return true;
    if (ms === 0) return false;
    return new Promise((resolve) => {
      const cancel = this.#clock.setTimer(() => resolve(false), ms);
      void Promise.all(others.map((job) => job.ended)).then(() => {
        cancel();
        resolve(true);
      });
    });
  }
}

const { process } = globalThis as {
  readonly process?: { getBuiltinModule?(name: string): { AsyncLocalStorage: new () => Storage } };
};
const HOOKS = process?.getBuiltinModule?.('async_hooks');

/**
 * Remembers which job a call comes from. Otherwise a job that awaits `stop()` would wait for itself. Browsers have no such storage:
 * there the time limit ends that wait.
 */
const CALLER: Storage | null = HOOKS === undefined ? null : new HOOKS.AsyncLocalStorage();

function isWithin(job: Job): boolean {
  for (let at = CALLER?.getStore(); at !== undefined; at = at.outer) if (at === job) return true;
  return false;
}
