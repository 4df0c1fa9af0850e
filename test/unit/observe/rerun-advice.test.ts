import { expect, test } from 'vitest';
import { describeSchedule } from '../../../src/cli/schedules/format.ts';
import { statusOf } from '../../../src/observe/page/diagnosis.ts';
import { canRunAgain } from '../../../src/wire/attempts.ts';
import { attemptOf, DAY, NIGHT, reportOf, scheduleOf } from '../../support/dashboard/reports.ts';

test.each([
  [{}, true],
  [{ isSuperseded: true }, false],
])('the page and the CLI offer to repeat a failed attempt with %j: %s', (marks, isOffered) => {
  const failed = { scheduledAtMs: 0, attempt: 1, startedAtMs: 0, finishedAtMs: 1, instance: 'a', ...marks };
  const schedule = {
    name: 'report',
    cron: '@daily',
    timeZone: 'UTC',
    lastRun: null,
    lastSuccessAtMs: null,
    nextRunAtMs: null,
    fault: null,
    attempts: [{ ...failed, result: 'failed' as const }],
  };
  const report = {
    instance: 'a',
    kind: 'node',
    nowMs: 9,
    isRunning: true,
    leader: 'a',
    errors: true,
  } as const;
  const text = describeSchedule({ ...report, jobFaults: [], schedules: [schedule] });
  expect([canRunAgain(schedule, 0), text.includes('--run-again')]).toEqual([isOffered, isOffered]);
  expect(text.includes('failed, completed later')).toBe(!isOffered);
});

const lost = (daysAgo: number) => attemptOf(daysAgo, { result: 'failed' });
const lostRuns = { firstMs: NIGHT - 2 * DAY, lastMs: NIGHT };

test.each([
  [
    'the newest of several lost runs',
    [lost(2), lost(1), lost(0)],
    { lostRuns },
    'add --run-again 2027-01-10T',
  ],
  [
    'the newest lost run, after an older one failed again',
    [lost(0), lost(2)],
    { lostRuns },
    'add --run-again 2027-01-10T',
  ],
  [
    'a lost run that is not yet requested',
    [lost(2), lost(0)],
    { lostRuns, requestedRunAtMs: NIGHT },
    'add --run-again 2027-01-08T',
  ],
  [
    'a check if only the history shows failures',
    [lost(2), lost(1), attemptOf(0)],
    {},
    '2027-01-09T03:00:00Z. Check whether',
  ],
  [
    'that an aborted success is probably complete',
    [attemptOf(0, { wasAborted: true })],
    {},
    'It is complete unless the job stops early',
  ],
])('the CLI advises %s', (_, attempts, changes, advice) => {
  const text = describeSchedule(reportOf([scheduleOf('report', attempts, changes)]));
  expect(text.split('\n').at(-1)).toContain(advice);
});

test("a run is not offered while its retry outlives a former leader's late success", () => {
  const late = attemptOf(0, { wasAborted: true });
  const schedule = {
    ...scheduleOf('report', [late]),
    attempts: [late, attemptOf(0, { attempt: 2, result: 'running' })],
  };
  expect([canRunAgain(schedule, NIGHT), statusOf(schedule)[0]]).toEqual([false, 'running']);
  expect(describeSchedule(reportOf([schedule]))).not.toContain('--run-again');
});
