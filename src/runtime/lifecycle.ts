import { createDebug } from '../workarounds/esbuild/debug.ts';
import { detached } from './process/async-context.ts';
import type { ExitSignals } from './process/exit-signals.ts';
import { Waiters } from './waiters.ts';

const debug = createDebug('raftbeat:node');

/** Serializes the `start` and `stop` calls of a node or host, and listens for exit signals while it runs. */
export class Lifecycle {
  readonly #signals: ExitSignals;
  #starting: Promise<void> | null = null;
  #stopping: Promise<void> | null = null;
  #pendingStart: Waiters<void> | null = null;

  constructor(signals: ExitSignals) {
    this.#signals = signals;
  }

  /**
   * The waiters for a start that was requested but has not begun, for example because a stop is still in
   * progress. Otherwise null.
   */
  get pendingStart(): Waiters<void> | null {
    return this.#pendingStart;
  }

  /** Whether a start has been requested, and has neither failed nor been followed by a stop. */
  get isStarted(): boolean {
    return this.#starting !== null;
  }

  /** Whether a stop is in progress, or no start has been requested since the last one. */
  get hasStopped(): boolean {
    return this.isStopping || !this.isStarted;
  }

  get isStopping(): boolean {
    return this.#stopping !== null;
  }

  /**
   * Starts the node or host by running `work`, after any stop in progress has finished. If a start has
   * already been requested or completed, returns the promise of that start instead.
   */
  start(work: () => Promise<void>): Promise<void> {
    return this.#starting ?? detached(() => this.#start(work));
  }

  #start(work: () => Promise<void>): Promise<void> {
    const pending = new Waiters<void>();
    const begin = (): Promise<void> => {
      if (this.#pendingStart === pending) this.#pendingStart = null;
      pending.resolveAll();
      return work();
    };
    const stopped = this.#stopping?.catch(() => {}) ?? Promise.resolve();
    const starting = stopped.then(begin).catch((error: unknown) => {
      if (this.#starting === starting) {
        this.#starting = null;
        this.#signals.unlisten();
      }
      throw error;
    });
    this.#pendingStart = pending;
    this.#starting = starting;
    this.#signals.listen();
    return starting;
  }

  /**
   * Stops the node or host by running `work`. The function receives the promise of the latest start, if any,
   * and must await that promise. Concurrent stops share one promise.
   */
  stop(work: (started: Promise<void> | null) => Promise<void>): Promise<void> {
    const started = this.#starting;
    if (this.#stopping !== null && started === null) return this.#stopping;
    this.#starting = null;
    const stopped = Promise.withResolvers<void>();
    const stopping = stopped.promise.finally(() => {
      if (this.#stopping !== stopping) return;
      this.#stopping = null;
      if (this.#starting === null) this.#signals.unlisten();
    });
    // Record the stop before `work` runs. `work` aborts the jobs' signals, and their listeners may call
    // `stop` or `start`.
    this.#stopping = stopping;
    stopped.resolve(detached(() => work(started)));
    return stopping;
  }

  /**
   * Stops the node or host after a failure, by running `work`. Does nothing if a stop is already in progress.
   * A new start may be queued behind that stop, and a failure from before the stop must not cancel the new
   * start.
   */
  fail(work: () => Promise<void>): void {
    if (this.#stopping !== null) return;
    const closed = this.stop(async (started) => {
      await work().finally(() => started?.catch(() => {}));
    });
    closed.catch((cause: unknown) => debug('while closing: %s', cause));
  }
}

/** Runs every function, even if some fail. @throws the first error */
export async function closeAll(...closes: readonly (() => Promise<void> | undefined)[]): Promise<void> {
  const closed = await Promise.allSettled(closes.map(async (close) => close()));
  for (const result of closed) if (result.status === 'rejected') throw result.reason;
}
