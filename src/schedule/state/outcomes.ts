// How an attempt changes the state of its schedule.
import type { Calendar } from '../calendar/calendar.ts';
import { lossAfterFailure, lossAfterSuccess } from './loss.ts';
import { isCanceled, type Run, type State } from './state.ts';

/**
 * Records the latest attempt. Also updates `loss` if the run has succeeded, or has failed for good. A canceled
 * run is neither retried nor lost. Even if its job returns, it makes up for no other, and is not the last success.
 */
export function withRun(state: State, run: Run, calendar: Calendar): State {
  const { loss } = state;
  if (isCanceled(state, run)) return { ...state, run: withoutRetry(run) };
  if (run.result === 'succeeded')
    return {
      ...state,
      run,
      lastSuccessAtMs: run.finishedAtMs,
      loss: loss && lossAfterSuccess(loss, run, calendar),
    };
  if (run.result === 'running' || run.retryAtMs !== null) return { ...state, run };
  return { ...state, run, loss: lossAfterFailure(loss, run, calendar) };
}

/**
 * Returns `state` updated with `outcome`. The outcome is either the result of an attempt, or a note that the
 * leader running the attempt has begun a handover. Returns null if the outcome is already stored or has been
 * superseded.
 */
export function withOutcome(
  state: State,
  outcome: Run,
  calendar: Calendar,
  wasAborted: boolean = false,
): State | null {
  const { run } = state;
  if (run?.scheduledAtMs !== outcome.scheduledAtMs || run.isManual !== outcome.isManual) return null;
  if (run.result === 'succeeded') {
    // A retry that has done all the work replaces the late success of an attempt that may have stopped early.
    const isCompleteRetry = outcome.result === 'succeeded' && !wasAborted && outcome.attempt > run.attempt;
    return isCompleteRetry ? withRun(state, outcome, calendar) : null;
  }
  // Store a success even if a later leader has already begun a retry, because the success prevents further
  // retries. Keep that leader's term, which tells whether its retry can still be running.
  if (outcome.result === 'succeeded') return withRun(state, { ...outcome, term: run.term }, calendar);
  if (run.attemptId !== outcome.attemptId || (outcome.result === 'running' && run.term === null)) return null;
  // Let `pending` replace `interrupted`. The next leader records an unfinished attempt as `interrupted`,
  // because that leader cannot know that the job never started. A canceled run stays `interrupted`.
  const isCorrection =
    run.result === 'interrupted' && outcome.result === 'pending' && !isCanceled(state, run);
  const isOpen = run.result === 'running' || isCorrection;
  return isOpen ? withRun(state, outcome, calendar) : null;
}

/** A run that stayed `pending` would seem to be in progress, so an operator could not run it again. */
function withoutRetry(run: Run): Run {
  if (run.result !== 'pending') return { ...run, retryAtMs: null };
  return {
    ...run,
    result: 'interrupted',
    attempt: run.attempt + 1,
    finishedAtMs: run.startedAtMs,
    retryAtMs: null,
  };
}
