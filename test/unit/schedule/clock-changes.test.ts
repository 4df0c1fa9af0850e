import { MemoryRecord } from 'raftbeat/testing';
import { describe, expect, test, vi } from 'vitest';
import { cleanups } from '../../support/cleanups.ts';
import { A, B } from '../../support/constants.ts';
import {
  DAY,
  EVERY_SECOND,
  HOUR,
  iso,
  ScheduleCluster,
  START,
  wallMs,
} from '../../support/schedules/schedule-cluster.ts';
import { fault } from '../../support/schedules/service.ts';
import { ScheduleRecord, singleNode } from '../../support/schedules/stored-state.ts';

/** Returns a one-node cluster with very long timeouts, so that days of virtual time pass quickly. */
const quietCluster = (): ScheduleCluster =>
  new ScheduleCluster([A], { leaderTimeoutMs: 12 * HOUR, heartbeatMs: 3 * HOUR });

describe('a schedule', () => {
  test.each([
    ['30 2 * * *', '2024-03-31', ['01:00']],
    ['30 2 * * *', '2024-10-27', ['00:30']],
    ['30 2,14 * * *', '2024-03-31', ['01:00']],
    ['30 2,14 * * *', '2024-10-27', ['00:30']],
    ['30 * * * *', '2024-03-31', ['00:30', '01:30', '02:30']],
    ['30 * * * *', '2024-10-27', ['00:30', '01:30', '02:30']],
  ])(
    'with the expression %j runs at the right times across the daylight saving change on %s',
    async (cron, day, times) => {
      for (const isLive of [true, false]) {
        const cluster = quietCluster();
        const { host } = cluster.peer(A);
        await cluster.elect();
        host.stepWall(Date.parse(day) - host.wallNow());
        void cluster.add({ cron, timeZone: 'Europe/Berlin', catchUp: 9 });
        await cluster.advance(1);
        if (!isLive) host.stall();
        await cluster.advance(3 * HOUR);
        host.resume();
        await cluster.advance(1);
        expect(cluster.attempts.map(({ scheduledAt }) => scheduledAt)).toEqual(
          times.map((time) => new Date(`${day}T${time}Z`)),
        );
      }
    },
  );

  test("can wait longer than the 24.8-day limit of setTimeout, and ignores the host's time zone", async () => {
    vi.stubEnv('TZ', 'Asia/Tokyo');
    cleanups.push(() => vi.unstubAllEnvs());
    const cluster = quietCluster();
    const setTimer = vi.spyOn(cluster.peer(A).host, 'setTimer');
    void cluster.add({ cron: '0 0 14 12 *' });
    await cluster.runTo(30 * 86_400);
    expect(cluster.attempts.map(({ at }) => START + at)).toEqual([Date.parse('2023-12-14T00:00Z')]);
    expect(Math.max(...setTimer.mock.calls.map(([, ms]) => ms))).toBeLessThan(2 ** 31);
  });

  test('notices within an election timeout that the clock has jumped forward', async () => {
    const cluster = new ScheduleCluster();
    void cluster.add({ cron: '0 3 * * *' });
    await cluster.runTo(2);
    cluster.peer(A).host.stepWall(5 * HOUR);
    await cluster.runTo(3);
    expect(cluster.attempts).toMatchObject([{ scheduledAt: new Date('2023-11-15T03:00Z') }]);
  });

  test('neither repeats a run nor runs early after the clock jumps back', async () => {
    const cluster = new ScheduleCluster();
    void cluster.add();
    await cluster.runTo(11);
    cluster.peer(A).host.stepWall(-5_000);
    await cluster.runTo(26);
    expect(cluster.attempts.map(({ at }) => at)).toEqual([10_000, 25_000]);
    expect(cluster.ticks()).toEqual([10, 20]);
  });

  test('warns if its stored time is far in the future, and warns again after the node restarts', async () => {
    const cluster = new ScheduleCluster();
    const { host } = cluster.peer(A);
    host.stepWall(3_650 * DAY);
    void cluster.add();
    await cluster.runTo(11);
    host.stepWall(-3_650 * DAY);
    await cluster.runTo(21);
    await cluster.restart(0);
    void cluster.add();
    await cluster.runTo(31);
    expect(cluster.attempts).toHaveLength(1);
    expect(cluster.warned('SCHEDULE_CLOCK_SKEW')).toEqual(Array(2).fill(expect.stringContaining('2033-')));
  });

  test.each([
    ['the registry', undefined],
    ['a record', new MemoryRecord()],
  ])('repeats the clock skew warning as long as a time stored in %s is in the future', async (_, record) => {
    const cluster = new ScheduleCluster();
    const { host, node } = cluster.peer(A);
    void cluster.add({ cron: '* * * * *', record });
    await cluster.runTo(2);
    host.stepWall(365 * DAY);
    await cluster.runTo(5);
    host.stepWall(-365 * DAY);
    await cluster.runTo(70);
    expect(cluster.warned('SCHEDULE_CLOCK_SKEW')).toHaveLength(2);
    if (record) record.value = null;
    else await cluster.finish(node.remove('raftbeat/schedules/report'));
    await cluster.runTo(161);
    expect(cluster.ticks().at(-1)).toBe(160);
    expect(cluster.warned('SCHEDULE_CLOCK_SKEW')).toHaveLength(2);
    expect(cluster.errorCodes).toEqual([]);
  });

  test.each([-3, 3])(
    'executes each run once when the next leader has a clock offset of %d s',
    async (skew) => {
      const cluster = new ScheduleCluster([A, B]);
      void cluster.add({ cron: EVERY_SECOND, catchUp: 9 });
      const { leader, followers } = await cluster.elect();
      followers[0].host.stepWall(skew * 1_000);
      await cluster.runTo(4.5);
      await cluster.finish(leader.node.resign());
      await cluster.runTo(9.5 - skew);
      expect(cluster.ticks()).toEqual([1, 2, 3, 4, 5, 6, 7, 8, 9]);
    },
  );
});

test('a schedule is unhealthy while its stored time is more than `failoverMs` in the future', async () => {
  const { cluster } = singleNode({}, undefined, new ScheduleRecord().edit({ cursorMs: wallMs(10) }));
  await cluster.runTo(4.9);
  expect(cluster.faults()).toMatchObject(fault('retrying', iso(10)));
  await cluster.runTo(5);
  expect(cluster.faults()).toEqual([]);
});

test('schedules with different expressions each run on time', async () => {
  const cluster = new ScheduleCluster();
  for (const cron of ['21 * * * * *', '23 * * * * *', '22 * * * * *']) void cluster.add({ name: cron, cron });
  await cluster.runTo(4);
  expect(cluster.attempts.map(({ at }) => at)).toEqual([1_000, 2_000, 3_000]);
});
