import {
  cancelableRunOf,
  canRunAgain,
  describeAbortedReturn,
  elapsedMsOf,
  runningAttemptOf,
  sequelOf,
  troubledRunsOf,
} from '../../wire/attempts.js';
import type { ScheduleAttempt } from '../../wire/metrics-reply.js';
import { describeRecentLoss } from '../../wire/recent-loss.js';
import type { ScheduleReport } from '../../wire/schedules.js';
import type { Action } from './actions.js';
import { drawBars } from './bars.js';
import { labelsOf, lastOutcomeOf, outcomeOf, troubleOf } from './diagnosis.js';
import { badge, type Child, html } from './dom.js';
import { moment, relative, short } from './format.js';

const COLUMNS = ['Run for', 'Attempt', 'Started', 'Duration', 'Instance', 'Outcome', ''];

export interface RowOptions {
  readonly nowMs: number;
  readonly isOpen: boolean;
  readonly controls: boolean;
}

/** Draws the contents of a schedule's row. Its times are in the schedule's time zone, like its expression. */
export function drawRow(schedule: ScheduleReport, options: RowOptions): readonly Child[] {
  return [
    drawOverview(schedule, options),
    drawTrouble(schedule, options),
    options.isOpen && drawDetails(schedule, options),
  ];
}

/** Returns a string that changes whenever the row would, and is much cheaper than drawing it. */
export function signatureOf(schedule: ScheduleReport, { nowMs, isOpen, controls }: RowOptions): string {
  const { lastRun } = schedule;
  const times = [lastRun?.startedAtMs, nextOf(schedule).atMs].map((atMs) => relative(atMs ?? nowMs, nowMs));
  return JSON.stringify([
    schedule,
    isOpen,
    controls,
    lastOutcomeOf(schedule)?.result === 'running' ? nowMs : times,
  ]);
}

function drawOverview(schedule: ScheduleReport, { nowMs, isOpen }: RowOptions): Element {
  const { name, cron, timeZone, lastRun, attempts } = schedule;
  const when = (label: string, text: string, atMs: number | null | undefined): Element =>
    html(
      'div',
      { class: 'when num', 'data-label': label },
      text,
      typeof atMs === 'number' && html('time', '', moment(atMs, timeZone)),
    );
  const next = nextOf(schedule);
  return html(
    'div',
    'overview',
    html(
      'button',
      { class: 'toggle', type: 'button', 'aria-expanded': String(isOpen) },
      html('bdi', '', name),
      html('span', '', `${cron} (${timeZone})`),
    ),
    html('div', 'status', ...labelsOf(schedule).map(badge)),
    html('div', 'chart', attempts.length > 0 && drawBars(attempts, nowMs)),
    when('Last run', describeLastRun(schedule, nowMs), (runningAttemptOf(schedule) ?? lastRun)?.startedAtMs),
    when(
      'Next run',
      next.describe(relative(next.atMs ?? nowMs, nowMs), (next.atMs ?? nowMs) < nowMs - 1_000),
      next.atMs,
    ),
  );
}

function describeLastRun(schedule: ScheduleReport, nowMs: number): string {
  const { lastRun, unreadable } = schedule;
  if (lastRun === null) return unreadable === undefined ? 'never' : 'unknown';
  const distance = relative(lastRun.startedAtMs, nowMs);
  if (unreadable !== undefined) return `${distance}, or later`;
  const running = runningAttemptOf(schedule);
  return running === undefined ? distance : `running on ${running.instance} since`;
}

interface Next {
  readonly atMs: number | null;
  readonly describe: (distance: string, isPast: boolean) => string;
}

function nextOf({ lastRun, requestedRunAtMs, pausedAtMs, nextRunAtMs, unreadable }: ScheduleReport): Next {
  if (unreadable !== undefined) return { atMs: null, describe: () => 'unknown' };
  if (requestedRunAtMs !== undefined) return { atMs: requestedRunAtMs, describe: () => 'requested, for' };
  const retryAtMs = lastRun?.retryAtMs ?? null;
  if (retryAtMs === null && pausedAtMs !== undefined)
    return { atMs: pausedAtMs, describe: () => 'paused since' };
  const atMs = retryAtMs ?? nextRunAtMs;
  if (atMs === null) return { atMs, describe: () => 'none' };
  const prefix = retryAtMs === null ? '' : 'retry ';
  return { atMs, describe: (distance, isPast) => `${prefix}${isPast ? 'due ' : ''}${distance}` };
}

