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
  /** Writes a line about a schedule to the logger; undefined if there is none. */
  readonly log: ScheduleLog | undefined;
  /** Keeps apart the schedules of groups that share a host. */
  readonly namePrefix?: string;
  readonly hasRegistry?: boolean;
  /** The record that holds a replica's lease, and therefore cannot hold schedules. */
  readonly leaseRecord?: object;
}
