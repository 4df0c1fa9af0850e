import type { CommonMetrics, JobFault, ScheduleAttempt, ScheduleStatus } from '../../wire/metrics-reply.ts';
import type { UnreadableState } from '../../wire/schedules.ts';
import type { RaftWarning } from '../health/warnings.ts';
import type { ResolvedRuntimeOptions } from '../options/options.ts';
import type { ScheduleLog } from '../reporting/reporter.ts';
import type { KeptResults } from '../store/kept-results.ts';
import { LeasedRuns } from './leased-runs.ts';
import type { LeasedRun } from './running-jobs.ts';
import type { Task, TaskHooks } from './types.ts';

export interface RerunOptions {
  readonly scheduledAt?: Date | undefined;
  /** See `SchedulesRequest`. */
  readonly ifIncomplete?: boolean | undefined;
}

/**
 * A registered schedule, as the dashboard and the admin command see it. They cannot import the schedule code.
 */
export interface HostedSchedule {
  /** The `namePrefix` of the schedule's group. The name cannot tell, because a group's name may contain `/`. */
  readonly namePrefix: string | undefined;
  /** The `SharedRecord` that stores the schedule's state, if any. */
  readonly record: object | undefined;
  status(): ScheduleStatus;
  /** Returns the recent attempts, oldest first. They contain errors, so only authorized clients may see them. */
  attempts(): readonly ScheduleAttempt[];
  /** Returns the schedule's entry for `health.jobFaults`, even if that list is full. It may quote an error. */
  fault(): JobFault | null;
  /** See `ScheduleReport.lostRunCount`. Returns 0 if no run is lost. */
  lostRunCount?(): number;
  /** Returns why the state cannot be read, which may quote an error. */
  unreadable?(): UnreadableState | null;
  /** See `cancelRun` in `raftbeat/schedule`. */
  cancelRun(scheduledAtMs: number): Promise<void>;
  /** See `ScheduleControl`. */
  readonly control: {
    runNow(options?: RerunOptions): Promise<Date>;
    pause(): Promise<void>;
    resume(): Promise<void>;
  };
}

/** What `raftbeat/schedule` needs from a node, host or replica beyond its public API. */
export class ScheduleHost {
  readonly options: Pick<ResolvedRuntimeOptions, 'clock' | 'handoverMs' | 'timing'>;
  readonly warn: (warning: RaftWarning) => void;
  /** The schedules that are registered in this process, by name. */
  readonly schedules: Map<string, HostedSchedule> = new Map();
  /** The leased runs whose state is in a record. */
  readonly leasedRuns: LeasedRuns;
  /** The leased runs whose state is in the registry. They need the node's core until their results are stored. */
  readonly registryRuns: LeasedRuns;
  /**
   * Since when `mayLead` has allowed leading, on the monotonic clock, or Infinity while the replica stands by. It is
   * undefined without that option.
   */
  allowedSince: number | undefined;

  constructor(options: ScheduleHost['options'], warn: ScheduleHost['warn']) {
    this.options = options;
    this.warn = warn;
    this.leasedRuns = new LeasedRuns(options.clock);
    this.registryRuns = new LeasedRuns(options.clock);
  }

  /** The leased run that the calling code belongs to, if a stop would wait for it. */
  get callingRun(): LeasedRun | undefined {
    return this.registryRuns.callingRun ?? this.leasedRuns.callingRun;
  }

  get awaitsCaller(): boolean {
    return this.callingRun !== undefined;
  }

  setStandby(isStandby: boolean): void {
    this.allowedSince = isStandby ? Infinity : this.options.clock.now();
  }

  metrics(): Pick<CommonMetrics, 'schedules' | 'leasedRuns'> {
    const schedules = [...this.schedules.values()].map((schedule) => schedule.status());
    const leasedRuns = this.leasedRuns.count + this.registryRuns.count;
    return { ...(schedules.length > 0 && { schedules }), ...(leasedRuns > 0 && { leasedRuns }) };
  }
}

/** How schedules attach to one node, group or replica. */
export interface Scheduling {
  readonly host: ScheduleHost;
  /** See `JobRunner.runTask`. */
  readonly runTask: (signal: AbortSignal | undefined, create: (hooks: TaskHooks) => Task) => Promise<void>;
  /** See `JobRunner.generation`. */
  readonly generation: () => number;
  /** See `Lifecycle.isStarted`. */
  readonly isStarted: () => boolean;
  /** Writes a line about a schedule to the logger. It is undefined if there is no logger. */
  readonly log: ScheduleLog | undefined;
  /** A prefix for schedule names, so that the schedules of different groups on one host do not collide. */
  readonly namePrefix?: string;
  /** The id of the node or host, or the label of the replica. */
  readonly instance: string;
  /** Absent for groups and replicas, which cannot have a registry. */
  readonly hasRegistry?: boolean;
  /** Absent for groups and replicas. */
  readonly registry?: {
    /** Whether clients can read the registry without authentication. */
    readonly isPublic: () => boolean;
    /** Whether the registry holds more than half of `maxDataSize`. */
    readonly isHalfFull: () => boolean;
    /** Whether the node can use the registry. That continues while `stop()` waits for a run. */
    readonly isOpen: () => boolean;
    /** Whether the node has been the cluster's only member ever since it started. */
    readonly hasBeenAlone: () => boolean;
    readonly keptResults: KeptResults;
  };
  /**
   * The adapter for the database record that stores a replica's lease. Schedules cannot be stored in the same
   * database record.
   */
  readonly leaseRecord?: object;
}
