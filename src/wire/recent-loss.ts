import { describeRuns } from './lost-runs.ts';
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
  return `${subject} the ${describeRuns(runs)}`;
}
