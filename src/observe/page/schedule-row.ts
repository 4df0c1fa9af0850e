import {
  cancelableRunOf,
  cancelingAttemptOf,
  canRunAgain,
  describeAbortedReturn,
  elapsedMsOf,
  onInstance,
  runningAttemptOf,
  sequelOf,
  troubledRunsOf,
  UNKNOWN_INSTANCE,
} from '../../wire/attempts.ts';
import type { ScheduleAttempt } from '../../wire/metrics-reply.ts';
import { describeRecentLoss } from '../../wire/recent-loss.ts';
import type { ScheduleReport } from '../../wire/schedules.ts';
import type { Action } from './actions.ts';
import { drawBars } from './bars.ts';
import { labelsOf, lastOutcomeOf, outcomeOf, troubleOf } from './diagnosis.ts';
import { badge, type Child, html } from './dom.ts';
import { inTimeZone, moment, quotesError, relative, short, UNKNOWN } from './format.ts';

const COLUMNS = ['Run for', 'Attempt', 'Started', 'Duration', 'Instance', 'Outcome', ''];

export interface RowOptions {
  readonly nowMs: number;
  readonly isOpen: boolean;
  /** See `View`. */
  readonly isOutdated: boolean;
  readonly controls: boolean;
  /** Whether the report includes the texts of errors. */
  readonly errors: boolean;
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
export function signatureOf(schedule: ScheduleReport, { nowMs, ...options }: RowOptions): string {
  const { lastRun } = schedule;
  const times = [lastRun?.startedAtMs, nextOf(schedule).atMs].map((atMs) => relative(atMs ?? nowMs, nowMs));
  return JSON.stringify([schedule, options, lastOutcomeOf(schedule)?.result === 'running' ? nowMs : times]);
}

function drawOverview(schedule: ScheduleReport, options: RowOptions): Element {
  const { nowMs, isOpen, isOutdated } = options;
  const { name, cron, timeZone, lastRun } = schedule;
  const attempts = knownAttemptsOf(schedule, options);
  const when = (label: string, text: string, atMs: number | null | undefined): Element =>
    html(
      'div',
      { class: 'when num', 'data-label': label },
      text,
      typeof atMs === 'number' && html('time', '', moment(atMs, timeZone)),
    );
  const next = isOutdated ? UNKNOWN_NEXT : nextOf(schedule);
  return html(
    'div',
    'overview',
    html(
      'button',
      { class: 'toggle', type: 'button', 'aria-expanded': String(isOpen) },
      html('bdi', '', name),
      html('span', '', `${cron} (${timeZone})`),
    ),
    html('div', 'status', ...(isOutdated ? [UNKNOWN] : labelsOf(schedule)).map(badge)),
    html('div', 'chart', attempts.length > 0 && drawBars(attempts, nowMs)),
    when(
      'Last run',
      describeLastRun(schedule, options),
      (runningAttemptOf(schedule) ?? lastRun)?.startedAtMs,
    ),
    when(
      'Next run',
      next.describe(relative(next.atMs ?? nowMs, nowMs), (next.atMs ?? nowMs) < nowMs - 1_000),
      next.atMs,
    ),
  );
}

/** An attempt that was running may have ended since the state was last read. */
function knownAttemptsOf(
  { attempts, unreadable }: ScheduleReport,
  { isOutdated }: RowOptions,
): readonly ScheduleAttempt[] {
  if (!isOutdated && unreadable === undefined) return attempts;
  return attempts.map((attempt) =>
    attempt.result === 'running' ? { ...attempt, result: 'unknown' } : attempt,
  );
}

function describeLastRun(schedule: ScheduleReport, { nowMs, isOutdated }: RowOptions): string {
  const { lastRun, unreadable } = schedule;
  if (isOutdated) return lastRun === null ? 'unknown' : 'last seen';
  if (lastRun === null) return unreadable === undefined ? 'never' : 'unknown';
  const distance = relative(lastRun.startedAtMs, nowMs);
  if (unreadable !== undefined) return `${distance}, or later`;
  const running = runningAttemptOf(schedule);
  return running === undefined ? distance : `running${onInstance(running)} since`;
}

interface Next {
  readonly atMs: number | null;
  readonly describe: (distance: string, isPast: boolean) => string;
}

const UNKNOWN_NEXT: Next = { atMs: null, describe: () => 'unknown' };

function nextOf({ lastRun, requestedRunAtMs, pausedAtMs, nextRunAtMs, unreadable }: ScheduleReport): Next {
  if (unreadable !== undefined) return UNKNOWN_NEXT;
  if (requestedRunAtMs !== undefined) return { atMs: requestedRunAtMs, describe: () => 'requested, for' };
  const retryAtMs = lastRun?.retryAtMs ?? null;
  if (retryAtMs === null && pausedAtMs !== undefined)
    return { atMs: pausedAtMs, describe: () => 'paused since' };
  const atMs = retryAtMs ?? nextRunAtMs;
  if (atMs === null) return { atMs, describe: () => 'none' };
  const prefix = retryAtMs === null ? '' : 'retry ';
  return { atMs, describe: (distance, isPast) => `${prefix}${isPast ? 'due ' : ''}${distance}` };
}

function drawTrouble(schedule: ScheduleReport, { controls, errors, isOutdated }: RowOptions): Child {
  const trouble = troubleOf(schedule);
  if (trouble === null) return false;
  const { fault, attempts, timeZone, lostRuns } = schedule;
  const runs = troubledRunsOf(schedule).map((atMs) => ({
    atMs,
    attempt: attempts.findLast(({ scheduledAtMs }) => scheduledAtMs === atMs),
  }));
  const recentLoss = describeRecentLoss(schedule);
  const last = lastOutcomeOf(schedule);
  const canceling = fault?.state === 'hung' ? undefined : cancelingAttemptOf(schedule);
  const isRange = lostRuns !== undefined && lostRuns.firstMs !== lostRuns.lastMs;
  // A fault that quotes the error would only repeat what follows.
  const isRepeated = runs.some(({ attempt }) => attempt?.error && fault?.message.includes(attempt.error));
  const explainsAbsence = errors && !quotesError(fault?.message ?? '');
  const items = runs.map(({ atMs, attempt }) =>
    html(
      'div',
      { class: 'redo', 'data-key': atMs },
      html(
        'div',
        '',
        attempt !== undefined && drawError(attempt, explainsAbsence),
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
    isOutdated && html('p', 'quiet', 'At the last update:'),
    fault !== null && (isRange || !isRepeated) && html('p', 'error', inTimeZone(fault.message, timeZone)),
    recentLoss !== null && html('p', 'error', inTimeZone(recentLoss, timeZone)),
    canceling !== undefined &&
      html(
        'p',
        '',
        `An operator canceled the run, but its job${onInstance(canceling)} has not been seen to end. If this lasts, the job ignores its signal or its instance has died; see "Stop a harmful run" in operating-schedules.md.`,
      ),
    last?.wasAborted === true && html('p', '', describeAbortedReturn(last)),
    ...items,
  );
}

/** Every failure has an error, so if a report with errors lacks it, the history did not store it. */
function drawError({ error, result, instance }: ScheduleAttempt, explainsAbsence: boolean): Child {
  if (error !== undefined) return html('code', 'error', error);
  const note = `The error is not in the history; see the log of ${instance === UNKNOWN_INSTANCE ? 'each instance' : instance}. Either space is short, or the history option omits errors, as it does by default in a registry without a secret.`;
  return explainsAbsence && (result === 'failed' || result === 'timedOut') && html('p', '', note);
}

function summaryOf(attempt: ScheduleAttempt): string {
  const { finishedAtMs, startedAtMs } = attempt;
  const duration = finishedAtMs === null ? '' : ` after ${short(Math.max(0, finishedAtMs - startedAtMs))}`;
  const summary = `attempt ${attempt.attempt} ${outcomeOf(attempt)[0]}${onInstance(attempt)}${duration}`;
  return [summary, sequelOf(attempt)].filter(Boolean).join(', ');
}

function drawDetails(schedule: ScheduleReport, options: RowOptions): Element {
  const { pausedAtMs, unreadable } = schedule;
  const attempts = knownAttemptsOf(schedule, options);
  if ((options.isOutdated || unreadable !== undefined) && attempts.length === 0)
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
      html('span', 'quiet', describeLastSuccess(schedule, options)),
      ...(options.controls ? stopButtons(schedule) : []),
      options.controls && button('runNow', 'Run now'),
      options.controls && (pausedAtMs === undefined ? button('pause', 'Pause') : button('resume', 'Resume')),
    ),
    attempts.length === 0 ? html('p', 'quiet', 'No attempts are stored.') : table,
  );
}

/** The state counts a return after an abort as a success, but the row calls that attempt aborted. */
function describeLastSuccess(
  { attempts, lastSuccessAtMs, timeZone }: ScheduleReport,
  { isOutdated }: RowOptions,
): string {
  if (lastSuccessAtMs === null) return `Last success: ${isOutdated ? 'unknown' : 'never'}`;
  const time = moment(lastSuccessAtMs, timeZone);
  const isAborted = attempts.some(
    ({ wasAborted, finishedAtMs }) => wasAborted && finishedAtMs === lastSuccessAtMs,
  );
  return isAborted ? `Last return: ${time}, after an abort` : `Last success: ${time}`;
}

function drawAttempt(
  schedule: ScheduleReport,
  attempt: ScheduleAttempt,
  { nowMs, controls, errors }: RowOptions,
): Element {
  const { scheduledAtMs, startedAtMs, instance, isManual } = attempt;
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
  const error = drawError(attempt, errors);
  const reason = error !== false && html('tr', 'reason', html('td', { colspan: COLUMNS.length }, error));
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
