// How an attempt changes the state of its schedule, and in particular which runs count as lost.
import type { Calendar } from '../calendar/calendar.ts';
import { isCanceled, type Loss, type Run, type State } from './state.ts';

/**
 * Records the latest attempt. Also updates `loss` if the run has succeeded, or has failed for good. Runs that
 * are lost in a row form one range. A canceled run is neither retried nor lost.
 */
export function withRun(state: State, run: Run, calendar: Calendar): State {
  const { loss } = state;
  if (run.result === 'succeeded')
    return { ...state, run, lastSuccessAtMs: run.finishedAtMs, loss: loss && stillLost(loss, run, calendar) };
  if (isCanceled(state, run)) return { ...state, run: withoutRetry(run) };
  if (run.result === 'running' || run.retryAtMs !== null) return { ...state, run };
  if (loss !== undefined && wouldHide(run, loss)) return { ...state, run };
  const ms = run.scheduledAtMs;
  const firstMs = loss !== undefined && calendar.next(loss.lastMs) === ms ? loss.firstMs : ms;
  return { ...state, run, loss: { cause: 'failed', firstMs, lastMs: ms, clearedFromMs: ms } };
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

/** Returns the runs that remain lost after a success. A range can shrink only at its ends. */
function stillLost(loss: Loss, { scheduledAtMs: ms, isManual }: Run, calendar: Calendar): Loss | undefined {
  const { firstMs, lastMs, clearedFromMs } = loss;
  if (isManual !== true) return ms >= clearedFromMs ? undefined : loss;
  if (ms > lastMs || isOnlyRun(ms, loss)) return undefined;
  if (ms === firstMs) return { ...loss, firstMs: Math.min(calendar.next(ms), lastMs) };
  if (ms !== lastMs) return loss;
  const [previous = firstMs] = calendar.backwards(firstMs, ms - 1);
  return { ...loss, lastMs: previous };
}

/** Whether `run` is a rerun whose failure would take the place of other runs that are lost. */
function wouldHide({ scheduledAtMs: ms, isManual }: Run, loss: Loss): boolean {
  return isManual === true && ms <= loss.lastMs && !isOnlyRun(ms, loss);
}

function isOnlyRun(ms: number, { firstMs, lastMs }: Loss): boolean {
  return ms === firstMs && ms === lastMs;
}
