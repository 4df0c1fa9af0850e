import { type LostRuns, lostRunsOf, rangesOf } from '../../wire/lost-runs.ts';
import type { Calendar } from '../calendar/calendar.ts';
import { recentOf } from './recent.ts';
import { withoutRun } from './run-ranges.ts';
import type { Runs, State } from './state.ts';

/** Spans several scrapes, because the next run may succeed, and clear a loss, before the first of them. */
export const RECENT_LOSS_MS: number = 5 * 60_000;

/** Remembers a stored loss for as long as the leader's metrics report it, so that any instance can show it. */
export class SeenLoss {
  readonly #calendar: Calendar;
  /** The last loss that was seen in the state, before any of its runs was redone. */
  #stored: Runs | null = null;
  /** What remains of it. */
  #ranges: readonly Runs[] = [];
  #lostAtMs = -Infinity;

  constructor(calendar: Calendar) {
    this.#calendar = calendar;
  }

  observe(state: State): void {
    const { loss, run } = state;
    if (loss === undefined) {
      if (this.#ranges.length > 0) this.#dropCompleted(state);
      return;
    }
    const { firstMs, lastMs, clearedFromMs } = loss;
    const stored = this.#stored;
    const isRemainder = stored !== null && stored.firstMs <= firstMs && lastMs <= stored.lastMs;
    if (!isRemainder) this.#stored = { firstMs, lastMs };
    this.#ranges = rangesOf(loss);
    // Use stored times, or a process that has just started would mistake an old loss for a recent one.
    // `clearedFromMs` is the time of a skip, or the due time of a failed run.
    const failedAtMs = run?.scheduledAtMs === lastMs ? run.finishedAtMs : null;
    this.#lostAtMs = Math.max(this.#lostAtMs, failedAtMs ?? clearedFromMs);
  }

  recentRuns(nowMs: number): LostRuns | null {
    return Math.abs(nowMs - this.#lostAtMs) < RECENT_LOSS_MS ? lostRunsOf(this.#ranges) : null;
  }

  /** Whether `runs` were part of the last stored loss, and all of that loss has been run again. */
  isMadeUp({ firstMs, lastMs }: Runs): boolean {
    const stored = this.#stored;
    return (
      this.#ranges.length === 0 && stored !== null && firstMs <= stored.lastMs && stored.firstMs <= lastMs
    );
  }

  /** A follower does not read every state, so the history counts too, unless it predates the loss. */
  #dropCompleted(state: State): void {
    const later = recentOf(state).filter(({ finishedAtMs }) => (finishedAtMs ?? 0) >= this.#lostAtMs);
    for (const { result, scheduledAtMs } of state.run === null ? later : [...later, state.run])
      if (result === 'succeeded') this.#ranges = withoutRun(this.#ranges, scheduledAtMs, this.#calendar);
  }
}
