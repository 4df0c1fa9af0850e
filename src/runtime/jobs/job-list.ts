import type { CommonMetrics, JobStatus } from '../../wire/metrics-reply.ts';
import { MAX_LISTED_JOBS } from '../../wire/schedules.ts';

/** Returns the `jobs` field of the metrics, for a node's runner or for groups. */
export function listJobs(
  owners: Iterable<{ jobStatuses(): readonly JobStatus[] }>,
): Pick<CommonMetrics, 'jobs'> {
  const jobs: JobStatus[] = [];
  for (const owner of owners) {
    jobs.push(...owner.jobStatuses().slice(0, MAX_LISTED_JOBS - jobs.length));
    if (jobs.length === MAX_LISTED_JOBS) break;
  }
  return jobs.length === 0 ? {} : { jobs };
}
