import type { Runs } from '../state/state.ts';
import type { Calendar } from './calendar.ts';

/** At most this many scheduled times of two calendars are compared, because that blocks the event loop. */
export const MAX_COMPARED_TICKS = 100;

/** A calendar, and the time up to which its runs have been started or skipped. */
interface Position {
  readonly calendar: Calendar;
  readonly after: number;
}

/**
 * Returns the first and last run that were due under a replaced calendar up to `until`, and that its successor
 * does not make up. After a rollback, the successor resumes in the past and so makes up the times that both have.
 */
export function missedRuns(replaced: Position, successor: Position, until: number): Runs | null {
  const isMissed = (tick: number): boolean =>
    tick <= successor.after || successor.calendar.next(tick - 1) !== tick;
  let lastMs: number | undefined;
  let compared = 0;
  for (const tick of replaced.calendar.backwards(replaced.after, until)) {
    if (isMissed(tick)) lastMs = tick;
    if (lastMs !== undefined || ++compared === MAX_COMPARED_TICKS) break;
  }
  if (lastMs === undefined) return null;
  let firstMs = replaced.calendar.next(replaced.after);
  for (compared = 0; !isMissed(firstMs) && compared < MAX_COMPARED_TICKS; compared++)
    firstMs = replaced.calendar.next(firstMs);
  return { firstMs, lastMs };
}
