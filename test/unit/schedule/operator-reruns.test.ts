import { describe, expect, test } from 'vitest';
import { rangesOf } from '../../../src/wire/lost-runs.ts';
import { A } from '../../support/constants.ts';
import { forbidUnhandledRejections } from '../../support/promises.ts';
import { delay, fail, iso, type ScheduleCluster, wallMs } from '../../support/schedules/schedule-cluster.ts';
import { ScheduleRecord, singleNode, storedRun } from '../../support/schedules/stored-state.ts';

forbidUnhandledRejections();

/** Asks for a run as the dashboard and the CLI do. */
function runAgain(cluster: ScheduleCluster, time: string | number) {
  const hosted = cluster.node(A).internalScheduling.host.schedules.get('report');
  return cluster.finish(Promise.resolve(hosted?.control.runNow({ scheduledAt: new Date(time) })));
}

describe('an operator who asks for a failed run', () => {
  test.each([
    ['during a default backoff', {}, 10.2, 10, [10, 10]],
    ['during the backoff of maxAttempts', { maxAttempts: 3 }, 10.2, 10, [10, 10]],
    ['during a configured wait', { retryDelaysMs: [60_000] }, 12, 10, [10, 10]],
    ['after the last attempt', { maxAttempts: 1 }, 12, 10, [10, 10]],
    ['while another run waits', {}, 10.2, 0, [10, 10, 0]],
  ])('%s gets it once', async (_, options, seconds, requested, ticks) => {
    const { cluster } = singleNode(options, () => cluster.attempts.length === 1 && fail());
    await cluster.runTo(seconds);
    await runAgain(cluster, wallMs(requested));
    await cluster.runTo(19);
    expect(cluster.ticks()).toEqual(ticks);
  });
});

test('an earlier run can be requested while another is in progress, and follows it', async () => {
  const { cluster } = singleNode({}, (_, peer) => delay(peer, 3_000));
  await cluster.runTo(11);
  await runAgain(cluster, wallMs(0));
  await cluster.runTo(19);
  expect(cluster.ticks()).toEqual([10, 0]);
});

describe('an operator cannot double a run that', () => {
  test.each([
    ['is in its first attempt', 0, 10.5, [10]],
    ['is in its retry', 1, 12, [10, 10]],
  ])('%s', async (_, failures, seconds, ticks) => {
    const { cluster } = singleNode({}, ({ attempt }, peer) =>
      attempt <= failures ? fail() : delay(peer, 3_000),
    );
    await cluster.runTo(seconds);
    await expect(runAgain(cluster, wallMs(10))).rejects.toMatchObject({
      code: 'BUSY',
      message: expect.stringContaining(`attempt ${failures + 1} of the run for ${iso(10)} is in progress`),
    });
    await cluster.runTo(19);
    expect(cluster.ticks()).toEqual(ticks);
  });

  test('an earlier request has started', async () => {
    const { cluster } = singleNode({}, (_, peer) => delay(peer, 3_000));
    await cluster.runTo(1);
    await runAgain(cluster, wallMs(0));
    await cluster.runTo(3);
    await expect(runAgain(cluster, wallMs(0))).rejects.toMatchObject({ code: 'BUSY' });
    await cluster.runTo(9);
    expect(cluster.ticks()).toEqual([0]);
  });

  test.each([
    ['its retry is overdue', {}, 11.6, 'BUSY', [10, 10]],
    ['its retry is overdue before it counts as hung', { retryDelaysMs: [100] }, 11, 'BUSY', [10, 10]],
    ['waits for a configured delay', { retryDelaysMs: [60_000] }, 11, 'accepted', [10, 10]],
    ['is reported as hung', { maxAttempts: 1 }, 16.5, 'BUSY', [10]],
  ])('has timed out but not returned, and %s', async (_, options, seconds, answer, ticks) => {
    const { cluster } = singleNode(
      { timeoutMs: 500, ...options },
      (_, peer) => cluster.attempts.length === 1 && delay(peer, 7_000),
    );
    await cluster.runTo(seconds);
    expect(
      await runAgain(cluster, wallMs(10)).then(
        () => 'accepted',
        ({ code }) => code,
      ),
    ).toBe(answer);
    await cluster.runTo(19.5);
    expect(cluster.ticks()).toEqual(ticks);
  });

  test('has been retried since this instance last read the state', async () => {
    const waiting = storedRun(0, { result: 'failed', retryAtMs: wallMs(5) });
    const { cluster, record } = singleNode({}, undefined, new ScheduleRecord().edit({ run: waiting }));
    await cluster.runTo(0.5);
    record.edit({ run: storedRun(0, { attempt: 2, result: 'running', finishedAtMs: null }) });
    await expect(runAgain(cluster, wallMs(0))).rejects.toMatchObject({ code: 'BUSY' });
  });
});

