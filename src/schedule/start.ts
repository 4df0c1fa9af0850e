import { checkOption } from '../core/errors.ts';
import type { JobFault } from '../wire/metrics-reply.ts';
import { findTwoDayFields } from './calendar/misreads.ts';
import { controlSchedule, type ScheduleControl } from './control.ts';
import { Hosted } from './hosted.ts';
import type { ResolvedSchedule } from './options.ts';
import { type Registration, register, type ScheduleTarget, unregister } from './registration.ts';
import { iso } from './reporting/reports.ts';
import { Runner } from './running/runner.ts';

/**
 * Registers a schedule, and runs it until it ends.
 *
 * @param startsElector whether the caller starts `raft` next, so that the application need not call `start()`
 * @throws RaftError `BAD_OPTION` synchronously. The promise rejects only if the elector fails
 */
export function startSchedule(
  raft: ScheduleTarget,
  resolved: ResolvedSchedule,
  job: Registration['job'],
  { startsElector = false }: { readonly startsElector?: boolean } = {},
): Promise<void> {
  checkOption('job', typeof job === 'function', 'a function', job);
  const control = (): ScheduleControl => controlSchedule(raft, resolved.name);
  const needsStart = !startsElector && !raft.internalScheduling.isStarted();
  return run(raft, register(raft, resolved, job), control, needsStart);
}

async function run(
  raft: ScheduleTarget,
  registration: Registration,
  control: () => ScheduleControl,
  needsStart: boolean,
): Promise<void> {
  const { name, store, signal } = registration;
  const { host, runTask, namePrefix } = raft.internalScheduling;
  let runner: Runner | null = null;
  const fault = (): JobFault | null => runner?.fault() ?? runner?.runFault() ?? null;
  host.schedules.set(name, new Hosted(registration, { namePrefix, fault, control }));
  try {
    announce(raft, registration, needsStart);
    warnOfOptions(registration);
    await runTask(signal, (hooks) => {
      runner = new Runner(registration, hooks);
      return runner;
    });
  } finally {
    store.close();
    unregister(host, registration);
  }
}

function warnOfOptions({ reports, maxAbandoned, timeoutMs }: Registration): void {
  if (maxAbandoned > 0 && timeoutMs === Infinity)
    reports.warn('SUSPICIOUS_VALUE', 'has maxAbandoned but no timeoutMs, so it never abandons a call');
}

/** Logs the next run, because a valid but unintended expression or time zone would otherwise go unnoticed. */
function announce(
  raft: ScheduleTarget,
  { name, calendar, clock, reports, signal }: Registration,
  needsStart: boolean,
): void {
  const upcoming = (count: number): string => calendar.upcoming(clock.wallNow(), count).map(iso).join(', ');
  // An aborted signal is the way to check an expression, or to get the controls of a removed schedule.
  const willRun = signal?.aborted !== true;
  const runs = willRun ? 'next runs' : 'would run';
  const misread = findTwoDayFields(calendar.cron);
  if (misread !== null)
    reports.warn('SCHEDULE_AMBIGUOUS', `${misread}. As written, it ${runs} at ${upcoming(3)}`);
  if (!willRun) return;
  const definition = `${JSON.stringify(calendar.cron)} in ${calendar.timeZone}`;
  const wait = needsStart ? 'waits for start(); once started, it ' : '';
  raft.internalScheduling.log?.(
    name,
    `schedule ${JSON.stringify(name)} (${definition}) ${wait}next runs at ${upcoming(1)}`,
  );
}
