import type { ScheduleReport } from './schedules.ts';

/**
 * Describes a loss that the `lost_run` metric reports although the schedule's fault does not, usually because a
 * later run has succeeded. Returns null if there is none.
 */
export function describeRecentLoss(schedule: ScheduleReport): string | null {
  const { name, fault, lostRuns, recentlyLostRuns, hasRecentLoss } = schedule;
  const runs = lostRuns ?? recentlyLostRuns;
  if (fault?.state === 'failed' || !(runs || hasRecentLoss)) return null;
  const subject = `schedule ${JSON.stringify(name)} recently skipped or gave up on`;
  if (!runs) return `${subject} a run; see the log of this instance`;
  const [first, last] = [runs.firstMs, runs.lastMs].map((ms) => new Date(ms).toJSON());
  return first === last
    ? `${subject} the run for ${first}`
    : `${subject} the runs from ${first} through ${last}`;
}
