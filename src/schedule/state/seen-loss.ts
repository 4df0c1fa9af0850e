import type { Calendar } from '../calendar/calendar.ts';
import { recentOf } from './recent.ts';
import type { Runs, State } from './state.ts';

/** Spans several scrapes, because the next run may succeed, and clear a loss, before the first of them. */
export const RECENT_LOSS_MS: number = 5 * 60_000;

/** Remembers a stored loss for as long as the leader's metrics report it, so that any instance can show it. */
export class SeenLoss {
  readonly #calendar: Calendar;
  /** The last loss that was seen in the state. */
  #stored: Runs | null = null;
  /** What remains of it. A range can shrink only at its ends. */
  #runs: Runs | null = null;
  /** The times within `#runs` that have been run again successfully. */
  readonly #completed = new Set<number>();
  #lostAtMs = -Infinity;

  constructor(calendar: Calendar) {
    this.#calendar = calendar;
  }

  observe(state: State): void {
    const { loss, run } = state;
    if (loss === undefined) {
      this.#runs &&= this.#remaining(this.#runs, state);
      return;
    }
    const { firstMs, lastMs, clearedFromMs } = loss;
    this.#stored = this.#runs = { firstMs, lastMs };
    this.#completed.clear();
    // Use stored times, or a process that has just started would mistake an old loss for a recent one.
    // `clearedFromMs` is the time of a skip, or the due time of a failed run.
    const failedAtMs = run?.scheduledAtMs === lastMs ? run.finishedAtMs : null;
    this.#lostAtMs = Math.max(this.#lostAtMs, failedAtMs ?? clearedFromMs);
  }

  recentRuns(nowMs: number): Runs | null {
    return Math.abs(nowMs - this.#lostAtMs) < RECENT_LOSS_MS ? this.#runs : null;
  }

  /** Whether `runs` were part of the last stored loss, and all of that loss has been run again. */
  isMadeUp({ firstMs, lastMs }: Runs): boolean {
    const stored = this.#stored;
    return this.#runs === null && stored !== null && firstMs <= stored.lastMs && stored.firstMs <= lastMs;
  }

  /** A follower does not read every state, so the history counts too, unless it predates the loss. */
  #remaining({ firstMs, lastMs }: Runs, state: State): Runs | null {
    const later = recentOf(state).filter(({ finishedAtMs }) => (finishedAtMs ?? 0) >= this.#lostAtMs);
    for (const { result, scheduledAtMs: ms } of state.run === null ? later : [...later, state.run])
      if (result === 'succeeded' && firstMs <= ms && ms <= lastMs) this.#completed.add(ms);
    let [first, last] = [firstMs, lastMs];
    while (first < last && this.#completed.has(first)) first = Math.min(this.#calendar.next(first), last);
    while (first < last && this.#completed.has(last))
      [last = first] = this.#calendar.backwards(first, last - 1);
    return this.#completed.has(first) ? null : { firstMs: first, lastMs: last };
  }
}
