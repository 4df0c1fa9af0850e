import { describe, expect, test } from 'vitest';
import { A, B, C } from '../../support/constants.js';
import { DAY, delay, EVERY_SECOND, iso, ScheduleCluster } from '../../support/schedules/schedule-cluster.js';

describe('a schedule that misses runs', () => {
  test.each([
    [undefined, [40, 280, 340], 220],
    ['none', [40, 340], 280],
    [2, [40, 220, 280, 340], 160],
    [9, [40, 100, 160, 220, 280, 340], null],
  ] as const)(
    'makes up the runs that catchUp: %s allows after an outage, and reports the rest',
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

  test('finds the newest ticks after a year without enumerating the others', async () => {
    const cluster = new ScheduleCluster();
    void cluster.add({ cron: EVERY_SECOND, catchUp: 150 });
    await cluster.runTo(1.5);
    cluster.peer(A).host.stepWall(365 * DAY);
    await cluster.runTo(2.5);
    expect(cluster.ticks().slice(1)).toEqual(Array.from({ length: 150 }, (_, at) => 365 * 86_400 - 147 + at));
  });

  test.each(['none', 'latest'] as const)(
    'makes up every run that was due during a failover, even with catchUp: %s',
    async (catchUp) => {
      const cluster = new ScheduleCluster([A, B, C], { leaderTimeoutMs: 3_000 });
      void cluster.add({ cron: EVERY_SECOND, catchUp });
      await cluster.runTo(4.5);
      cluster.leader.host.stall();
      await cluster.runTo(9.5);
      expect(cluster.ticks()).toEqual([1, 2, 3, 4, 5, 6, 7, 8, 9]);
    },
  );

  test('during a long run applies catchUp to them instead of overlapping', async () => {
    const cluster = new ScheduleCluster();
    void cluster.add({ cron: EVERY_SECOND }, (_, peer) => delay(peer, 3_100));
    await cluster.runTo(8);
    expect(cluster.ticks()).toEqual([1, 4, 7]);
    expect(cluster.warned('SCHEDULE_SKIPPED')).toHaveLength(2);
  });
});
