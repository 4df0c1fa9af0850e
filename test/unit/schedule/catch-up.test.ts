import { describe, expect, test, vi } from 'vitest';
import { Backlog } from '../../../src/schedule/calendar/backlog.ts';
import { Calendar } from '../../../src/schedule/calendar/calendar.ts';
import { A, B, C } from '../../support/constants.ts';
import {
  DAY,
  delay,
  EVERY_SECOND,
  iso,
  ScheduleCluster,
  wallMs,
} from '../../support/schedules/schedule-cluster.ts';
import { fault } from '../../support/schedules/service.ts';
import { ScheduleRecord, singleNode } from '../../support/schedules/stored-state.ts';
import { World } from '../../support/virtual/time.ts';

describe('catching up on missed runs', () => {
  test.each([
    [undefined, [40, 280, 340], 220],
    ['none', [40, 340], 280],
    [2, [40, 220, 280, 340], 160],
    [9, [40, 100, 160, 220, 280, 340], null],
  ] as const)(
    'after an outage, runs beyond the `catchUp` limit are reported as skipped (catchUp: %s)',
    async (catchUp, ticks, lastSkipped) => {
      const cluster = new ScheduleCluster();
      void cluster.add({ cron: '* * * * *', catchUp });
      await cluster.runTo(41);
      await cluster.restart(290_000);
      void cluster.add({ cron: '* * * * *', catchUp });
      await cluster.runTo(341);
      expect(cluster.ticks()).toEqual(ticks);
      const ranges = cluster.warned('SCHEDULE_SKIPPED').map((message) => message.match(/\S+Z/g));
      expect(ranges).toEqual(lastSkipped === null ? [] : [[iso(100), iso(lastSkipped)]]);
    },
  );

  test('after a year of downtime, the newest runs are found without enumerating the older runs', async () => {
    const cluster = new ScheduleCluster();
    void cluster.add({ cron: EVERY_SECOND, catchUp: 150 });
    await cluster.runTo(1.5);
    cluster.peer(A).host.stepWall(365 * DAY);
    await cluster.runTo(2.5);
    expect(cluster.ticks().slice(1)).toEqual(Array.from({ length: 150 }, (_, at) => 365 * 86_400 - 147 + at));
  });

  test.each(['none', 'latest'] as const)(
    'every run that was due during a failover is executed, even with catchUp: %s',
    async (catchUp) => {
      const cluster = new ScheduleCluster([A, B, C], { leaderTimeoutMs: 3_000 });
      void cluster.add({ cron: EVERY_SECOND, catchUp });
      await cluster.runTo(4.5);
      cluster.leader.host.stall();
      await cluster.runTo(9.5);
      expect(cluster.ticks()).toEqual([1, 2, 3, 4, 5, 6, 7, 8, 9]);
    },
  );

  test('if several runs become due while a slow run is in progress, only the latest one starts afterwards', async () => {
    const cluster = new ScheduleCluster();
    void cluster.add({ cron: EVERY_SECOND }, (_, peer) => delay(peer, 3_100));
    await cluster.runTo(8);
    expect(cluster.ticks()).toEqual([1, 4, 7]);
    expect(cluster.warned('SCHEDULE_SKIPPED')).toHaveLength(2);
  });
});

describe('a schedule on a single node', () => {
  test.each([
    [
      'catches up on every missed run if the node was down for no longer than a failover takes',
      4_500,
      [1, 2, 3, 4],
    ],
    ['applies catchUp to the missed runs if the node was down for longer than a failover takes', 6_500, [6]],
  ])('%s', async (_, ms, ticks) => {
    const { cluster } = singleNode({ cron: EVERY_SECOND });
    await cluster.advance(ms);
    await cluster.start();
    await cluster.advance(100);
    expect(cluster.ticks()).toEqual(ticks);
  });

  test('applies the `catchUp` limit even to runs missed just before the schedule was registered', async () => {
    const { cluster, record } = singleNode({ cron: EVERY_SECOND });
    await cluster.runTo(1.5);
    await cluster.restart(3_000);
    void cluster.add({ cron: EVERY_SECOND, record });
    await cluster.advance(100);
    expect(cluster.ticks()).toEqual([1, 4]);
  });

  test('applies the `catchUp` limit to runs that wait for a late run that no failover delayed', async () => {
    // Runs are due at -20, 4, 5, 9 and 10 s.
    const cron = '0,24,25,29,30 * * * * *';
    const definitions = [{ id: `${cron} UTC`, firstSeenAtMs: wallMs(-100), replacedAtMs: null }];
    const { cluster } = singleNode(
      { cron },
      (_, peer) => delay(peer, cluster.attempts.length === 1 ? 7_500 : 3_000),
      new ScheduleRecord().edit({ definitions, cursorMs: wallMs(-25) }),
    );
    await cluster.runTo(11);
    expect(cluster.ticks()).toEqual([-20, 5, 10]);
  });

  test('keeps skipped runs in the health report until the next regular run succeeds', async () => {
    const { cluster } = singleNode({}, undefined, new ScheduleRecord().edit({ cursorMs: wallMs(-20) }));
    await cluster.runTo(9);
    expect(cluster.warned('SCHEDULE_SKIPPED')).toEqual([expect.stringContaining('raise catchUp')]);
    expect(cluster.faults()).toMatchObject(fault('failed', `skipped the run for ${iso(-10)}`));
    await cluster.runTo(11);
    expect([cluster.ticks(), cluster.faults()]).toEqual([[0, 10], []]);
  });

  test("does not skip a scheduled run that had to wait for a manual run, even with catchUp: 'none'", async () => {
    const { cluster } = singleNode({ catchUp: 'none' }, (_, peer) => delay(peer, 11_000));
    await cluster.runTo(5.5);
    await cluster.finish(cluster.control.runNow());
    await cluster.runTo(17);
    expect(cluster.ticks()).toEqual([5.5, 10]);
  });
});

test('the search for missed runs yields to the event loop after every 100 run times', async () => {
  const afterMail = vi.fn((resume: () => void) => resume());
  const clock = Object.assign(new World().host(), { afterMail });
  const backlog = new Backlog(new Calendar(EVERY_SECOND, 'UTC'), 120, clock);
  expect(await backlog.oldest(wallMs(1), wallMs(130))).toBe(wallMs(11));
  expect(await backlog.oldest(wallMs(12), wallMs(130))).toBe(wallMs(12));
  expect(afterMail).toHaveBeenCalledTimes(1);
});

test('a schedule that is aborted during the search for missed runs does not claim a run', async () => {
  const aborter = new AbortController();
  const record = new ScheduleRecord().edit({ cursorMs: wallMs(-50) });
  const search = Backlog.prototype.oldest;
  vi.spyOn(Backlog.prototype, 'oldest').mockImplementation(function (this: Backlog, ...range) {
    aborter.abort();
    return search.apply(this, range);
  });
  const { cluster } = singleNode({ signal: aborter.signal }, undefined, record);
  await cluster.runTo(5);
  expect([aborter.signal.aborted, record.state.run, record.state.cursorMs]).toEqual([
    true,
    null,
    wallMs(-50),
  ]);
});
