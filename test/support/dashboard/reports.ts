import type { JobsReport, ScheduleReport } from 'raftbeat/dashboard';
import type { ScheduleAttempt } from '../../../src/wire/metrics-reply.ts';

export const NIGHT = Date.parse('2027-01-10T03:00:00Z');
export const DAY = 86_400_000;

/** An attempt of the run that was due `daysAgo` days before `NIGHT`. It succeeds in a second by default. */
export function attemptOf(
  daysAgo: number,
  changes: Partial<ScheduleAttempt> = {},
  durationMs = 1_000,
): ScheduleAttempt {
  const scheduledAtMs = NIGHT - daysAgo * DAY;
  const startedAtMs = scheduledAtMs + ((changes.attempt ?? 1) - 1) * 60_000;
  const finishedAtMs = changes.result === 'running' ? null : startedAtMs + durationMs;
  return {
    scheduledAtMs,
    attempt: 1,
    result: 'succeeded',
    startedAtMs,
    finishedAtMs,
    instance: 'a',
    ...changes,
  };
}

export function scheduleOf(
  name: string,
  attempts = [attemptOf(0)],
  changes: Partial<ScheduleReport> = {},
): ScheduleReport {
  const last = attempts.at(-1);
  const lastRun = last && {
    scheduledAtMs: last.scheduledAtMs,
    attempt: last.attempt,
    result: last.result === 'unknown' ? ('succeeded' as const) : last.result,
    startedAtMs: last.startedAtMs,
    finishedAtMs: last.finishedAtMs,
    retryAtMs: null,
  };
  const lastSuccessAtMs = attempts.findLast(({ result }) => result === 'succeeded')?.finishedAtMs ?? null;
  const times = { lastRun: lastRun ?? null, lastSuccessAtMs, nextRunAtMs: NIGHT + DAY };
  return { name, cron: '0 3 * * *', timeZone: 'UTC', ...times, fault: null, attempts, ...changes };
}

/** A schedule that gave up on the run of `NIGHT`. */
export function failedSchedule(name: string, error = 'the mail server is down'): ScheduleReport {
  return scheduleOf(name, [attemptOf(1), attemptOf(0, { result: 'failed', error }, 4_000)], {
    fault: { state: 'failed', message: `gave up: ${error}`, schedule: name },
    lostRuns: { firstMs: NIGHT, lastMs: NIGHT },
  });
}

/** The report of a group's leader, five hours after `NIGHT`. */
export function reportOf(
  schedules: readonly ScheduleReport[],
  changes: Partial<JobsReport> = {},
): JobsReport {
  const nowMs = NIGHT + 5 * 3_600_000;
  return {
    instance: 'a',
    kind: 'group',
    nowMs,
    isRunning: true,
    leader: 'a',
    errors: true,
    jobFaults: [],
    schedules,
    ...changes,
  };
}
