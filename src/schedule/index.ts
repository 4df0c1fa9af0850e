/** @module raftbeat/schedule */

import { checkOption } from '../core/errors.js';
import { SCHEDULING } from '../runtime/jobs/schedule-host.js';
import { isMisspelling } from '../runtime/options/unknown-options.js';
import type { JobFault } from '../wire/metrics-reply.js';
import { findMisreads } from './calendar/misreads.js';
import { controlSchedule, type ScheduleControl } from './control.js';
import { Hosted } from './hosted.js';
import { ignoredValues, OPTION_NAMES, unknownOptions } from './option-rules.js';
import { resolveSchedule, type ScheduleContext, type ScheduleOptions } from './options.js';
import { type Registration, register, type ScheduleTarget } from './registration.js';
import { iso } from './reporting/reports.js';
import { Runner } from './running/runner.js';

export { controlSchedule, type RunNowOptions, type ScheduleControl } from './control.js';
export type { ScheduleContext, ScheduleOptions } from './options.js';
export type { ScheduleTarget } from './registration.js';

/**
 * Runs `job` on the leader at each time that matches a cron expression, or at a fixed interval. Call `schedule`
 * on every node. Requires `croner` 11.0.1 or later. Resolves when the node stops or `signal` aborts. A failing
 * job is reported by an `error` event and does not affect leadership.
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
  checkOption('raft', SCHEDULING.isOn(raft), 'a RaftNode, RaftGroup or Replica');
  const resolved = resolveSchedule(options);
  checkOption('job', typeof job === 'function', 'a function', job);
  const registration = register(raft, resolved, job);
  const { name, shared, store, signal } = registration;
  const { host, runTask, namePrefix } = SCHEDULING.of(raft);
  let runner: Runner | null = null;
  const fault = (): JobFault | null => runner?.fault() ?? runner?.runFault() ?? null;
  const control = (): ScheduleControl => controlSchedule(raft, resolved.name);
  host.schedules.set(name, new Hosted(registration, { namePrefix, fault, control }));
  try {
    announce(raft, registration);
    warnOfOptions(options, registration);
    await runTask(signal, (hooks) => {
      runner = new Runner(registration, hooks);
      return runner;
    });
  } finally {
    store.close();
    if (shared.registrations.get(name) === registration) {
      shared.registrations.delete(name);
      host.schedules.delete(name);
    }
  }
}

function warnOfOptions(options: ScheduleOptions, { reports, shared }: Registration): void {
  for (const { fallback, problem } of ignoredValues(options))
    reports.warn('UNKNOWN_OPTION', `${fallback}, because ${problem}`);
  for (const name of Object.keys(unknownOptions(options))) {
    const text = `ignores the unknown option ${JSON.stringify(name)}`;
    const intended = OPTION_NAMES.find((known) => isMisspelling(name, known));
    // An application may pass the same field of its own with each of a thousand schedules.
    if (intended !== undefined) reports.warn('UNKNOWN_OPTION', `${text}; did you mean "${intended}"?`);
    else if (!shared.reportedOptions.has(name)) reports.warn('UNKNOWN_OPTION', text);
    shared.reportedOptions.add(name);
  }
}

/**
 * Logs the next run, and warns about likely mistakes. A valid but unintended expression or time zone would
 * otherwise go unnoticed.
 */
function announce(raft: ScheduleTarget, { name, calendar, clock, reports }: Registration): void {
  const upcoming = (count: number): string => calendar.upcoming(clock.wallNow(), count).map(iso).join(', ');
  for (const misread of findMisreads(calendar))
    reports.warn('SCHEDULE_AMBIGUOUS', `${misread}. As written, it next runs at ${upcoming(3)}`);
  const definition = `${JSON.stringify(calendar.cron)} in ${calendar.timeZone}`;
  SCHEDULING.of(raft).log?.(
    name,
    `schedule ${JSON.stringify(name)} (${definition}) next runs at ${upcoming(1)}`,
  );
}
