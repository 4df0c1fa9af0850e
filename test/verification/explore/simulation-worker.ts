import { once } from 'node:events';
import { inspect } from 'node:util';
import { Worker } from 'node:worker_threads';
import type { Run } from './serve.ts';

/** Runs simulations in a thread, so that even a busy loop can be ended. */
export class SimulationWorker {
  /** The names of the simulations. Rejects if they cannot be loaded. */
  readonly names: Promise<readonly string[]>;
  readonly #worker: Worker;

  /** @param bundle the path of a program that calls `serve` */
  constructor(bundle: string) {
    this.#worker = new Worker(bundle, { execArgv: [] });
    this.names = once(this.#worker, 'message').then(([names]) => names);
  }

  /** Returns why the run is red, or null. After a red run, the worker must not be used again. */
  async run(run: Run, limitMs: number): Promise<string | null> {
    await this.names;
    const limit = new AbortController();
    const timer = setTimeout(() => limit.abort(), limitMs);
    this.#worker.postMessage(run);
    try {
      const [failure] = await once(this.#worker, 'message', { signal: limit.signal });
      return failure;
    } catch (error) {
      return limit.signal.aborted ? `The run did not end within ${limitMs / 1_000} s` : inspect(error);
    } finally {
      clearTimeout(timer);
    }
  }

  async stop(): Promise<void> {
    // What a red run has left behind may still throw.
    await this.#worker.on('error', () => {}).terminate();
  }
}
