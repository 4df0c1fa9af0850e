import type { LeasedRuns } from '../../runtime/jobs/leased-runs.ts';
import type { Scheduling } from '../../runtime/jobs/schedule-host.ts';
import type { KeptResults } from '../../runtime/store/kept-results.ts';

/** The few rules of a run lease that depend on where the schedule keeps its state. */
export interface LeaseTerms {
  /** Where `stop()` finds the runs to wait for. */
  readonly runs: LeasedRuns;
  /** For how long a holder's writes may fail before it reports that. */
  readonly quietMs: number;
  /** Whether the store warns of its own failures. */
  readonly reportsFailures: boolean;
  /** For how long a stopped instance tries to store a result. */
  readonly stoppedSaveMs: number;
  /** Whether no other process can hold a run lease, so that there is nothing to wait for. */
  readonly isOnlyHolder: () => boolean;
  /** Where a result can outlast a restart. */
  readonly keptResults: KeptResults | undefined;
}

export function termsInRecord({ host }: Scheduling, runLeaseMs: number): LeaseTerms {
  return {
    runs: host.leasedRuns,
    quietMs: 0,
    reportsFailures: true,
    stoppedSaveMs: runLeaseMs,
    isOnlyHolder: () => false,
    keptResults: undefined,
  };
}

export function termsInRegistry({ host, registry }: Scheduling): LeaseTerms {
  const { leaderTimeoutMs } = host.options.timing;
  return {
    runs: host.registryRuns,
    // Every handover leaves the registry without a leader for a moment.
    quietMs: leaderTimeoutMs,
    reportsFailures: false,
    // This outlasts an election. If all nodes are stopping, no longer wait would bring a quorum back.
    stoppedSaveMs: 2 * leaderTimeoutMs,
    // A sole member has opened the holder's store, which the holder keeps locked until its run has ended.
    isOnlyHolder: () => registry?.hasBeenAlone() === true,
    keptResults: registry?.keptResults,
  };
}
