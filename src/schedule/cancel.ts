// The operator's side of a cancel. `Attempt` and `Planner` act on what it stores.
import { checkOption, RaftError } from '../core/errors.ts';
import { isBuiltIn } from '../runtime/built-in.ts';
import { registrationOf, update } from './control.ts';
import { checkTarget, type Registration, type ScheduleTarget, sharedOf } from './registration.ts';
import { iso } from './reporting/reports.ts';
import { withRun } from './state/outcomes.ts';
import { withCanceledEntry } from './state/recent.ts';
import { decodeState, isCanceled, isTime, isUnfinished, type Run, type State } from './state/state.ts';

/**
 * Cancels one run, from any instance that has registered the schedule. Resolves once the cancel is stored. The
 * job's signal aborts with `ABORTED`, usually within one election timeout, and the run is not retried. A waiting
 * retry or manual run is dropped. Later runs start as usual, so pause the schedule first.
 *
 * A job that ignores its signal keeps its run lease, and blocks the next run and `stop()`. A job that returns has
 * succeeded.
 *
 * @param name the schedule's name, without a group prefix. In NestJS, it defaults to `Class.method`
 * @param scheduledAt the time of the run, which `metrics().schedules` shows
 * @throws RaftError `BAD_OPTION` for an unknown name or an invalid date; `BUSY` if no run for that time is
 *   running, waiting or just canceled. A failed write rejects as in {@link ScheduleControl}
 *
 * @example
 * ```ts
 * import { cancelRun } from 'raftbeat/schedule';
 *
 * const run = raft.metrics().schedules?.find(({ name }) => name === 'report')?.lastRun;
 * if (run?.result === 'running') await cancelRun(raft, 'report', new Date(run.scheduledAtMs));
 * ```
 */
export async function cancelRun(raft: ScheduleTarget, name: string, scheduledAt: Date): Promise<void> {
  checkTarget(raft);
  await sharedOf(raft.internalScheduling.host).throttle.run(() => {
    const schedule = registrationOf(raft, name);
    const isValid = isBuiltIn(scheduledAt, 'Date') && isTime(scheduledAt.getTime());
    checkOption('scheduledAt', isValid, 'a valid Date', scheduledAt);
    return storeCancel(schedule, scheduledAt.getTime());
  });
}

/** @throws RaftError `BUSY` if there is nothing to cancel for the time `ms` */
export async function storeCancel(schedule: Registration, ms: number): Promise<void> {
  let isNew = false;
  await update(schedule, (value) => {
    const next = withCancel(schedule, decodeState(value), ms);
    isNew = next !== value;
    return next;
  });
  if (isNew) schedule.reports.cancelStored(ms);
}

/** A request can have the time of the unfinished run. Both are canceled, or the request would repeat that run. */
function withCancel(schedule: Registration, state: State, ms: number): State {
  const { run } = state;
  const isRequested = state.requestedRunAtMs === ms;
  const rest = isRequested ? { ...state, requestedRunAtMs: undefined } : state;
  if (run?.scheduledAtMs === ms) {
    // A stored state can have a retry despite the cancel.
    if (isCanceled(state, run) && run.retryAtMs === null) return rest;
    if (isUnfinished(run))
      return withCanceledEntry(withRun({ ...rest, canceled: run.attemptId }, run, schedule.calendar));
  }
  if (isRequested) return rest;
  throw nothingToCancel(schedule, state, ms);
}

function nothingToCancel({ reports }: Registration, { run, requestedRunAtMs }: State, ms: number): RaftError {
  const facts = [
    `${reports.subject} has no running or waiting run for ${isTime(ms) ? iso(ms) : ms}, so nothing was canceled`,
  ];
  if (run !== null) facts.push(`the run for ${iso(run.scheduledAtMs)} ${progressOf(run)}`);
  if (requestedRunAtMs !== undefined) facts.push(`a manual run for ${iso(requestedRunAtMs)} is waiting`);
  return new RaftError('BUSY', facts.join('; '));
}

function progressOf(run: Run): string {
  const { result } = run;
  if (isUnfinished(run)) return 'is unfinished';
  return result === 'timedOut' ? 'has timed out, but its job may still be running' : 'has ended';
}
