// Formats the output of `raftbeat schedules`. Names and errors come from the application, so all of it is sanitized.

import { sanitize, UNPRINTABLE } from '../../runtime/reporting/printable.ts';
import {
  cancelingAttemptOf,
  cancelStateOf,
  canRunAgain,
  elapsedMsOf,
  lastAttemptOf,
  type Outcome,
  onInstance,
  outcomeOfRun,
  runningAttemptOf,
  sequelOf,
  troubledRunsOf,
} from '../../wire/attempts.ts';
import type { JobFault, ScheduleAttempt } from '../../wire/metrics-reply.ts';
import { describeNoJobs } from '../../wire/no-jobs.ts';
import { describeRecentLoss } from '../../wire/recent-loss.ts';
import { type ActionReply, MAX_LISTED_JOBS, type ScheduleReport } from '../../wire/schedules.ts';
import { describeUnreadable } from '../../wire/unreadable.ts';
import { tableOf } from '../table.ts';
import type { Report } from './replies.ts';

/** `JSON.stringify` escapes only some of the characters that a terminal acts on. */
export function jsonOf(value: object): string {
  const escaped = (character: string): string =>
    `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`;
  return JSON.stringify(value).replaceAll(UNPRINTABLE, (run) => [...run].map(escaped).join(''));
}

export function describeAction({ action, schedule, scheduledAtMs, cancel }: ActionReply): string {
  const name = JSON.stringify(schedule);
  if (cancel)
    return sanitize(
      `Canceled the run of ${name} for ${time(scheduledAtMs)}. Repeat the command without the action to see whether its job has ended.`,
    );
  if (action === 'pause') return sanitize(`Paused ${name}. A run that has begun still finishes.`);
  if (action === 'resume') return sanitize(`Resumed ${name}.`);
  return sanitize(
    `Requested a run of ${name} for ${time(scheduledAtMs)}. Repeat the command without the action to see the result.`,
  );
}

export function describeList(report: Report): string {
  const { schedules, jobs = [], jobFaults, instance } = report;
  const rows = schedules.map((schedule) => [
    schedule.name,
    stateOf(schedule),
    ...(schedule.unreadable?.wasRead === false
      ? ['unknown', 'unknown', 'unknown']
      : [time(schedule.lastRun?.scheduledAtMs), lastResultOf(schedule), time(schedule.nextRunAtMs)]),
  ]);
  const jobRows = jobs.map(({ name, group, state }) => [
    group === undefined ? name : `${group}/${name}`,
    state === 'waiting' ? 'waiting for leadership' : state,
    instance,
  ]);
  const problems = [
    ...describeUnreadable(report),
    ...schedules.flatMap(problemsOf),
    ...jobFaults.map((fault) => describeJobFault(instance, fault)),
  ];
  const noJobs = describeNoJobs(report);
  return paragraphs(
    lines(headline(report)),
    table(['SCHEDULE', 'STATE', 'LAST RUN', 'RESULT', 'NEXT RUN'], rows) ||
      lines(report.isRunning ? `No schedule is registered on ${instance}.` : 'The schedules are unknown.'),
    noJobs === null ? table(['JOB', 'STATE', 'INSTANCE'], jobRows) : `${noJobs}.`,
    jobs.length < MAX_LISTED_JOBS ? '' : `Only the first ${MAX_LISTED_JOBS} jobs are listed.`,
    lines(...problems),
    schedules.length === 0 ? '' : "Add a schedule's name to the command to see its attempts and errors.",
  );
}

export function describeSchedule(report: Report): string {
  const [schedule] = report.schedules;
  if (schedule === undefined) return describeList(report);
  if (schedule.unreadable?.wasRead === false) return lines(headline(report), ...describeUnreadable(report));
  const { name, cron, timeZone, attempts, lastRun, requestedRunAtMs } = schedule;
  const rows = attempts.map((attempt) => [
    time(attempt.scheduledAtMs),
    `${attempt.attempt}${attempt.isManual ? ' (extra run)' : ''}`,
    attempt.instance,
    time(Math.floor(attempt.startedAtMs / 1_000) * 1_000),
    durationOf(attempt, report.nowMs),
    resultOf(attempt),
    attempt.error ?? '',
  ]);
  return paragraphs(
    lines(
      headline(report),
      `${name} ("${cron}" in ${timeZone}): ${stateOf(schedule)}`,
      ...(schedule.nextRunAtMs === null ? [] : [`Next run: ${time(schedule.nextRunAtMs)}`]),
      ...(lastRun?.retryAtMs ? [`Next attempt: ${time(lastRun.retryAtMs)}`] : []),
      ...(requestedRunAtMs === undefined ? [] : [`Requested run: ${time(requestedRunAtMs)}`]),
      ...describeUnreadable(report),
      ...problemsOf(schedule),
    ),
    table(['SCHEDULED AT', 'ATTEMPT', 'INSTANCE', 'STARTED', 'DURATION', 'RESULT', 'ERROR'], rows) ||
      'No attempts are recorded.',
    adviseRerun(schedule),
  );
}

