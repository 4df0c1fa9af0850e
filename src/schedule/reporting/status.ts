import { shortError } from '../../runtime/short-error.ts';
import { lostRunsOf, rangesOf } from '../../wire/lost-runs.ts';
import type { ScheduleAttempt, ScheduleRunStatus, ScheduleStatus } from '../../wire/metrics-reply.ts';
import type { UnreadableState } from '../../wire/schedules.ts';
import type { Calendar } from '../calendar/calendar.ts';
import type { Registration } from '../registration.ts';
import { recentOf } from '../state/recent.ts';
import { decodeState, INITIAL, isUnfinished, type Run, type State } from '../state/state.ts';
import { durationOf } from './reports.ts';

export function statusOf({ name, calendar, clock, seen, reports }: Registration): ScheduleStatus {
  const { run, lastSuccessAtMs, pausedAtMs, requestedRunAtMs, loss } = seen.state;
  const lastDurationMs = lastDurationOf(seen.state);
  const next = seen.nextDueMs;
  const oldestDueAtMs = oldestDueOf(seen.state, calendar);
  const lostRuns = loss && lostRunsOf(rangesOf(loss));
  const recentlyLostRuns = seen.loss.recentRuns(clock.wallNow());
  return {
    name,
    cron: calendar.cron,
    timeZone: calendar.timeZone,
    lastRun: run && runStatusOf(run),
    lastSuccessAtMs,
    nextRunAtMs: next === Infinity ? null : next,
    ...(oldestDueAtMs < Infinity && { oldestDueAtMs }),
    ...(pausedAtMs !== undefined && { pausedAtMs }),
    ...(requestedRunAtMs !== undefined && { requestedRunAtMs }),
    ...(lostRuns && { lostRuns }),
    ...(reports.hasRecentLoss(clock.wallNow(), seen.loss) && { hasRecentLoss: true }),
    ...(recentlyLostRuns !== null && { recentlyLostRuns }),
    ...(lastDurationMs !== null && { lastDurationMs }),
    attemptCounts: reports.counts,
  };
}

/** Returns why the status may not match the stored state, or null if this instance can read that state. */
export function unreadableOf({ store, seen }: Registration): UnreadableState | null {
  try {
    decodeState(store.peek());
    return null;
  } catch (cause) {
    return { wasRead: seen.state !== INITIAL, reason: shortError(cause) };
  }
}

/** See `ScheduleStatus.oldestDueAtMs`. Times before the current definition or the end of a pause do not count. */
function oldestDueOf(state: State, calendar: Calendar): number {
  const { definitions, run, lastSuccessAtMs, pausedAtMs, resumedAtMs = 0 } = state;
  const [definition] = definitions;
  if (pausedAtMs !== undefined || definition?.id !== calendar.id) return Infinity;
  const dueMs = calendar.next(Math.max(definition.firstSeenAtMs, resumedAtMs, lastSuccessAtMs ?? 0));
  // A manual or catch-up run can be for any past time, so it counts from its start.
  return isUnfinished(run) ? Math.min(dueMs, run.startedAtMs) : dueMs;
}

/** Ignores interrupted attempts, because after a crash their end is unknown. */
function lastDurationOf(state: State): number | null {
  const isComplete = ({
    result,
    finishedAtMs,
  }: Pick<ScheduleAttempt | Run, 'result' | 'finishedAtMs'>): boolean =>
    finishedAtMs !== null && result !== 'interrupted';
  const last = state.run !== null && isComplete(state.run) ? state.run : recentOf(state).findLast(isComplete);
  return last === undefined ? null : durationOf(last);
}

function runStatusOf({
  attemptId: _id,
  term: _term,
  handovers: _handovers,
  ...status
}: Run): ScheduleRunStatus {
  return status;
}
