import { expect, test } from 'vitest';
import {
  canRunAgain,
  elapsedMsOf,
  isIncomplete,
  progressOf,
  troubledRunsOf,
} from '../../../src/wire/attempts.ts';
import type { ScheduleAttempt } from '../../../src/wire/metrics-reply.ts';
import type { ScheduleReport } from '../../../src/wire/schedules.ts';

const attempt = (scheduledAtMs: number, result: string, more = {}) => ({
  scheduledAtMs,
  startedAtMs: scheduledAtMs,
  result,
  ...more,
});
const runs = (fields: object) => ({ attempts: [], lastRun: null, ...fields }) as unknown as ScheduleReport;
const SUCCESS = attempt(10, 'succeeded');
const FAILURE = attempt(10, 'failed');
const lostRuns = { firstMs: 10, lastMs: 30 };

test.each([
  ['nothing stored', 'unlisted', {}],
  ['a success', 'complete', { lastRun: SUCCESS }],
  ['a claim that was given back', 'running', { lastRun: attempt(10, 'pending') }],
  ['a failure before another run', 'incomplete', { attempts: [FAILURE, attempt(20, 'running')] }],
  ['a superseded failure', 'complete', { attempts: [{ ...FAILURE, isSuperseded: true }] }],
  ['an aborted success', 'incomplete', { lastRun: SUCCESS, attempts: [{ ...SUCCESS, wasAborted: true }] }],
  [
    'an aborted success before another run',
    'incomplete',
    { lastRun: SUCCESS, attempts: [{ ...SUCCESS, wasAborted: true }, attempt(20, 'running')] },
  ],
  ['a success that the history lacks', 'complete', { lastRun: SUCCESS, attempts: [FAILURE] }],
  [
    'a retry that outlasts a late success',
    'running',
    { lastRun: SUCCESS, attempts: [SUCCESS, attempt(10, 'running', { startedAtMs: 15 })] },
  ],
])('a run with %s is %s', (_, progress, fields) => {
  expect(progressOf(runs(fields), 10)).toBe(progress);
});

test('every run in a lost range is offered again, including the first and the last', () => {
  expect([9, 10, 20, 30, 31].filter((atMs) => canRunAgain(runs({ lostRuns }), atMs))).toEqual([10, 20, 30]);
});

test.each([{ requestedRunAtMs: 10 }, { unreadable: { wasRead: true } }])(
  'a lost run is not offered again with %j',
  (fields) => {
    expect(canRunAgain(runs({ lostRuns, ...fields }), 10)).toBe(false);
  },
);

test.each([
  [attempt(40, 'failed'), [40, 30, 10]],
  [attempt(30, 'failed'), [30, 10]],
  [attempt(40, 'succeeded'), [30, 10]],
])('after %j, the troubled runs are %j', (lastRun, times) => {
  expect(troubledRunsOf(runs({ lostRuns, lastRun }))).toEqual(times);
});

test.each([
  ['is running', 'running', null, 25, 15],
  ['has ended', 'failed', 14, 25, 4],
  ['has no recorded end', 'interrupted', null, 25, null],
  ['was started by a clock that is ahead', 'running', null, 5, 0],
])('the elapsed time is reported for an attempt that %s', (_, result, finishedAtMs, nowMs, elapsedMs) => {
  expect(elapsedMsOf(attempt(10, result, { finishedAtMs }) as ScheduleAttempt, nowMs)).toBe(elapsedMs);
});

test.each(['running', 'pending'] as const)('an attempt that is %s does not count as incomplete', (result) => {
  expect(isIncomplete({ result })).toBe(false);
});