describe('while there is no leader,', () => {
  test.each(['latest', 'none'] as const)(
    'a due run is refused, because the next leader will start it (catchUp: %s)',
    async (catchUp) => {
      const { cluster } = singleNode({ catchUp }, undefined, new ScheduleRecord().edit());
      await cluster.advance(11_000);
      await expect(runAgain(cluster, wallMs(10))).rejects.toMatchObject({
        code: 'BUSY',
        message: expect.stringContaining('wait for the leader'),
      });
      await cluster.start();
      await cluster.runTo(13);
      expect(cluster.ticks()).toEqual([10]);
    },
  );

  test('the overdue retry of a failed run is not mistaken for a job that hangs', async () => {
    const run = storedRun(0, { result: 'failed', retryAtMs: wallMs(1) });
    const { cluster } = singleNode({}, undefined, new ScheduleRecord().edit({ run }));
    await cluster.advance(2_000);
    await runAgain(cluster, wallMs(-10));
    await cluster.start();
    await cluster.runTo(4);
    expect(cluster.ticks()).toEqual([0, -10]);
  });
});

describe('during a pause,', () => {
  async function paused(options = {}) {
    const { cluster } = singleNode(options, undefined, new ScheduleRecord().edit({ pausedAtMs: wallMs(0) }));
    await cluster.runTo(12);
    return cluster;
  }

  test('a run that resume() would catch up on is refused', async () => {
    const cluster = await paused();
    await expect(runAgain(cluster, wallMs(10))).rejects.toMatchObject({
      code: 'BUSY',
      message: expect.stringContaining('resume the schedule'),
    });
    await cluster.finish(cluster.control.resume());
    await cluster.runTo(19);
    expect(cluster.ticks()).toEqual([10]);
  });

  test.each([
    ['a run from before the pause', {}, 0],
    ['a time at which no run was due', {}, 11],
    ["any run under catchUp: 'none'", { catchUp: 'none' }, 10],
  ])('%s is accepted', async (_, options, seconds) => {
    const cluster = await paused(options);
    await runAgain(cluster, wallMs(seconds));
    await cluster.runTo(19);
    expect(cluster.ticks()).toEqual([seconds]);
  });
});

