import { createDebug } from './debug/debug.js';
import type { ExitSignals } from './exit-signals.js';

const debug = createDebug('raftbeat:node');

/**
 * Starts and stops a node or a host, one at a time and in whatever order that is asked for. Signals to the process stop it, too.
 */
export class Lifecycle {
  readonly #signals: ExitSignals;
  #starting: Promise<void> | null = null;
  #stopping: Promise<void> | null = null;

  constructor(signals: ExitSignals) {
    this.#signals = signals;
  }

  /** Starts by `work`, after any stop that is under way. If a start is under way already, returns that one. */
  start(work: () => Promise<void>): Promise<void> {
    if (this.#starting !== null) return this.#starting;
    const stopped = this.#stopping?.catch(() => {}) ?? Promise.resolve();
    const starting = stopped.then(work).catch((error: unknown) => {
      if (this.#starting === starting) {
        this.#starting = null;
        this.#signals.unlisten();
      }
      throw error;
    });
    this.#starting = starting;
    this.#signals.listen();
    return starting;
  }

  /** Stops by `work`, which gets the start that it has to wait for, or null. If a stop is under way already, returns that one. */
  stop(work: (started: Promise<void> | null) => Promise<void>): Promise<void> {
    const started = this.#starting;
    if (this.#stopping !== null && started === null) return this.#stopping;
    this.#starting = null;
    const stopping = work(started).finally(() => {
      if (this.#stopping !== stopping) return;
      this.#stopping = null;
      if (this.#starting === null) this.#signals.unlisten();
    });
    this.#stopping = stopping;
    return stopping;
  }

  /**
   * Stops by `work` after a failure, unless a stop is under way already. A start that waits for that stop must not fail because the
   * run before it did.
   */
  fail(work: () => Promise<void>): void {
    if (this.#stopping !== null) return;
    const closed = this.stop(async (started) => {
      await work().finally(() => started?.catch(() => {}));
    });
    closed.catch((cause: unknown) => debug('while closing: %s', cause));
  }
}

/** Calls all of `closes`, even if one of them fails. @throws the first error */
export async function closeAll(...closes: readonly (() => Promise<void> | undefined)[]): Promise<void> {
  const closed = await Promise.allSettled(closes.map(async (close) => close()));
  for (const result of closed) if (result.status === 'rejected') throw result.reason;
}
