import { describeRuns } from '../../wire/lost-runs.ts';
import { Calendar } from '../calendar/calendar.ts';
import { MAX_COMPARED_TICKS } from '../calendar/missed-runs.ts';
import type { Registration } from '../registration.ts';
import type { State } from '../state/state.ts';

interface Before {
  readonly state: State;
  readonly nextDueMs: number;
  readonly wasDeleted: boolean;
}

/**
 * Reports runs that are lost when a follower gets a new or changed schedule before the leader does. The
 * follower must report these runs, because only the follower knows that they were due.
 *
 * The follower delays its report until a leader has stored the same cron expression and time zone. This delay
 * prevents false reports from a node whose schedule differs from the leader's only because it is outdated.
 */
export class AdoptionWatch {
  readonly #schedule: Registration;
  /**
   * The stored state and this node's next scheduled time, as they were just before a leader stored this
   * node's cron expression and time zone.
   */
  #before: Before | null = null;

  constructor(schedule: Registration) {
    this.#schedule = schedule;
  }

  check(): void {
    const { activation, calendar, seen, reports } = this.#schedule;
    // No run is due under a standby's definition, so none can be lost.
    if (activation.isStandby) {
      this.#before = null;
      return;
    }
    const { state } = seen;
    const [current] = state.definitions;
    const before = this.#before;
    this.#before =
      current?.id === calendar.id
        ? null
        : { state, nextDueMs: seen.nextDueMs, wasDeleted: seen.resetAtMs !== null };
    if (before === null || current?.id !== calendar.id) return;
    // The previous leader may have made that run since this node last read the state.
    const wasMade = state.run?.scheduledAtMs === before.nextDueMs;
    const firstDueMs = wasMade ? calendar.next(before.nextDueMs) : before.nextDueMs;
    const lost = [...this.#passedOver(before.state), ...this.#tooEarly(firstDueMs, current.firstSeenAtMs)];
    if (lost.length === 0) return;
    const runs = describeRuns({ firstMs: Math.min(...lost), lastMs: Math.max(...lost) });
    reports.lostLocally(
      'SCHEDULE_SKIPPED',
      `skipped the missed ${runs}; ${skipReason(before)}`,
      ({ lastSuccessAtMs }) => lastSuccessAtMs !== state.lastSuccessAtMs,
    );
  }

  /**
   * A follower can get a new cron expression or time zone before the leader does. The leader does not run the
   * job for the scheduled times that pass in between. Returns the first and last of those times.
   */
  #tooEarly(firstMs: number, countedFromMs: number): readonly number[] {
    if (firstMs > countedFromMs) return [];
    const [lastMs = firstMs] = this.#schedule.calendar.backwards(firstMs, countedFromMs);
    return [firstMs, lastMs];
  }

  /**
   * Returns the scheduled times that the leader missed because it was still using the previous cron
   * expression or time zone. Their runs are lost, because a leader never starts a run that was due before an
   * already recorded run.
   */
  #passedOver({ definitions, cursorMs }: State): readonly number[] {
    const { calendar, seen } = this.#schedule;
    const previous = Calendar.fromId(definitions[0]?.id);
    if (previous === null) return [];
    const replacedAtMs = definitions.find(({ id }) => id === calendar.id)?.replacedAtMs ?? 0;
    const after = Math.max(seen.activeSinceMs, definitions[0]?.firstSeenAtMs ?? 0, replacedAtMs);
    const ticks: number[] = [];
    for (const tick of calendar.backwards(after, cursorMs))
      if (ticks.push(tick) === MAX_COMPARED_TICKS) break;
    return ticks.filter((tick) => previous.next(tick - 1) !== tick);
  }
}

function skipReason({ state, wasDeleted }: Before): string {
  if (wasDeleted) return 'its state was deleted, and a leader stored it again only afterwards';
  // A node that has never seen a state cannot tell a new schedule from one that was reset.
  return state.definitions.length === 0
    ? 'the leader got this schedule only afterwards, or its state was deleted'
    : 'the leader got this schedule, or this definition of it, only afterwards';
}
