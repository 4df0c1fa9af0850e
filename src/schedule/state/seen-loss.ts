import type { Runs, State } from './state.js';

/** Spans several scrapes, because the next run may succeed, and clear a loss, before the first of them. */
export const RECENT_LOSS_MS: number = 5 * 60_000;

/** Remembers a stored loss for as long as the leader's metrics report it, so that any instance can show it. */
export class SeenLoss {
  #last: { readonly runs: Runs; readonly seenAtMs: number } | null = null;

  observe({ loss, run }: State, nowMs: number): void {
    const known = this.#last?.runs;
    if (loss !== undefined) {
      const { firstMs, lastMs } = loss;
      if (firstMs !== known?.firstMs || lastMs !== known.lastMs)
        this.#last = { runs: { firstMs, lastMs }, seenAtMs: nowMs };
    }
    // The only lost run has been made up for.
    else if (run?.scheduledAtMs === known?.firstMs && known?.firstMs === known?.lastMs) this.#last = null;
  }

  recentRuns(nowMs: number): Runs | null {
    return this.#last !== null && Math.abs(nowMs - this.#last.seenAtMs) < RECENT_LOSS_MS
      ? this.#last.runs
      : null;
  }
}