describe('after the runs at -30, -20 and -10 s were lost,', () => {
  const loss = { cause: 'skipped', firstMs: wallMs(-30), lastMs: wallMs(-10), clearedFromMs: 0 } as const;

  test.each([
    ['the first', [-30], [], [-20, -10]],
    ['the last', [-10], [], [-30, -20]],
    ['both ends', [-30, -10], [], [-20, -20]],
    ['all of them', [-30, -10, -20], [], null],
    ['the one in the middle', [-20], [], [-30, -30, -10, -10]],
    ['the one in the middle, and then the others', [-20, -30, -10], [], null],
    ['an older run', [-40], [], [-30, -10]],
    ['a later time', [-5], [], null],
    ['the first, which fails once', [-30, -30], [1], [-20, -10]],
    ['the last, which fails', [-10], [1], [-30, -10]],
    ['an older run, which fails once', [-40, -40], [1], [-30, -10]],
    ['a later time, which fails', [-5], [1], [-30, -10, -5, -5]],
    ['a later time, which fails once', [-5, -5], [1], [-30, -10]],
  ])('a rerun of %s leaves the right runs in the fault', async (_, reruns, failing, left) => {
    const job = (): unknown => failing.some((count) => count === cluster.attempts.length) && fail();
    const { cluster } = singleNode({ maxAttempts: 1 }, job, new ScheduleRecord().edit({ loss }));
    for (const [at, seconds] of reruns.entries()) {
      await cluster.runTo(2 * at + 0.5);
      await runAgain(cluster, wallMs(seconds));
    }
    await cluster.runTo(9);
    const { lostRuns } = cluster.status ?? {};
    const ends = lostRuns && rangesOf(lostRuns).flatMap(({ firstMs, lastMs }) => [firstMs, lastMs]);
    expect(cluster.ticks()).toEqual(reruns);
    expect(ends).toEqual(left?.map(wallMs));
    expect(cluster.faults()).toHaveLength(left === null ? 0 : 1);
  });
});

describe('for a schedule at 03:00 local time,', () => {
  async function daily(timeZone: string, record = new ScheduleRecord()) {
    const { cluster } = singleNode({ cron: '0 3 * * *', timeZone }, undefined, record);
    await cluster.runTo(1);
    return cluster;
  }

  test.each([
    ['Europe/Berlin', '2023-11-13T02:00:00.000Z'],
    ['America/New_York', '2023-11-13T08:00:00.000Z'],
  ])('03:00 UTC is rejected in %s, naming the nearest run', async (timeZone, nearest) => {
    const cluster = await daily(timeZone);
    await expect(runAgain(cluster, '2023-11-13T03:00:00Z')).rejects.toMatchObject({
      code: 'BAD_REQUEST',
      message: expect.stringMatching(`${timeZone}.*${nearest}`),
    });
    await cluster.runTo(3);
    expect(cluster.attempts).toEqual([]);
  });

  const ms = Date.parse('2023-11-13T03:00:00Z');
  test.each([
    ['a due time', ms - 3_600_000, {}],
    ['a time that is due in neither zone', ms + 1_000, {}],
    ['a time that was attempted before the zone changed', ms, { run: storedRun(0, { scheduledAtMs: ms }) }],
    [
      'a time that was skipped before',
      ms,
      { loss: { cause: 'skipped', firstMs: 0, lastMs: ms, clearedFromMs: 0 } as const },
    ],
  ])('%s is accepted', async (_, time, state) => {
    const cluster = await daily('Europe/Berlin', new ScheduleRecord().edit(state));
    await runAgain(cluster, time);
    await cluster.runTo(3);
    expect(cluster.attempts.map(({ scheduledAt }) => scheduledAt.getTime())).toEqual([time]);
  });
});

test('runs that fail in a row stay in the fault until each is made up for', async () => {
  const { cluster } = singleNode({ maxAttempts: 1 }, (): unknown => cluster.attempts.length <= 3 && fail());
  await cluster.runTo(31);
  for (const [at, last] of [30, 20, 10].entries()) {
    expect(cluster.status?.lostRuns).toEqual({ firstMs: wallMs(10), lastMs: wallMs(last) });
    await runAgain(cluster, wallMs(last));
    await cluster.runTo(33 + 2 * at);
  }
  expect(cluster.faults()).toEqual([]);
});

test('a run that was made up for does not return to the fault with the next failure', async () => {
  const { cluster } = singleNode({ maxAttempts: 1 }, (): unknown => cluster.attempts.length !== 3 && fail());
  await cluster.runTo(21);
  await runAgain(cluster, wallMs(20));
  await cluster.runTo(31);
  expect(cluster.status?.lostRuns?.ranges).toEqual(
    [10, 30].map(wallMs).map((ms) => ({ firstMs: ms, lastMs: ms })),
  );
});
