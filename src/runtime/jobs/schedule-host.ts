import type { ScheduleStatus } from '../../wire/metrics-reply.js';
import type { ScheduleLog } from '../health/reporter.js';
import type { RaftWarning } from '../health/warnings.js';
import { HiddenGetter } from '../hidden-getter.js';
import type { ResolvedRuntimeOptions } from '../options.js';
import type { Task, TaskHooks } from './types.js';

/** What `raftbeat/schedule` needs from a node, host or replica beyond its public API. */
export class ScheduleHost {
  readonly options: Pick<ResolvedRuntimeOptions, 'clock' | 'handoverMs' | 'timing'>;
  readonly warn: (warning: RaftWarning) => void;
  /** The schedules that are registered in this process, by name. */
  readonly schedules: Map<string, { status(): ScheduleStatus }> = new Map();

  constructor(options: ScheduleHost['options'], warn: ScheduleHost['warn']) {
    this.options = options;
    this.warn = warn;
  }

  metrics(): { readonly schedules?: readonly ScheduleStatus[] } {
    if (this.schedules.size === 0) return {};
    return { schedules: [...this.schedules.values()].map((schedule) => schedule.status()) };
  }
}

export const SCHEDULING: HiddenGetter<Scheduling> = new HiddenGetter('scheduling');

/** How schedules attach to one node, group or replica. */
export interface Scheduling {
  readonly host: ScheduleHost;
  /** See `JobRunner.runTask`. */
  readonly runTask: (signal: AbortSignal | undefined, create: (hooks: TaskHooks) => Task) => Promise<void>;
  /** See `JobRunner.generation`. */
  readonly generation: () => number;
  /** Writes a line about a schedule to the logger. It is undefined if there is no logger. */
  readonly log: ScheduleLog | undefined;
  /** A prefix for schedule names, so that the schedules of different groups on one host do not collide. */
  readonly namePrefix?: string;
  readonly hasRegistry?: boolean;
  /**
   * The adapter for the database record that stores a replica's lease. Schedules cannot be stored in the same
   * database record.
   */
  readonly leaseRecord?: object;
}
