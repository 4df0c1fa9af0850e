import { describe, expect, test } from 'vitest';
import { describeList, describeSchedule } from '../../../src/cli/schedules/format.ts';
import { statusOf } from '../../../src/observe/page/diagnosis.ts';
import { describeRecentLoss } from '../../../src/wire/recent-loss.ts';
import { fail, iso, wallMs } from '../../support/schedules/schedule-cluster.ts';
import { elected, type Instance, KINDS } from '../../support/schedules/service.ts';
import { ScheduleRecord, singleNode, storedRun } from '../../support/schedules/stored-state.ts';

const reportOf = ({ status, faults, attempts }: Instance) => ({
  ...status,
  fault: faults[0] ?? null,
  attempts,
});

describe.each(KINDS)('on %s, the page and the command of every instance', (kind) => {
  test('show skipped runs after a later run has succeeded', async () => {
    const service = await elected(kind);
    service.add(
      {},
      ({ scheduledAt }, instance) => scheduledAt.getTime() === wallMs(10) && instance.work(33_000),
    );
    await service.runTo(55);
    for (const schedule of service.instances.map(reportOf)) {
      expect(schedule.fault).toBeNull();
      expect(statusOf(schedule)[0]).toBe('run lost');
      for (const format of [describeList, describeSchedule]) {
        const text = format({ instance: 'a', schedules: [schedule], jobFaults: [] } as never);
        expect(text).toContain('run lost');
        expect(text).toContain(`the runs from ${iso(20)} through ${iso(30)}`);
      }
    }
  });

  test('stop showing a run that has been made up for', async () => {
    const service = await elected(kind);
    service.add({ maxAttempts: 1 }, () => service.starts.length === 1 && fail());
    await service.runTo(13);
    // Until then, the fault describes it.
    expect(describeRecentLoss(reportOf(service.leader))).toBeNull();
    await service.finish(service.leader.control.runNow({ scheduledAt: new Date(wallMs(10)) }));
    await service.runTo(17);
    expect(service.instances.map(reportOf).map(describeRecentLoss)).toEqual([null, null, null]);
  });
});

test('a loss is shown for as long as the metric reports it', async () => {
  const { cluster } = singleNode(
    { maxAttempts: 1 },
    ({ scheduledAt }) => scheduledAt.getTime() <= wallMs(20) && fail(),
  );
  await cluster.runTo(319);
  expect(cluster.status).toMatchObject({
    hasRecentLoss: true,
    recentlyLostRuns: { firstMs: wallMs(10), lastMs: wallMs(20) },
  });
  await cluster.runTo(321);
  expect(describeRecentLoss({ ...cluster.status!, fault: null, attempts: [] })).toBeNull();
});

test.each([
  [{ hasRecentLoss: true }, 'on a run; see the log'],
  [
    { fault: { state: 'retrying' }, lostRuns: { firstMs: wallMs(1), lastMs: wallMs(1) } },
    `the run for ${iso(1)}`,
  ],
])('describes the loss in %j', (fields, text) => {
  expect(describeRecentLoss({ name: 'report', ...fields } as never)).toContain(text);
});

test('the oldest due time stays while runs fail, and moves with a success or a pause', async () => {
  let job: () => unknown = fail;
  const { cluster } = singleNode({ maxAttempts: 1 }, () => job());
  const dueAt = async (seconds: number) => {
    await cluster.runTo(seconds);
    return cluster.status?.oldestDueAtMs;
  };
  expect(cluster.status).not.toHaveProperty('oldestDueAtMs');
  expect([await dueAt(5), await dueAt(35)]).toEqual([wallMs(10), wallMs(10)]);
  await cluster.finish(cluster.control.pause());
  expect(await dueAt(65)).toBeUndefined();
  await cluster.finish(cluster.control.resume());
  expect(await dueAt(69)).toBe(wallMs(70));
  job = () => {};
  expect(await dueAt(72)).toBe(wallMs(80));
  job = () => new Promise(() => {});
  await cluster.finish(cluster.control.runNow({ scheduledAt: new Date(wallMs(10)) }));
  expect(await dueAt(75)).toBeCloseTo(wallMs(72), -3);
});

test.each([
  [-600, false],
  [-60, true],
])('after a success, a new process shows a run that failed at %i s: %s', async (seconds, isShown) => {
  const dueMs = wallMs(-900);
  const loss = { cause: 'failed', firstMs: dueMs, lastMs: dueMs, clearedFromMs: dueMs } as const;
  const run = storedRun(-900, { result: 'failed', finishedAtMs: wallMs(seconds) });
  const { cluster } = singleNode(
    {},
    undefined,
    new ScheduleRecord().edit({ cursorMs: wallMs(0), loss, run }),
  );
  await cluster.runTo(11);
  expect(cluster.status).not.toHaveProperty('lostRuns');
  expect(cluster.status?.recentlyLostRuns !== undefined).toBe(isShown);
});

test('the oldest due time skips a pause that followed a success', async () => {
  const { cluster } = singleNode({ catchUp: 'none' });
  await cluster.runTo(15);
  await cluster.finish(cluster.control.pause());
  await cluster.runTo(45);
  await cluster.finish(cluster.control.resume());
  await cluster.runTo(47);
  expect(cluster.status).toMatchObject({ lastSuccessAtMs: wallMs(10), oldestDueAtMs: wallMs(50) });
});

test.each(KINDS)(
  'on %s, the oldest due time counts from a reset, and stays while runs fail',
  async (kind) => {
    const service = await elected(kind);
    service.add({ maxAttempts: 1 }, () => service.world.now > 35_000 && fail());
    const dueAt = async (seconds: number) => {
      await service.runTo(seconds);
      return service.instances.map(({ status }) => status.oldestDueAtMs);
    };
    await service.runTo(33);
    await service.finish(service.followers[0].control.deleteState());
    expect(await dueAt(38)).toEqual(Array(3).fill(wallMs(40)));
    expect(service.codes).toEqual([]);
    expect(await dueAt(55)).toEqual(Array(3).fill(wallMs(40)));
    expect(service.ticks).toEqual([10, 20, 30, 40, 50]);
  },
);
