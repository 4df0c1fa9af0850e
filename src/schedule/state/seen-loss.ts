import type { Runs, State } from './state.js';

/** Spans several scrapes, because the next run may succeed, and clear a loss, before the first of them. */
export const RECENT_LOSS_MS: number = 5 * 60_000;

/** Remembers a stored loss for as long as the leader's metrics report it, so that any instance can show it. */
export class SeenLoss {
  #runs: Runs | null = null;
  #lostAtMs = -Infinity;

  observe({ loss, run }: State): void {
    if (loss === undefined) {
      const { firstMs, lastMs } = this.#runs ?? {};
      const wasRunAgain = firstMs === lastMs && firstMs === run?.scheduledAtMs;
      if (wasRunAgain) this.#runs = null;
      return;
    }
    const { firstMs, lastMs, clearedFromMs } = loss;
    this.#runs = { firstMs, lastMs };
    // Use stored times, or a process that has just started would mistake an old loss for a recent one.
    // `clearedFromMs` is the time of a skip, or the due time of a failed run.
    const failedAtMs = run?.scheduledAtMs === lastMs ? run.finishedAtMs : null;
    this.#lostAtMs = Math.max(this.#lostAtMs, failedAtMs ?? clearedFromMs);
  }

  recentRuns(nowMs: number): Runs | null {
    return Math.abs(nowMs - this.#lostAtMs) < RECENT_LOSS_MS ? this.#runs : null;
  }
}
