import { expect, test } from 'vitest';
import { describeSchedule } from '../../../src/cli/schedules/format.js';
import { canRunAgain } from '../../../src/observe/page/diagnosis.js';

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
