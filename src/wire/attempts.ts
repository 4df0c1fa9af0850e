// How to read a schedule's attempts. The history, the page and the CLI must agree on this.
import { type LostRuns, type RunRange, rangesOf } from './lost-runs.ts';
import type { ScheduleAttempt, ScheduleRunStatus } from './metrics-reply.ts';
import type { ScheduleReport } from './schedules.ts';

export type Outcome = Pick<ScheduleRunStatus | ScheduleAttempt, 'result'> &
  Pick<ScheduleAttempt, 'wasAborted' | 'wasCanceled' | 'isSuperseded'>;

/** What a report or a stored state says about a schedule's runs. */
interface Runs extends Pick<ScheduleReport, 'attempts' | 'lastRun'> {
  readonly lostRuns?: LostRuns | undefined;
}

/** Stands in for the instance of a canceled attempt that neither the history nor the notes have kept. */
export const UNKNOWN_INSTANCE = 'unknown';

/** Returns " on web-1", or an empty string if the instance is unknown. */
export function onInstance({ instance }: ScheduleAttempt): string {
  return instance === UNKNOWN_INSTANCE ? '' : ` on ${instance}`;
}

/** Whether the attempt has ended, and may have left work undone. */
export function isIncomplete({ result, wasAborted }: Outcome): boolean {
  return wasAborted === true || !['succeeded', 'running', 'pending'].includes(result);
}

/**
 * Tells how far a cancel of the attempt has got. Returns null without a cancel, and if the attempt has a result of
 * its own, such as the failure before a dropped retry.
 */
export function cancelStateOf({ result, wasAborted, wasCanceled }: Outcome): 'canceling' | 'canceled' | null {
  if (wasCanceled !== true) return null;
  if (result === 'running') return 'canceling';
  return result === 'interrupted' || wasAborted === true ? 'canceled' : null;
}

/** Returns what an operator should know about an attempt besides its result, or null. */
export function sequelOf(outcome: Outcome): string | null {
  const { result, wasCanceled, isSuperseded } = outcome;
  if (isSuperseded === true) return 'completed later';
  if (wasCanceled !== true || cancelStateOf(outcome) !== null) return null;
  if (result === 'unknown') return 'after a cancel';
  return result === 'succeeded' ? 'despite a cancel' : 'retry canceled';
}

/** Explains an attempt with `wasAborted`, which counts as a success. */
export function describeAbortedReturn({ wasCanceled }: Outcome): string {
  return wasCanceled === true
    ? 'An operator canceled the run, and its job returned. Check how much of its work is done.'
    : 'The job returned after its signal was aborted. The run is complete unless the job stops early.';
}

/**
 * Returns the attempt whose run was canceled, but whose job is not known to have ended. Only its own instance can
 * tell whether that job hangs, so every other instance must treat the attempt as a problem.
 */
export function cancelingAttemptOf(runs: Runs): ScheduleAttempt | undefined {
  const running = runningAttemptOf(runs);
  return running?.wasCanceled === true ? running : undefined;
}

/** Returns the time of the run that is in progress or waits for a retry, unless it is being canceled. */
export function cancelableRunOf(runs: Runs): number | undefined {
  const { lastRun } = runs;
  if (!lastRun) return undefined;
  const isRunning = lastRun.result === 'running' && lastAttemptOf(runs)?.wasCanceled !== true;
  return isRunning || typeof lastRun.retryAtMs === 'number' ? lastRun.scheduledAtMs : undefined;
}

/** Returns the attempt that `lastRun` describes, unless the history lacks it. */
export function lastAttemptOf({ attempts, lastRun }: Runs): ScheduleAttempt | undefined {
  return attempts.findLast(({ startedAtMs }) => startedAtMs === lastRun?.startedAtMs);
}

/** Returns how long the attempt took or has been running, or null if its end is unknown. */
export function elapsedMsOf(
  { result, startedAtMs, finishedAtMs }: ScheduleAttempt,
  nowMs: number,
): number | null {
  const endMs = result === 'running' ? nowMs : finishedAtMs;
  return endMs === null ? null : Math.max(0, endMs - startedAtMs);
}

/** Returns the attempt in progress. It can differ from `lastRun`, after a former leader's late success. */
export function runningAttemptOf({ attempts }: Runs): ScheduleAttempt | undefined {
  return attempts.findLast(({ result }) => result === 'running');
}

/** Returns the outcome that decides the run for `atMs`, unless no attempt of that run is stored. */
export function outcomeOfRun(runs: Runs, atMs: number): Outcome | undefined {
  const running = runningAttemptOf(runs);
  if (running?.scheduledAtMs === atMs) return running;
  const { attempts, lastRun } = runs;
  if (lastRun?.scheduledAtMs !== atMs)
    return attempts.findLast(({ scheduledAtMs }) => scheduledAtMs === atMs);
  // A stored history can lack the result.
  const last = lastAttemptOf(runs);
  return last?.result === lastRun.result ? last : lastRun;
}

/** Tells how far the run for `atMs` has got. It is `unlisted` if nothing is stored about it. */
export function progressOf(runs: Runs, atMs: number): 'running' | 'complete' | 'incomplete' | 'unlisted' {
  const outcome = outcomeOfRun(runs, atMs);
  if (outcome === undefined)
    return lostRangesOf(runs).some(({ firstMs, lastMs }) => firstMs <= atMs && atMs <= lastMs)
      ? 'incomplete'
      : 'unlisted';
  if (outcome.result === 'running' || outcome.result === 'pending') return 'running';
  return isIncomplete(outcome) && !outcome.isSuperseded ? 'incomplete' : 'complete';
}

/** Whether to offer the run for `atMs` again. */
export function canRunAgain(schedule: ScheduleReport, atMs: number): boolean {
  const { unreadable, requestedRunAtMs } = schedule;
  return unreadable === undefined && requestedRunAtMs !== atMs && progressOf(schedule, atMs) === 'incomplete';
}

/** Returns the known times of the runs that put the schedule in trouble, newest first. */
export function troubledRunsOf(runs: Runs): readonly number[] {
  const { lastRun } = runs;
  const times = lostRangesOf(runs).flatMap(({ firstMs, lastMs }) => [firstMs, lastMs]);
  if (lastRun && progressOf(runs, lastRun.scheduledAtMs) === 'incomplete') times.push(lastRun.scheduledAtMs);
  return [...new Set(times)].sort((a, b) => b - a);
}

function lostRangesOf({ lostRuns }: Runs): readonly RunRange[] {
  return lostRuns === undefined ? [] : rangesOf(lostRuns);
}
