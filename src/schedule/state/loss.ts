// Which runs count as lost. A lost run stays in `State.loss` until it is redone, or a later run succeeds.
import { lostRunsOf, rangesOf } from '../../wire/lost-runs.ts';
import type { Calendar } from '../calendar/calendar.ts';
import { includesRun, withoutRun, withRuns } from './run-ranges.ts';
import type { Loss, Run, Runs } from './state.ts';

/** Adds regular runs that have failed or were skipped. */
export function joinLoss(loss: Loss | undefined, added: Loss, calendar: Calendar): Loss {
  // Without this, a job that is slower than its schedule would collect a range for each of its skips.
  return loss === undefined || loss.isOvertaken === true ? added : union(loss, added, calendar);
}

/** Adds `run`, which has no attempts left. */
export function lossAfterFailure(loss: Loss | undefined, run: Run, calendar: Calendar): Loss {
  const ms = run.scheduledAtMs;
  const added: Loss = { cause: 'failed', firstMs: ms, lastMs: ms, clearedFromMs: ms };
  if (loss === undefined || (loss.cause !== 'failed' && loss.firstMs === ms && loss.lastMs === ms))
    return added;
  if (includesRun(rangesOf(loss), ms, calendar)) return loss;
  return run.isManual === true ? union(loss, added, calendar) : joinLoss(loss, added, calendar);
}

/** Returns the runs that remain lost after `run` has succeeded. */
export function lossAfterSuccess(loss: Loss, run: Run, calendar: Calendar): Loss | undefined {
  const ms = run.scheduledAtMs;
  const rest = withoutRun(rangesOf(loss), ms, calendar);
  if (run.isManual === true) {
    // `lastMs` falls when the newest run is redone. Repeating that run again must not clear the older ones.
    const mayHaveBeenLost = ms <= loss.clearedFromMs && (loss.cause === 'failed' || calendar.isDue(ms));
    return ms > loss.lastMs && !mayHaveBeenLost ? undefined : withRanges(loss, rest);
  }
  if (ms >= loss.clearedFromMs) return undefined;
  // The run was due before a skip, which must stay visible, or it has waited for an extra run that failed.
  if (loss.cause !== 'failed')
    return ms > loss.lastMs ? { ...loss, isOvertaken: true } : withRanges(loss, rest);
  const later = rest.filter(({ lastMs }) => lastMs > ms);
  return withRanges(loss, later);
}

function union(loss: Loss, added: Loss, calendar: Calendar): Loss {
  return {
    cause: loss.cause === added.cause ? loss.cause : 'mixed',
    ...(lostRunsOf(withRuns(rangesOf(loss), added, calendar)) ?? added),
    clearedFromMs: Math.max(loss.clearedFromMs, added.clearedFromMs),
  };
}

function withRanges({ ranges: _, ...loss }: Loss, ranges: readonly Runs[]): Loss | undefined {
  const runs = lostRunsOf(ranges);
  return runs === null ? undefined : { ...loss, ...runs };
}
