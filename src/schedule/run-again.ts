// "Run again" on the dashboard and the command line. Unlike `runNow()`, which requests an extra run, it never
// adds to a run that the leader is going to complete anyway.
import { RaftError } from '../core/errors.ts';
import { progressOf } from '../wire/attempts.ts';
import { rangesOf } from '../wire/lost-runs.ts';
import { Calendar } from './calendar/calendar.ts';
import { update, withRequest } from './control.ts';
import type { Registration } from './registration.ts';
import { iso } from './reporting/reports.ts';
import { attemptsOf, recentOf } from './state/recent.ts';
import { decodeState, isUnfinished, type Run, resumeAfter, type State } from './state/state.ts';

const REFUSALS = {
  running: 'is in progress; wait for its result',
  complete: 'has completed in the meantime, so it was not repeated',
  unlisted:
    'is no longer listed as lost, and may have completed; to repeat it anyway, use `raftbeat schedules` with --run-again',
} as const;

/**
 * Has the run that was due at `ms` executed once more.
 * @param ifIncomplete whether to refuse a run that has completed since the operator saw it
 * @throws RaftError `BUSY` if that run is in progress, has yet to start, or is refused for `ifIncomplete`;
 *   `BAD_REQUEST` for a mistyped time
 */
export async function runAgain(schedule: Registration, ms: number, ifIncomplete: boolean): Promise<void> {
  if (!ifIncomplete) checkTimeZone(schedule, ms);
  await update(schedule, (value) => {
    const state = decodeState(value);
    if (ifIncomplete) checkIncomplete(schedule, state, ms);
    return withRerun(schedule, state, ms);
  });
}

/** Requires evidence that the run is incomplete, because the history may be off or may have dropped a success. */
function checkIncomplete({ leaderTerm }: Registration, state: State, ms: number): void {
  // This instance may not have heard of the leader that wrote the state.
  const term = Math.max(leaderTerm() ?? 0, state.run?.term ?? 0);
  const progress = progressOf(
    { attempts: attemptsOf(state, term), lastRun: state.run, lostRuns: state.loss },
    ms,
  );
  if (progress !== 'incomplete') throw new RaftError('BUSY', `the run for ${iso(ms)} ${REFUSALS[progress]}`);
}

function withRerun(schedule: Registration, state: State, ms: number): State {
  const { run, pausedAtMs } = state;
  if (run !== null && isBlockedBy(schedule, run))
    throw new RaftError(
      'BUSY',
      `attempt ${run.attempt} of the run for ${iso(run.scheduledAtMs)} timed out, and nothing can start until its job returns; if it hangs, restart that instance`,
    );
  if (isUnfinished(run) && run.scheduledAtMs === ms) {
    if (run.result === 'running')
      throw new RaftError(
        'BUSY',
        `attempt ${run.attempt} of the run for ${iso(ms)} is in progress; wait for its result`,
      );
    // The retry is the requested run. A request ends a wait of `retryDelaysMs`, but would follow a backoff.
    if (schedule.retryDelaysMs.length === 0) return state;
  } else if (awaitsCatchUp(schedule, state, ms)) {
    const advice = pausedAtMs === undefined ? 'wait for the leader' : 'resume the schedule';
    throw new RaftError('BUSY', `the run for ${iso(ms)} has not been started or skipped yet; ${advice}`);
  }
  return withRequest(schedule, state, ms);
}

/** Whether a job that has timed out is still running. Other instances can tell only from its overdue retry. */
function isBlockedBy({ name, shared, clock }: Registration, { result, retryAtMs }: Run): boolean {
  const isHungHere = Boolean(shared.runners.get(name)?.hungFault);
  return result === 'timedOut' && (isHungHere || clock.wallNow() > (retryAtMs ?? Infinity));
}

/** Whether a regular run was due at `ms`, and the leader may still start it. */
function awaitsCatchUp({ calendar, maxCatchUp }: Registration, state: State, ms: number): boolean {
  const isForfeited = maxCatchUp === 0 && state.pausedAtMs !== undefined;
  return !isForfeited && ms > (resumeAfter(state, calendar.id) ?? Infinity) && calendar.isDue(ms);
}

/**
 * Rejects a local time that was typed as UTC. The job would get the wrong `scheduledAt`, and the run that the
 * operator meant would still be lost.
 */
function checkTimeZone({ calendar, seen }: Registration, ms: number): void {
  const { run, loss } = seen.state;
  const attempted = [run, ...recentOf(seen.state)].map((each) => each?.scheduledAtMs);
  const lost = loss === undefined ? [] : rangesOf(loss).flatMap(({ firstMs, lastMs }) => [firstMs, lastMs]);
  const isKnown = [...attempted, ...lost].includes(ms);
  if (isKnown || calendar.isDue(ms) || !new Calendar(calendar.cron, 'UTC').isDue(ms)) return;
  const [before = -Infinity] = calendar.backwards(0, ms);
  const after = calendar.next(ms);
  const nearest = ms - before <= after - ms ? before : after;
  throw new RaftError(
    'BAD_REQUEST',
    `no run was due at ${iso(ms)}, because the schedule's times are in ${calendar.timeZone}; the nearest one is ${iso(nearest)}`,
  );
}