function headline({ instance, kind, isRunning, leader, errors }: Report): string {
  const leadership = leader === null ? 'There is no leader' : `${leader} is the leader`;
  const status = isRunning
    ? `Answered by ${instance}${kind === 'host' ? '' : `. ${leadership}`}`
    : `${instance} is stopped`;
  return `${status}.${errors ? '' : " Errors are hidden; use the cluster's secret, or a token with `errors: true`."}`;
}

function problemsOf(schedule: ScheduleReport): readonly string[] {
  return [schedule.fault?.message, describeRecentLoss(schedule)].flatMap((text) => text ?? []);
}

function stateOf(schedule: ScheduleReport): string {
  const { fault, pausedAtMs, unreadable } = schedule;
  const loss = describeRecentLoss(schedule) && 'run lost';
  // A canceled job that runs on also makes the next run late.
  const isCanceling =
    cancelingAttemptOf(schedule) !== undefined && (fault?.state ?? 'retrying') === 'retrying';
  const problem = isCanceling ? 'canceling' : fault?.state;
  const states = [unreadable && 'unknown', problem, loss, pausedAtMs !== undefined && 'paused'];
  return states.filter(Boolean).join(', ') || 'ok';
}

function lastResultOf(schedule: ScheduleReport): string {
  const { lastRun } = schedule;
  if (!lastRun) return '-';
  const attempt = runningAttemptOf(schedule) ?? lastAttemptOf(schedule);
  return attempt === undefined ? resultOf(lastRun) : resultOf(attempt) + onInstance(attempt);
}

function resultOf(outcome: Outcome): string {
  const { result, wasAborted } = outcome;
  const own = wasAborted ? 'returned after abort' : result === 'timedOut' ? 'timed out' : result;
  return [cancelStateOf(outcome) ?? own, sequelOf(outcome)].filter(Boolean).join(', ');
}

/**
 * Advises repeating only a run that the state itself shows as unsuccessful. The history is no proof, because it
 * may lack the attempt that completed a run.
 */
function adviseRerun(schedule: ScheduleReport): string {
  const isOpen = (atMs: number): boolean => canRunAgain(schedule, atMs);
  const wasAborted = (atMs: number): boolean => outcomeOfRun(schedule, atMs)?.wasAborted === true;
  const lostMs = troubledRunsOf(schedule).find((atMs) => isOpen(atMs) && !wasAborted(atMs));
  if (lostMs !== undefined) return `To repeat the last unsuccessful run, add --run-again ${time(lostMs)}`;
  const atMs = schedule.attempts.map(({ scheduledAtMs }) => scheduledAtMs).findLast(isOpen);
  if (atMs === undefined) return '';
  if (!wasAborted(atMs))
    return `The history shows no success of the run for ${time(atMs)}. Check whether its work was done before you repeat it with --run-again.`;
  return outcomeOfRun(schedule, atMs)?.wasCanceled
    ? `The run for ${time(atMs)} was canceled, and its job returned. Check how much of its work is done before you repeat it with --run-again.`
    : `The run for ${time(atMs)} returned after its signal was aborted. It is complete unless the job stops early; only in that case, repeat it with --run-again.`;
}

function describeJobFault(instance: string, { state, message, group, job }: JobFault): string {
  const where = group === undefined ? instance : `${instance} in group ${group}`;
  const subject = job === undefined ? 'A whileLeader job' : `Job ${JSON.stringify(job)}`;
  return `${subject} on ${where} (${state}): ${message}`;
}

function durationOf(attempt: ScheduleAttempt, nowMs: number): string {
  const elapsedMs = elapsedMsOf(attempt, nowMs);
  if (elapsedMs === null) return '-';
  const ms = Math.round(elapsedMs);
  if (ms < 1_000) return `${ms} ms`;
  return ms < 120_000 ? `${(ms / 1_000).toFixed(1)} s` : `${Math.round(ms / 60_000)} min`;
}

/** Keeps any milliseconds, so that the result can be passed to `--run-again` or `--cancel`. */
function time(ms: number | null | undefined): string {
  return new Date(ms ?? Number.NaN).toJSON()?.replace('.000Z', 'Z') ?? '-';
}

/** Returns an empty string if there are no rows. */
function table(head: readonly string[], rows: readonly (readonly string[])[]): string {
  if (rows.length === 0) return '';
  return tableOf([head, ...rows.map((row) => row.map((cell) => sanitize(String(cell))))]).trimEnd();
}

function lines(...texts: readonly string[]): string {
  return texts.map((text) => sanitize(text)).join('\n');
}

function paragraphs(...texts: readonly string[]): string {
  return texts.filter((text) => text !== '').join('\n\n');
}