function drawTrouble(schedule: ScheduleReport, { controls }: RowOptions): Child {
  const trouble = troubleOf(schedule);
  if (trouble === null) return false;
  const { fault, attempts, timeZone, lostRuns } = schedule;
  const runs = troubledRunsOf(schedule).map((atMs) => ({
    atMs,
    attempt: attempts.findLast(({ scheduledAtMs }) => scheduledAtMs === atMs),
  }));
  const recentLoss = describeRecentLoss(schedule);
  const last = lastOutcomeOf(schedule);
  const isRange = lostRuns !== undefined && lostRuns.firstMs !== lostRuns.lastMs;
  // A fault that quotes the error would only repeat what follows.
  const isRepeated = runs.some(({ attempt }) => attempt?.error && fault?.message.includes(attempt.error));
  const items = runs.map(({ atMs, attempt }) =>
    html(
      'div',
      { class: 'redo', 'data-key': atMs },
      html(
        'div',
        '',
        attempt?.error !== undefined && html('code', 'error', attempt.error),
        html(
          'p',
          'quiet',
          `Run for ${moment(atMs, timeZone)}${attempt === undefined ? '' : `: ${summaryOf(attempt)}`}`,
        ),
      ),
      controls && runAgainButton(schedule, atMs),
    ),
  );
  return html(
    'div',
    { class: `trouble ${trouble[1]}`, 'data-key': 'trouble' },
    fault !== null && (isRange || !isRepeated) && html('p', 'error', fault.message),
    recentLoss !== null && html('p', 'error', recentLoss),
    last?.wasAborted === true && html('p', '', describeAbortedReturn(last)),
    ...items,
  );
}

function summaryOf(attempt: ScheduleAttempt): string {
  const { finishedAtMs, startedAtMs, instance } = attempt;
  const duration = finishedAtMs === null ? '' : ` after ${short(Math.max(0, finishedAtMs - startedAtMs))}`;
  const summary = `attempt ${attempt.attempt} ${outcomeOf(attempt)[0]} on ${instance}${duration}`;
  return [summary, sequelOf(attempt)].filter(Boolean).join(', ');
}

function drawDetails(schedule: ScheduleReport, options: RowOptions): Element {
  const { attempts, lastSuccessAtMs, timeZone, pausedAtMs, unreadable } = schedule;
  if (unreadable !== undefined && attempts.length === 0)
    return html('p', 'details quiet', 'The attempts are unknown, because the state cannot be read.');
  const table = html(
    'table',
    '',
    html('thead', '', html('tr', '', ...COLUMNS.map((title) => html('th', { scope: 'col' }, title)))),
    ...attempts.toReversed().map((attempt) => drawAttempt(schedule, attempt, options)),
  );
  return html(
    'div',
    { class: 'details', 'data-key': 'details' },
    html(
      'p',
      'buttons',
      html(
        'span',
        'quiet',
        `Last success: ${lastSuccessAtMs === null ? 'never' : moment(lastSuccessAtMs, timeZone)}`,
      ),
      ...(options.controls ? stopButtons(schedule) : []),
      options.controls && button('runNow', 'Run now'),
      options.controls && (pausedAtMs === undefined ? button('pause', 'Pause') : button('resume', 'Resume')),
    ),
    attempts.length === 0 ? html('p', 'quiet', 'No attempts are stored.') : table,
  );
}

function drawAttempt(
  schedule: ScheduleReport,
  attempt: ScheduleAttempt,
  { nowMs, controls }: RowOptions,
): Element {
  const { scheduledAtMs, startedAtMs, instance, error, isManual } = attempt;
  const sequel = sequelOf(attempt);
  const cell = (label: string, text: string, kind = 'num'): Element =>
    html('td', { class: kind, 'data-label': label }, text);
  const ms = elapsedMsOf(attempt, nowMs);
  const isLatestOfRun =
    schedule.attempts.findLast((other) => other.scheduledAtMs === scheduledAtMs) === attempt;
  const facts = html(
    'tr',
    '',
    cell('run for', moment(scheduledAtMs, schedule.timeZone)),
    cell('attempt', `${attempt.attempt}${isManual ? ', extra run' : ''}`),
    cell('started', moment(startedAtMs, schedule.timeZone)),
    cell('took', ms === null ? '–' : short(ms)),
    cell('on', instance, 'instance'),
    html('td', 'outcome', badge(outcomeOf(attempt)), sequel !== null && html('p', 'quiet', sequel)),
    html('td', 'n', controls && isLatestOfRun && runAgainButton(schedule, scheduledAtMs)),
  );
  const reason =
    error !== undefined &&
    html('tr', 'reason', html('td', { colspan: COLUMNS.length }, html('code', 'error', error)));
  return html('tbody', { 'data-key': `${scheduledAtMs} ${startedAtMs}` }, facts, reason);
}

function runAgainButton(schedule: ScheduleReport, atMs: number): Child {
  const label = `Run again: ${schedule.name}, ${moment(atMs, schedule.timeZone)}`;
  return (
    canRunAgain(schedule, atMs) && button('runAgain', 'Run again', { 'data-at': atMs, 'aria-label': label })
  );
}

/** Each button has a key, so that it never turns into another button under the user's focus. */
function stopButtons(schedule: ScheduleReport): readonly Child[] {
  const stop = (text: string, atMs: number | undefined): Child =>
    atMs !== undefined && button('stopRun', text, { 'data-at': atMs, 'data-key': `${text} ${atMs}` });
  return [stop('Stop requested run', schedule.requestedRunAtMs), stop('Stop run', cancelableRunOf(schedule))];
}

function button(action: Action, text: string, attributes: Record<string, string | number> = {}): Element {
  return html('button', { type: 'button', 'data-action': action, ...attributes }, text);
}
