import { describe, expect, test } from 'vitest';
import { A, B } from '../../support/constants.ts';
import { giveJobs } from '../../support/jobs/clusters.ts';
import { forbidUnhandledRejections } from '../../support/promises.ts';
import { kindsOr } from '../../support/schedules/kinds.ts';
import {
  DAY,
  EVERY_SECOND,
  iso,
  ScheduleCluster,
  START,
  wallMs,
} from '../../support/schedules/schedule-cluster.ts';
import { EVERY_MINUTE, elected, FAILOVER_MS, fault } from '../../support/schedules/service.ts';
import { ScheduleRecord, singleNode } from '../../support/schedules/stored-state.ts';
import { slowTest } from '../../support/sweeps.ts';

forbidUnhandledRejections();

describe.each(kindsOr('replicas'))('for schedules on %s,', (kind) => {
  describe('a new schedule', () => {
    slowTest('is reported as overdue if only the followers have registered the schedule', async () => {
      const service = await elected(kind);
      giveJobs(service.instances.map(({ raft }) => raft));
      const { leader, followers } = service;
      service.add({ catchUp: 2 }, undefined, followers);
      await service.runTo(10 + FAILOVER_MS / 1_000);
      expect(service.codes).toEqual([]);
      await service.runTo(35);
      expect(service.codes).toEqual(['SCHEDULE_OVERDUE', 'SCHEDULE_OVERDUE']);
      expect(followers[0].faults).toMatchObject(
        fault('retrying', `${iso(10)}; the leader lacks this schedule`),
      );
      expect(followers[0].status.nextRunAtMs).toBe(START + 10_000);
      await service.stop(leader);
      await service.runTo(39);
      expect(service.ticks).toEqual([20, 30]);
      for (const { faults } of followers)
        expect(faults).toMatchObject(fault('failed', `skipped the run for ${iso(10)}`));
      await service.runTo(42);
      expect(followers.flatMap(({ faults }) => faults)).toEqual([]);
    });

    slowTest(
      'skips its first run with a warning if that run was due before the leader registered the schedule',
      async () => {
        const service = await elected(kind);
        giveJobs(service.instances.map(({ raft }) => raft));
        const { leader, followers } = service;
        service.add(EVERY_MINUTE, undefined, [followers[0]]);
        await service.runTo(41);
        service.add(EVERY_MINUTE, undefined, [leader]);
        await service.runTo(60);
        expect(service.messages('SCHEDULE_SKIPPED')).toEqual([
          expect.stringContaining(`run for ${iso(40)};`),
        ]);
        expect(followers[0].faults).toMatchObject(fault('failed', iso(40)));
        await service.runTo(102);
        expect([service.ticks, followers[0].faults]).toEqual([[100], []]);
      },
    );

    test('emits no warning or error while there is no leader', async () => {
      const service = await elected(kind);
      const { leader, followers } = service.add();
      await service.finish(followers[1].process.stop());
      void followers[1].add({ record: undefined }).catch(() => {});
      await service.runTo(6);
      expect(followers[1].clock.timers).toBe(0);
      service.kill(leader);
      await service.runTo(30);
      expect(service.codes).toEqual([]);
    });
  });

  slowTest.each([
    ['7,9 * * * * *', [expect.stringMatching(`run for ${iso(47)}; .* or this definition of it`)]],
    ['9,13 * * * * *', []],
  ])(
    'if a new cron expression adds a run before the last completed run, the added run is reported as skipped (expression: %s)',
    async (cron, expected) => {
      const service = await elected(kind);
      const { leader, followers } = service;
      void leader.add({ cron: '9 * * * * *' });
      service.add({ cron, catchUp: 10 }, undefined, followers);
      await service.runTo(50.5);
      await service.stop(leader);
      await service.runTo(52.9);
      expect(service.ticks).toEqual([49]);
      expect(service.messages('SCHEDULE_SKIPPED')).toEqual([...expected, ...expected]);
      for (const { faults } of followers) expect(faults).toHaveLength(expected.length);
      await service.runTo(115);
      expect(followers.flatMap(({ faults }) => faults)).toEqual([]);
    },
  );

  slowTest(
    'runs missed during a pause are reported if the cron expression changes during that pause',
    async () => {
      const service = await elected(kind);
      const { leader } = service;
      const cancel = new AbortController();
      void leader.add({ ...EVERY_MINUTE, signal: cancel.signal });
      await service.runTo(20);
      await service.finish(leader.control.pause());
      await service.runTo(50);
      cancel.abort();
      void leader.add({ cron: '0 0 1 1 *' });
      await service.runTo(55);
      expect(service.messages('SCHEDULE_SKIPPED')).toEqual([expect.stringContaining(iso(40))]);
      expect(leader.faults).toEqual([]);
    },
  );

  test('runs missed during an outage are reported even if the cron expression then changes', async () => {
    const service = await elected(kind);
    service.add();
    await service.runTo(11);
    for (const instance of service.instances) service.kill(instance);
    await service.runTo(31);
    for (const ip of ['a:1', 'b:1', 'c:1']) void service.launch(ip).add(EVERY_MINUTE);
    await service.runTo(39);
    expect(service.messages('SCHEDULE_SKIPPED')).toEqual([
      expect.stringContaining(`${iso(20)} through ${iso(30)}`),
    ]);
  });
});

