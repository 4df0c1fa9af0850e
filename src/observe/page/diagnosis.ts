// What a schedule's report means for an operator.

import {
  cancelingAttemptOf,
  cancelStateOf,
  isIncomplete,
  type Outcome,
  outcomeOfRun,
  sequelOf,
} from '../../wire/attempts.ts';
import { describeRecentLoss } from '../../wire/recent-loss.ts';
import type { ScheduleReport } from '../../wire/schedules.ts';
import type { Label } from './format.ts';

const PAUSED: Label = ['paused', 'neutral'];

const OUTCOMES: Readonly<Record<Outcome['result'], Label>> = {
  succeeded: ['succeeded', 'good'],
  failed: ['failed', 'bad'],
  timedOut: ['timed out', 'bad'],
  interrupted: ['interrupted', 'fair'],
  running: ['running', 'neutral'],
  pending: ['pending', 'neutral'],
  unknown: ['unknown', 'neutral'],
};

export function outcomeOf(outcome: Outcome): Label {
  const { result, wasAborted } = outcome;
  const cancelState = cancelStateOf(outcome);
  if (cancelState !== null) return [cancelState, 'fair'];
  return wasAborted ? ['aborted', 'fair'] : (OUTCOMES[result] ?? OUTCOMES.unknown);
}

/** Returns why the schedule needs attention, or null if it does not. */
export function troubleOf(schedule: ScheduleReport): Label | null {
  const { fault, lastRun } = schedule;
  const last = lastOutcomeOf(schedule);
  if (fault?.state === 'hung') return ['hung', 'bad'];
  const hasFailed = last !== null && isIncomplete(last) && cancelStateOf(last) === null;
  if (fault?.state === 'failed') return [hasFailed ? 'failed' : 'run lost', 'bad'];
  if (cancelingAttemptOf(schedule) !== undefined) return ['canceling', 'fair'];
  if (typeof lastRun?.retryAtMs === 'number') return ['retrying', 'fair'];
  if (fault !== null) return ['late', 'fair'];
  if (last !== null && isIncomplete(last)) return outcomeOf(last);
  return describeRecentLoss(schedule) === null ? null : ['run lost', 'fair'];
}

export function statusOf(schedule: ScheduleReport): Label {
  const { fault, pausedAtMs, unreadable } = schedule;
  // An instance knows that its own job hangs, even without the state.
  if (unreadable !== undefined && fault?.state !== 'hung') return ['unknown', 'fair'];
  const trouble = troubleOf(schedule);
  if (trouble !== null) return trouble;
  const last = lastOutcomeOf(schedule);
  if (pausedAtMs !== undefined && last?.result !== 'running') return PAUSED;
  return last === null ? ['not run yet', 'neutral'] : outcomeOf(last);
}

/** Returns the status, and a run, cancel or pause that it hides. The row, the filter and the counts all use these. */
export function labelsOf(schedule: ScheduleReport): readonly Label[] {
  const status = statusOf(schedule);
  const labels = [status];
  const last = lastOutcomeOf(schedule);
  const isRunOrCancel = last !== null && (last.result === 'running' || cancelStateOf(last) !== null);
  if (isRunOrCancel && schedule.unreadable === undefined && outcomeOf(last)[0] !== status[0])
    labels.push(outcomeOf(last));
  if (last !== null && sequelOf(last) === 'retry canceled') labels.push(['retry canceled', 'fair']);
  if (schedule.pausedAtMs !== undefined && status !== PAUSED) labels.push(PAUSED);
  return labels;
}

export function lastOutcomeOf(schedule: ScheduleReport): Outcome | null {
  const { lastRun } = schedule;
  return lastRun && (outcomeOfRun(schedule, lastRun.scheduledAtMs) ?? lastRun);
}
