// Formats the output of `raftbeat schedules`. Names and errors come from the application, so all of it is sanitized.
import { elapsedMsOf, isIncomplete, lastAttemptOf, type Outcome } from '../../wire/attempts.js';
import type { JobFault, ScheduleAttempt } from '../../wire/metrics-reply.js';
import type { ActionReply, ScheduleReport } from '../../wire/schedules.js';
import { sanitize, UNPRINTABLE } from '../command.js';
import { tableOf } from '../table.js';
import type { Report } from './replies.js';

/** `JSON.stringify` escapes only some of the characters that a terminal acts on. */
export function jsonOf(value: object): string {
  const escaped = (character: string): string =>
    `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`;
  return JSON.stringify(value).replaceAll(UNPRINTABLE, (run) => [...run].map(escaped).join(''));
}

export function describeAction({ action, schedule, scheduledAtMs }: ActionReply): string {
  const name = JSON.stringify(schedule);
  if (action === 'pause') return sanitize(`Paused ${name}. A run that has begun still finishes.`);
  if (action === 'resume') return sanitize(`Resumed ${name}.`);
  return sanitize(
    `Requested a run of ${name} for ${time(scheduledAtMs)}. Repeat the command without the action to see the result.`,
  );
}

export function describeList(report: Report): string {
  const { schedules, jobFaults, instance } = report;
  const rows = schedules.map((schedule) => [
    schedule.name,
    stateOf(schedule),
    time(schedule.lastRun?.scheduledAtMs),
    lastResultOf(schedule),
    time(schedule.nextRunAtMs),
  ]);
  const problems = [
    ...schedules.flatMap(({ fault }) => fault?.message ?? []),
    ...jobFaults.map((fault) => describeJobFault(instance, fault)),
  ];
  return paragraphs(
    lines(headline(report)),
    table(['SCHEDULE', 'STATE', 'LAST RUN', 'RESULT', 'NEXT RUN'], rows) ||
      lines(`No schedule is registered on ${instance}.`),
    lines(...problems),
    schedules.length === 0 ? '' : "Add a schedule's name to the command to see its attempts and errors.",
  );
}

export function describeSchedule(report: Report): string {
  const [schedule] = report.schedules;
  if (schedule === undefined) return describeList(report);
  const { name, cron, timeZone, attempts, fault, lastRun, requestedRunAtMs } = schedule;
  const rows = attempts.map((attempt) => [
    time(attempt.scheduledAtMs),
    `${attempt.attempt}${attempt.isManual ? ' (manual)' : ''}`,
    attempt.instance,
    time(Math.floor(attempt.startedAtMs / 1_000) * 1_000),
    durationOf(attempt, report.nowMs),
    resultOf(attempt),
    attempt.error ?? '',
  ]);
  const unfinished = attempts.findLast((attempt, at) => needsRerun(attempt, attempts.slice(at + 1)));
  return paragraphs(
    lines(
      headline(report),
      `${name} ("${cron}" in ${timeZone}): ${stateOf(schedule)}`,
      ...(schedule.nextRunAtMs === null ? [] : [`Next run: ${time(schedule.nextRunAtMs)}`]),
      ...(lastRun?.retryAtMs ? [`Next attempt: ${time(lastRun.retryAtMs)}`] : []),
      ...(requestedRunAtMs === undefined ? [] : [`Requested run: ${time(requestedRunAtMs)}`]),
      ...(fault ? [fault.message] : []),
    ),
    table(['SCHEDULED AT', 'ATTEMPT', 'INSTANCE', 'STARTED', 'DURATION', 'RESULT', 'ERROR'], rows) ||
      'No attempts are recorded.',
    unfinished === undefined
      ? ''
      : `To repeat the last unsuccessful run, add --run-again ${time(unfinished.scheduledAtMs)}`,
  );
}

function headline({ instance, kind, isRunning, leader, errors }: Report): string {
  const leadership = leader === null ? 'There is no leader' : `${leader} is the leader`;
  const status = isRunning
    ? `Answered by ${instance}${kind === 'host' ? '' : `. ${leadership}`}`
    : `${instance} is stopped`;
  return `${status}.${errors ? '' : " Errors are hidden; use the cluster's secret, or a token with `errors: true`."}`;
}

function stateOf({ fault, pausedAtMs }: ScheduleReport): string {
  return [fault?.state, pausedAtMs !== undefined && 'paused'].filter(Boolean).join(', ') || 'ok';
}

function lastResultOf(schedule: ScheduleReport): string {
  const { lastRun } = schedule;
  if (!lastRun) return '-';
  const attempt = lastAttemptOf(schedule);
  return attempt === undefined ? resultOf(lastRun) : `${resultOf(attempt)} on ${attempt.instance}`;
}

function resultOf({ result, wasAborted, isSuperseded }: Outcome): string {
  const sequel = isSuperseded ? ', completed later' : '';
  if (wasAborted) return `returned after abort${sequel}`;
  return (result === 'timedOut' ? 'timed out' : result) + sequel;
}

/** Whether `attempt` did not complete its run, and no later attempt has taken that run over. */
function needsRerun(attempt: ScheduleAttempt, later: readonly ScheduleAttempt[]): boolean {
  return (
    isIncomplete(attempt) &&
    attempt.result !== 'unknown' &&
    !attempt.isSuperseded &&
    !later.some(({ scheduledAtMs }) => scheduledAtMs === attempt.scheduledAtMs)
  );
}

function describeJobFault(instance: string, { state, message, group }: JobFault): string {
  const where = group === undefined ? instance : `${instance} in group ${group}`;
  return `A whileLeader job on ${where} (${state}): ${message}`;
}

function durationOf(attempt: ScheduleAttempt, nowMs: number): string {
  const elapsedMs = elapsedMsOf(attempt, nowMs);
  if (elapsedMs === null) return '-';
  const ms = Math.round(elapsedMs);
  if (ms < 1_000) return `${ms} ms`;
  return ms < 120_000 ? `${(ms / 1_000).toFixed(1)} s` : `${Math.round(ms / 60_000)} min`;
}

/** Keeps any milliseconds, so that the result can be passed to `--run-again`. */
function time(ms: number | null | undefined): string {
  return new Date(ms ?? Number.NaN).toJSON()?.replace('.000Z', 'Z') ?? '-';
}

/** Returns an empty string if there are no rows. */
function table(head: readonly string[], rows: readonly (readonly string[])[]): string {
  if (rows.length === 0) return '';
  return tableOf([head, ...rows.map((row) => row.map((cell) => sanitize(String(cell))))]).trimEnd();
}

function lines(...texts: readonly string[]): string {
  return texts.map(sanitize).join('\n');
}

function paragraphs(...texts: readonly string[]): string {
  return texts.filter((text) => text !== '').join('\n\n');
}
