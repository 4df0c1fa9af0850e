import { describe, expect, test } from 'vitest';
import { forbidUnhandledRejections } from '../../support/promises.ts';
import { kindsOr } from '../../support/schedules/kinds.ts';
import { delay, fail, untilAborted, wallMs } from '../../support/schedules/schedule-cluster.ts';
import { elected, Service } from '../../support/schedules/service.ts';
import { ScheduleRecord, singleNode, storedRun } from '../../support/schedules/stored-state.ts';
import { slowTest } from '../../support/sweeps.ts';

forbidUnhandledRejections();

/** Due once a day, at 10 seconds of virtual time. */
const DAILY = { cron: '30 13 22 * * *' };
const seconds = (starts: readonly { at: number }[]) => starts.map(({ at }) => Math.round(at / 1_000));

slowTest.each(kindsOr('groups'))('on %s, the delays hold across a deploy', async (kind) => {
  const service = await elected(kind);
  const options = { ...DAILY, retryDelaysMs: [6_000, 30_000] };
  await service.add(options, fail).runTo(20);
  for (const instance of [...service.instances]) {
    await service.stop(instance);
    void service.launch(instance.ip).add(options, fail);
    await service.world.advance(3_000);
  }
  await service.runTo(80);
  expect(seconds(service.starts)).toEqual([10, 16, 46]);
  expect(service.codes).toEqual(Array(3).fill('JOB_FAILED'));
});

describe('with retryDelaysMs: [60_000, 600_000],', () => {
  async function failing(cron: string, untilSeconds: number) {
    const service = new Service('replicas', { leaderTimeoutMs: 30_000 });
    await service.add({ cron, retryDelaysMs: [60_000, 600_000] }, fail).runTo(untilSeconds);
    return service;
  }

  slowTest('attempts start after 0, 60 and 660 s', async () => {
    expect(seconds((await failing('15 22 * * *', 1_500)).starts)).toEqual([100, 160, 760]);
  });

  test('a five-minute schedule skips no run', async () => {
    const service = await failing('*/5 * * * *', 750);
    expect(seconds(service.starts)).toEqual([100, 160, 400, 400, 460, 700, 700]);
    expect(service.messages('SCHEDULE_SKIPPED')).toEqual([]);
  });
});

test.each([
  ['the last delay repeats', { retryDelaysMs: [2_000, 5_000], maxAttempts: 4 }, [10, 12, 17, 22]],
  ['a single delay repeats', { retryDelaysMs: [5_000], maxAttempts: 3 }, [10, 15, 20]],
  ['maxAttempts can cut the list short', { retryDelaysMs: [2_000, 5_000], maxAttempts: 2 }, [10, 12]],
  ['a delay may be shorter than the default', { retryDelaysMs: [0, 0, 0] }, [10, 10, 10, 10]],
  ['an empty list means no retry', { retryDelaysMs: [] }, [10]],
  ['a timeout gets the delay too', { retryDelaysMs: [5_000], timeoutMs: 1_000 }, [10, 16]],
])('%s', async (_, options, starts) => {
  const { cluster } = singleNode({ ...DAILY, ...options }, 'timeoutMs' in options ? untilAborted : fail);
  await cluster.runTo(30);
  expect(seconds(cluster.attempts)).toEqual(starts);
});

test.each([
  ['a configured retry', { retryDelaysMs: [600_000] }, 2, [40, 40, 100]],
  ['a default retry', {}, 2, [40, 40, 100]],
  ['a retry after the backoff', { maxAttempts: 3 }, 2, [40, 40]],
  ['a first attempt', { retryDelaysMs: [600_000] }, 1, [40]],
])(
  "with catchUp: 'none', %s that ends 20 s into the next period decides whether the next run is too late",
  async (_, options, slow, ticks) => {
    const { cluster } = singleNode(
      { cron: '* * * * *', catchUp: 'none', ...options },
      ({ scheduledAt, attempt }, peer) => {
        if (scheduledAt.getTime() !== wallMs(40)) return;
        return attempt < slow ? fail() : delay(peer, 120_000 - cluster.world.now);
      },
    );
    await cluster.runTo(130);
    expect(cluster.ticks()).toEqual(ticks);
  },
);

slowTest('a handover uses no attempt, and gets the backoff', async () => {
  const service = await elected('replicas');
  service.add({ ...DAILY, retryDelaysMs: [20_000], runLeaseMs: 0 }, (context) =>
    context.attempt === 1 ? untilAborted(context) : fail(),
  );
  await service.runTo(12);
  await service.stop(service.leader);
  await service.runTo(60);
  expect(seconds(service.starts)).toEqual([10, 13, 33]);
});

describe('a configured wait', () => {
  const LONG = { retryDelaysMs: [600_000], maxAttempts: 4 };

  test('is never cut below the backoff', async () => {
    const { cluster } = singleNode(LONG, ({ scheduledAt }) => scheduledAt.getTime() === wallMs(10) && fail());
    await cluster.runTo(15);
    expect(cluster.status?.lastRun?.retryAtMs).toBe(wallMs(20));
    await cluster.runTo(27);
    expect(seconds(cluster.attempts)).toEqual([10, 20, 22, 26, 26]);
  });

  test('lasts during a pause, and ends on resume() if the next run is due', async () => {
    const { cluster } = singleNode(LONG, (_, peer) => delay(peer, 500).then(fail));
    await cluster.runTo(10.2);
    await cluster.finish(cluster.control.pause());
    await cluster.runTo(35);
    await cluster.finish(cluster.control.resume());
    await cluster.runTo(36);
    expect(seconds(cluster.attempts)).toEqual([10, 35]);
  });

  test.each([
    ['the same time, and the retry is the requested run', 10, [10, 10]],
    ['another time, which runs afterwards', 5, [10, 10, 5]],
  ])('ends at runNow() for %s', async (_, requested, ticks) => {
    const { cluster } = singleNode({ ...DAILY, ...LONG }, () => cluster.attempts.length === 1 && fail());
    await cluster.runTo(15);
    await cluster.finish(cluster.control.runNow({ scheduledAt: new Date(wallMs(requested)) }));
    await cluster.runTo(15.5);
    expect([cluster.ticks(), cluster.faults()]).toEqual([ticks, []]);
  });

  test('ends at once on a new leader if the backoff passed before its election', async () => {
    const run = storedRun(-5, { result: 'failed', retryAtMs: wallMs(595) });
    const record = new ScheduleRecord().edit({ run, requestedRunAtMs: wallMs(-5) });
    const { cluster } = singleNode(LONG, undefined, record);
    await cluster.runTo(0.5);
    expect(cluster.ticks()).toEqual([-5]);
  });

  test("is measured on the leader's clock if the stored times are in the future", async () => {
    const run = storedRun(0, { result: 'failed', finishedAtMs: wallMs(900), retryAtMs: wallMs(905) });
    const { cluster } = singleNode({ retryDelaysMs: [5_000] }, undefined, new ScheduleRecord().edit({ run }));
    await cluster.runTo(9);
    expect(seconds(cluster.attempts)).toEqual([5]);
  });
});

test('with only maxAttempts, runNow() for a run that waits for its retry is an extra run', async () => {
  const { cluster } = singleNode({ ...DAILY, maxAttempts: 3 }, () => cluster.attempts.length === 1 && fail());
  await cluster.runTo(10.2);
  await cluster.finish(cluster.control.runNow({ scheduledAt: new Date(wallMs(10)) }));
  await cluster.runTo(15);
  expect(seconds(cluster.attempts)).toEqual([10, 11, 11]);
});