describe('a schedule whose cron expression changes', () => {
  test('does not catch up on runs from before the change', async () => {
    const cluster = new ScheduleCluster();
    void cluster.add({ cron: '0 3 1 1 *', catchUp: 500 });
    await cluster.runTo(12.5);
    await cluster.restart(0);
    void cluster.add({ cron: EVERY_SECOND, catchUp: 500 });
    await cluster.runTo(15);
    expect(cluster.ticks()).toEqual([13, 14, 15]);
  });

  test.each([
    ['catches up on missed runs if the change is reverted right away', 20_000, [10, 20, 30]],
    ['does not catch up if the change is reverted a day later', DAY, [10]],
  ])('%s', async (_, awayMs, ticks) => {
    const cluster = new ScheduleCluster();
    void cluster.add({ catchUp: 500 });
    await cluster.runTo(11);
    await cluster.restart(0);
    void cluster.add({ cron: '0 3 1 1 *' });
    await cluster.runTo(13);
    await cluster.restart(awayMs);
    void cluster.add({ catchUp: 500 });
    await cluster.advance(2_000);
    expect(cluster.ticks()).toEqual(ticks);
  });

  slowTest('never repeats a run while leadership alternates between the old and new versions', async () => {
    const cluster = new ScheduleCluster([A, B]);
    const { leader, followers } = await cluster.elect();
    void cluster.add({ cron: '*/2 * * * * *', catchUp: 99 }, undefined, [leader]);
    void cluster.add({ cron: '*/5 * * * * *', catchUp: 99 }, undefined, followers);
    for (const seconds of [6.5, 10.5, 14.5, 15.5]) {
      await cluster.runTo(seconds);
      await cluster.finish(cluster.leader.node.resign());
    }
    await cluster.runTo(17);
    expect(cluster.ticks()).toEqual([2, 4, 6, 10, 12, 14, 15, 16]);
  });
});

describe('when a node replaces the stored cron expression,', () => {
  const other = { id: '5/10 * * * * * UTC', firstSeenAtMs: wallMs(-100), replacedAtMs: null };

  test.each([
    ['and make the node unhealthy', undefined, 1],
    ['but a paused schedule stays healthy', wallMs(-20), 0],
  ])('runs that were missed under the old expression trigger a warning %s', async (_, pausedAtMs, faults) => {
    const record = new ScheduleRecord().edit({ definitions: [other], cursorMs: wallMs(-15), pausedAtMs });
    const { cluster } = singleNode({}, undefined, record);
    await cluster.runTo(1);
    expect(cluster.warned('SCHEDULE_SKIPPED')).toEqual([
      expect.stringContaining(`run for ${iso(-5)}; the schedule has changed`),
    ]);
    expect(cluster.faults()).toHaveLength(faults);
  });

  test('a missed run is reported even if the new expression has the same time', async () => {
    const definitions = [{ ...other, id: '*/5 * * * * * UTC' }];
    const { cluster } = singleNode(
      {},
      undefined,
      new ScheduleRecord().edit({ definitions, cursorMs: wallMs(-25) }),
    );
    await cluster.runTo(1);
    expect(cluster.ticks()).toEqual([]);
    expect(cluster.warned('SCHEDULE_SKIPPED')).toEqual([
      expect.stringContaining(`runs from ${iso(-20)} through ${iso(0)};`),
    ]);
  });

  test('if the expression changes from A to B and back to A, only the runs missed under B are reported', async () => {
    const { cluster, record } = singleNode({}, undefined, new ScheduleRecord().edit());
    const own = record.state.definitions.map((definition) => ({ ...definition, replacedAtMs: wallMs(12) }));
    record.edit({ definitions: [other, ...own], cursorMs: wallMs(25) });
    await cluster.advance(26_000);
    await cluster.start();
    await cluster.runTo(27);
    expect(cluster.warned('SCHEDULE_SKIPPED')).toEqual([expect.stringContaining(`run for ${iso(20)};`)]);
  });
});

test.each([
  ['5/10 * * * * *', [`runs from ${iso(-15)} through ${iso(-5)}`]],
  ['*/5 * * * * *', [`runs from ${iso(-15)} through ${iso(-5)}`]],
  ['0,10,15 * * * * *', [`run for ${iso(-5)}`]],
  ['*/20 * * * * *', []],
])('a rollback from %s reports the missed runs that it does not make up', async (cron, lost) => {
  const record = new ScheduleRecord().edit({ cursorMs: wallMs(-21) });
  const own = record.state.definitions.map((definition) => ({ ...definition, replacedAtMs: wallMs(-21) }));
  record.edit({
    definitions: [{ id: `${cron} UTC`, firstSeenAtMs: wallMs(-21), replacedAtMs: null }, ...own],
  });
  const { cluster } = singleNode({ catchUp: 9 }, undefined, record);
  await cluster.runTo(1);
  expect(cluster.ticks()).toEqual([-20, -10, 0]);
  expect(cluster.warned('SCHEDULE_SKIPPED')).toEqual(
    lost.map((runs) => expect.stringContaining(`${runs}; the schedule has changed`)),
  );
});

test('changing only the whitespace in a cron expression does not count as a schedule change', async () => {
  const record = new ScheduleRecord().edit({ cursorMs: wallMs(-10) });
  const { cluster } = singleNode({ cron: ' */10  * * * * *\n' }, undefined, record);
  await cluster.runTo(1);
  expect([cluster.ticks(), cluster.status?.cron]).toEqual([[0], '*/10 * * * * *']);
});
