// What the page and the command say about lost, canceled and extra runs, on every instance.
import { describe, expect, test } from 'vitest';
import { describeList, describeSchedule } from '../../../src/cli/schedules/format.ts';
import { statusOf } from '../../../src/observe/page/diagnosis.ts';
import { describeRecentLoss } from '../../../src/wire/recent-loss.ts';
import { attemptOf, reportOf, scheduleOf } from '../../support/dashboard/reports.ts';
import { fail, iso, wallMs } from '../../support/schedules/schedule-cluster.ts';
import { elected, type Instance, KINDS, type Service } from '../../support/schedules/service.ts';

const scheduleOn = ({ status, faults, attempts }: Instance) => ({
  ...status,
  fault: faults[0] ?? null,
  attempts,
});
const lossesOf = ({ instances }: Service) => instances.map(scheduleOn).map(describeRecentLoss);

async function runAgain(service: Service, ...times: readonly number[]): Promise<void> {
  for (const seconds of times) {
    await service.finish(service.leader.control.runNow({ scheduledAt: new Date(wallMs(seconds)) }));
    await service.world.advance(2_500);
  }
}

/** The runs up to `lastSeconds` fail, and the next one succeeds. */
async function afterFailures(kind: (typeof KINDS)[number], lastSeconds: number): Promise<Service> {
  const service = await elected(kind);
  service.add({ maxAttempts: 1 }, () => service.world.now < (lastSeconds + 5) * 1_000 && fail());
  await service.runTo(lastSeconds + 12);
  return service;
}

describe.each(KINDS)('on %s, the alarm for lost runs', (kind) => {
  test.each([
    [10, 20],
    [20, 10],
  ])(
    'names only the remaining run after the one for %d s is repeated, and then clears',
    async (first, second) => {
      const service = await afterFailures(kind, 20);
      await runAgain(service, first);
      expect(lossesOf(service)).toEqual(Array(3).fill(expect.stringContaining(`the run for ${iso(second)}`)));
      await runAgain(service, second);
      expect(service.instances.map((instance) => statusOf(scheduleOn(instance))[0])).toEqual(
        Array(3).fill('succeeded'),
      );
      expect(describeSchedule(reportOf([scheduleOn(service.leader)]))).toMatch(/\): ok\n/);
    },
  );

  test('stays until the middle one of three is repeated too', async () => {
    const service = await afterFailures(kind, 30);
    await runAgain(service, 30, 10);
    expect(lossesOf(service)).toEqual(Array(3).fill(expect.stringContaining(`the run for ${iso(20)}`)));
    await runAgain(service, 20);
    expect(lossesOf(service)).toEqual([null, null, null]);
  });

  test('clears on a former leader', async () => {
    const service = await afterFailures(kind, 20);
    await service.finish<unknown>(service.leader.raft.resign());
    await service.runTo(37);
    await runAgain(service, 10, 20);
    expect(lossesOf(service)).toEqual([null, null, null]);
  });

  test('clears after skipped runs are made up for', async () => {
    const service = await elected(kind);
    service.add({}, (_, instance) => service.starts.length === 1 && instance.work(33_000));
    await service.runTo(52);
    expect(lossesOf(service)).toEqual(
      Array(3).fill(expect.stringContaining(`${iso(20)} through ${iso(30)}`)),
    );
    await runAgain(service, 20, 30);
    expect(lossesOf(service)).toEqual([null, null, null]);
  });
});

test.each([
  [{ wasAborted: true }, 'canceled', 'canceled'],
  [{ result: 'interrupted' }, 'canceled', 'canceled'],
  [{ result: 'failed' }, 'failed', 'failed, retry canceled'],
  [{ result: 'timedOut' }, 'timed out', 'timed out, retry canceled'],
  [{}, 'succeeded', 'succeeded, despite a cancel'],
] as const)(
  'after a cancel, an attempt with %j is %j on the page and %j in the command',
  (changes, status, result) => {
    const schedule = scheduleOf('report', [attemptOf(0, { ...changes, wasCanceled: true })]);
    expect(statusOf(schedule)[0]).toBe(status);
    expect(describeSchedule(reportOf([schedule]))).toMatch(new RegExp(`1\\.0 s +${result}$`, 'm'));
  },
);

test('a canceled attempt whose end is unknown is not said to have had a retry', () => {
  const schedule = scheduleOf('report', [attemptOf(0, { result: 'unknown', wasCanceled: true })]);
  expect(describeSchedule(reportOf([schedule]))).toMatch(/ unknown, after a cancel$/m);
});

test('the command does not say that a stopped instance has no schedules', () => {
  const report = { ...reportOf([]), instance: 'web-1', isRunning: false };
  expect(describeList(report)).toBe('web-1 is stopped.\n\nThe schedules are unknown.');
});

test('the command does not call a run at startup manual', async () => {
  const service = (await elected('replicas')).add({ firstRun: 'at-startup' });
  await service.runTo(8);
  expect(describeSchedule(reportOf([scheduleOn(service.leader)]))).toContain('1 (extra run)');
});
