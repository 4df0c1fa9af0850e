/** @module raftbeat/schedule */

import { resolveSchedule } from './options.ts';
import { checkTarget, type ScheduleTarget } from './registration.ts';
import { startSchedule } from './start.ts';
import type { ScheduleContext, ScheduleOptions } from './types.ts';

export { cancelRun } from './cancel.ts';
export { controlSchedule, type RunNowOptions, type ScheduleControl } from './control.ts';
export type { ScheduleTarget } from './registration.ts';
export type { ScheduleContext, ScheduleOptions } from './types.ts';

/**
 * Runs `job` on the leader at each time that matches `cron`. Call `schedule` on every node. Nothing runs until you
 * call `start()`. Requires `croner` 11.0.1 or later. Resolves when the node stops or `signal` aborts. A failing job
 * emits an `error` event and does not affect leadership.
 *
 * An asynchronous job must return its promise, not an Observable, or it counts as completed at once.
 *
 * A run finishes where it started, and `stop()` waits for it; see `runLeaseMs`. With a database, prefer
 * `startJobs` from `raftbeat/jobs`.
 *
 * A run can repeat if its process dies before the result is recorded. For exactly-once effects, make the job
 * idempotent per `scheduledAt`.
 *
 * @throws RaftError `BAD_OPTION` immediately if an option is invalid, the name is already in use, or there is
 *   nowhere to keep the state. The code is `STORE_FAILED` or `INTERNAL` if the node stops because of a
 *   failure
 *
 * @example
 * ```ts
 * import { fromEnv } from 'raftbeat/env';
 * import { schedule } from 'raftbeat/schedule';
 *
 * const raft = fromEnv({ registry: true }); // the registry records each run
 * await raft.start();
 * await schedule(raft, { name: 'report', cron: '0 3 * * *' }, ({ scheduledAt }) => {
 *   console.log('sending the report for', scheduledAt);
 * });
 * ```
 */
export async function schedule(
  raft: ScheduleTarget,
  options: ScheduleOptions,
  job: (context: ScheduleContext) => unknown,
): Promise<void> {
  checkTarget(raft);
  await startSchedule(raft, resolveSchedule(options), job);
}
