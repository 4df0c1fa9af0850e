import type { Clock } from 'raftbeat';

/**
 * A real clock that can be stopped, so that a leader keeps its lease without sending heartbeats. Heartbeats
 * cost CPU per second, not per request, so their share of a round would depend on the machine's load.
 */
export class FreezableClock implements Clock {
  #frozenAt: number | null = null;

  get isFrozen(): boolean {
    return this.#frozenAt !== null;
  }

  freeze(): void {
    this.#frozenAt = this.now();
  }

  now(): number {
    return this.#frozenAt ?? performance.now();
  }

  wallNow(): number {
    return Math.floor(performance.timeOrigin + this.now());
  }

  setTimer(run: () => void, ms: number): () => void {
    const timer = setTimeout(() => {
      if (!this.isFrozen) run();
    }, ms);
    return () => clearTimeout(timer);
  }

  afterMail(run: () => void): void {
    setImmediate(run);
  }
}
