// What a schedule's report means for an operator.
import { isIncomplete, lastAttemptOf, type Outcome } from '../../wire/attempts.js';
import type { ScheduleReport } from '../../wire/schedules.js';
import type { Label } from './format.js';

const OUTCOMES: Readonly<Record<Outcome['result'], Label>> = {
  succeeded: ['succeeded', 'good'],
  failed: ['failed', 'bad'],
  timedOut: ['timed out', 'bad'],
  interrupted: ['interrupted', 'fair'],
  running: ['running', 'neutral'],
  pending: ['pending', 'neutral'],
  unknown: ['unknown', 'neutral'],
};

export function outcomeOf({ result, wasAborted }: Outcome): Label {
  return wasAborted ? ['aborted', 'fair'] : (OUTCOMES[result] ?? OUTCOMES.unknown);
}

/** Returns why the schedule needs attention, or null if it does not. */
export function troubleOf(schedule: ScheduleReport): Label | null {
  const { fault, lastRun } = schedule;
  const last = lastAttemptOf(schedule) ?? lastRun;
  if (fault?.state === 'hung') return ['hung', 'bad'];
  if (fault?.state === 'failed') return [last !== null && isIncomplete(last) ? 'failed' : 'run lost', 'bad'];
  if (typeof lastRun?.retryAtMs === 'number') return ['retrying', 'fair'];
  if (fault !== null) return ['late', 'fair'];
  return last !== null && last.result !== 'unknown' && isIncomplete(last) ? outcomeOf(last) : null;
}

export function statusOf(schedule: ScheduleReport): Label {
  const { lastRun, pausedAtMs } = schedule;
  const trouble = troubleOf(schedule);
  if (trouble !== null) return trouble;
  if (pausedAtMs !== undefined && lastRun?.result !== 'running') return ['paused', 'neutral'];
  return lastRun === null ? ['not run yet', 'neutral'] : outcomeOf(lastRun);
}

/** Whether a run can be offered again: it is not requested or in progress, and is not known to be complete. */
export function canRunAgain(schedule: ScheduleReport, atMs: number): boolean {
  const { attempts, lastRun, requestedRunAtMs } = schedule;
  const latest =
    lastRun?.scheduledAtMs === atMs
      ? (lastAttemptOf(schedule) ?? lastRun)
      : attempts.findLast(({ scheduledAtMs }) => scheduledAtMs === atMs);
  const isOpen = latest === undefined || (isIncomplete(latest) && !('isSuperseded' in latest));
  return requestedRunAtMs !== atMs && isOpen;
}

/** Returns the known times of the runs that put the schedule in trouble, newest first. */
export function troubledRunsOf(schedule: ScheduleReport): readonly number[] {
  const { lastRun, lostRuns } = schedule;
  const last = lastAttemptOf(schedule) ?? lastRun;
  const times = lostRuns === undefined ? [] : [lostRuns.firstMs, lostRuns.lastMs];
  if (last !== null && isIncomplete(last)) times.push(last.scheduledAtMs);
  return [...new Set(times)].sort((a, b) => b - a);
}
