/** @module raftbeat/jobs */

import { RaftError } from '../core/errors.ts';
import type { ReplicaOptions } from '../replicas/options.ts';
import type { SharedRecord } from '../replicas/record.ts';
import { Replica } from '../replicas/replica.ts';
import { SCHEDULES_RECORD } from '../replicas/schedules-record.ts';
import { resolveSchedule } from '../schedule/options.ts';
import { startSchedule } from '../schedule/start.ts';
import type { ScheduleContext, ScheduleOptions } from '../schedule/types.ts';
import { warnOfSecondStart } from './second-start.ts';

export type { ScheduleContext, ScheduleOptions } from '../schedule/types.ts';

/** The result of {@link startJobs}: a started `Replica` with one more method. */
export interface Jobs extends Replica {
  /**
   * Runs `job` on the leader at each time that matches `cron`, until the replica stops or `signal` aborts. Call
   * it on every instance. An asynchronous job must return its promise, or it counts as completed at once.
   *
   * The options are those of `schedule` from `raftbeat/schedule`. The default `record` is beside the lease, and
   * has the lease's name followed by `-schedules`.
   *
   * A run finishes where it started, and `stop()` waits for it; see `runLeaseMs`. Set `timeoutMs` far above your
   * longest run, in case one hangs.
   *
   * A failed run is reported by an `error` event. A fatal error of the replica is an unhandled rejection.
   *
   * @throws RaftError `BAD_OPTION` if a value is invalid, the name is already in use, or the lease is in a
   *   custom record and `record` is missing
   */
  schedule(options: ScheduleOptions, job: (context: ScheduleContext) => unknown): void;
}

/**
 * Starts a `Replica` whose scheduled runs survive deploys, pauses and short database outages. It takes the
 * options of `Replica`, but `stopOnSignals` defaults to true. Requires `croner` 11.0.1 or later.
 *
 * If you have a signal handler, it must await `stop()` before it exits, and before it closes anything that the
 * jobs or the record use. It can close its HTTP server first.
 *
 * @throws RaftError `BAD_OPTION`, or any error of `Replica.start`
 *
 * @example
 * ```ts
 * import pg from 'pg';
 * import { startJobs } from 'raftbeat/jobs';
 * import { inPostgres } from 'raftbeat/replicas';
 *
 * const pool = new pg.Pool({ connectionString: process.env.DATABASE_URL });
 * const jobs = await startJobs({ record: inPostgres(pool, 'billing', { schema: 'public' }) });
 * jobs.schedule({ name: 'report', cron: '0 3 * * *' }, async ({ scheduledAt }) => {
 *   console.log('sending the report for', scheduledAt);
 * });
 * ```
 */
export async function startJobs(options: ReplicaOptions): Promise<Jobs> {
  const replica = new Replica({ ...options, stopOnSignals: options?.stopOnSignals ?? true });
  const lease = options.record;
  const { host, generation } = replica.internalScheduling;
  const firstGeneration = generation();
  const hasStopped = (): boolean => generation() !== firstGeneration && !replica.metrics().isRunning;
  const schedule: Jobs['schedule'] = (given, job) => {
    const resolved = resolveSchedule(given);
    const { name, record = recordBeside(lease, name) } = resolved;
    // A signal can stop the replica while the program is still starting. A schedule would keep that process alive.
    if (hasStopped()) {
      const message = `schedule ${JSON.stringify(name)} is ignored, because the replica has stopped. To restart, await start() before you register it`;
      return host.warn({ code: 'JOB_NOT_RUNNING', message });
    }
    // This rejects only if the replica fails. Leave that unhandled, so that the process ends instead of
    // serving without its jobs.
    void startSchedule(replica, { ...resolved, record }, job);
  };
  warnOfSecondStart(replica, options);
  await replica.start();
  return Object.assign(replica, { schedule });
}

function recordBeside(lease: SharedRecord, scheduleName: string): SharedRecord {
  const record = SCHEDULES_RECORD.of(lease);
  if (record !== undefined) return record;
  throw new RaftError(
    'BAD_OPTION',
    `record: schedule ${JSON.stringify(scheduleName)} has nowhere to keep its state, because the lease is in a custom record. Create a second record, and pass it to each schedule as record`,
  );
}
