// Names the jobs and schedules that are in trouble, for `raftbeat state`.
import type { ReportedFault, VotingStatus } from '../wire/voting-status.ts';

const MAX_LINES = 10;

export interface TroubledJob extends ReportedFault {
  /** The nodes or hosts that report the problem. Every instance reports that of a schedule. */
  readonly reportedBy: readonly string[];
}

export function troubledJobsOf(
  findings: readonly { readonly status?: VotingStatus }[],
): readonly TroubledJob[] {
  const jobs = new Map<string, TroubledJob>();
  for (const { ip, jobFaults } of findings.flatMap(({ status }) => status ?? []))
    for (const fault of jobFaults) {
      const key = JSON.stringify(fault);
      jobs.set(key, { ...fault, reportedBy: [...new Set(jobs.get(key)?.reportedBy).add(ip)] });
    }
  return [...jobs.values()];
}

/** Returns unsanitized lines. They lack the errors, because a node's state is public. */
export function describeTroubledJobs(jobs: readonly TroubledJob[]): readonly string[] {
  if (jobs.length === 0) return [];
  const more = jobs.length > MAX_LINES ? [`... and ${jobs.length - MAX_LINES} more`] : [];
  const advice = "To see the errors, run `raftbeat schedules URL` with the cluster's secret, or read the log";
  return [...jobs.slice(0, MAX_LINES).map(describe), ...more, advice];
}

function describe({ state, schedule, job, group, reportedBy }: TroubledJob): string {
  const instances = reportedBy.join(', ');
  if (schedule !== undefined)
    return `Schedule ${JSON.stringify(schedule)} is in trouble (${state}), according to ${instances}`;
  const inGroup = group === undefined ? '' : ` in group ${JSON.stringify(group)}`;
  const subject = job === undefined ? 'A whileLeader job' : `Job ${JSON.stringify(job)}`;
  return `${subject}${inGroup} is in trouble (${state}) on ${instances}`;
}
