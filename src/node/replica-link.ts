// What a `Replica` and the `RaftNode` that it wraps tell each other about failing jobs.
import { HiddenGetter } from '../runtime/hidden-getter.js';
import type { JobRunner } from '../runtime/jobs/job-runner.js';

export type JobSummary = Pick<
  JobRunner,
  | 'hasFailingJob'
  | 'hasLiveJob'
  | 'isHandingOver'
  | 'isSecondChoice'
  | 'hasSeveralFailingJobs'
  | 'hasFailingPeer'
>;

/** Defined by the node, and read by the replica. */
export const JOB_SUMMARY: HiddenGetter<JobSummary> = new HiddenGetter('job summary');

/** Defined on the node by the replica. See `RecordLease.wasHandoverOneWay`. */
export const WAS_HANDOVER_ONE_WAY: HiddenGetter<boolean | undefined> = new HiddenGetter(
  'was handover one-way',
);
