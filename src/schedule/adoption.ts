import { Calendar } from './calendar.js';
import type { Registration } from './registration.js';
import { runsOf } from './reports.js';
import type { State } from './state.js';

/** Bounds the search for passed-over ticks, which runs in one turn of the event loop. */
const MAX_COMPARED_TICKS = 100;

/**
 * Reports the runs that were due by this node's definition before any leader had it, and that the leader will not catch up on. Only a
 * node that had the definition in time can know of them. It waits until a leader adopts it, because an outdated one never is.
 */
export class AdoptionWatch {
  readonly #schedule: Registration;
  /** The last state seen with another definition or none, and the first tick that this node expected after it. */
  #before: { readonly state: State; readonly nextDueMs: number } | null = null;

  constructor(schedule: Registration) {
    this.#schedule = schedule;
  }

  check(): void {
    const { calendar, history, reports } = this.#schedule;
    const { state } = history;
    const [current] = state.definitions;
    const before = this.#before;
    this.#before = current?.id === calendar.id ? null : { state, nextDueMs: history.nextDueMs };
    if (before === null || current?.id !== calendar.id) return;
    const lost = [
      ...this.#passedOver(before.state),
      ...this.#tooEarly(before.nextDueMs, current.firstSeenAtMs),
    ];
    if (lost.length === 0) return;
    const runs = runsOf({ firstMs: Math.min(...lost), lastMs: Math.max(...lost) });
    reports.lostLocally(
      'SCHEDULE_SKIPPED',
      `skipped the missed ${runs}; the leader got this schedule, or this definition of it, only afterwards`,
      ({ lastSuccessAtMs }) => lastSuccessAtMs !== state.lastSuccessAtMs,
    );
  }

  /** A leader counts a new definition from its own registration, which may be later than this node's. Returns the first and last tick. */
  #tooEarly(firstMs: number, countedFromMs: number): readonly number[] {
    if (firstMs > countedFromMs) return [];
    const [lastMs = firstMs] = this.#schedule.calendar.backwards(firstMs, countedFromMs);
    return [firstMs, lastMs];
  }

  /** The ticks that the previous definition lacks, and that lie before a run of it. No leader goes back behind a recorded run. */
  #passedOver({ definitions, cursorMs }: State): readonly number[] {
    const { calendar, history } = this.#schedule;
    const previous = Calendar.fromId(definitions[0]?.id);
    if (previous === null) return [];
    const replacedAtMs = definitions.find(({ id }) => id === calendar.id)?.replacedAtMs ?? 0;
    const after = Math.max(history.registeredAtMs, definitions[0]?.firstSeenAtMs ?? 0, replacedAtMs);
    const ticks: number[] = [];
    for (const tick of calendar.backwards(after, cursorMs))
      if (ticks.push(tick) === MAX_COMPARED_TICKS) break;
    return ticks.filter((tick) => previous.next(tick - 1) !== tick);
  }
}
