import { describe, expect, test, vi } from 'vitest';
import type { Run } from '../../../src/schedule/state/state.ts';
import { forbidUnhandledRejections } from '../../support/promises.ts';
import { kindsOr } from '../../support/schedules/kinds.ts';
import { delay, fail, hang, iso, START, wallMs } from '../../support/schedules/schedule-cluster.ts';
import { EVERY_MINUTE, elected, fault, Service } from '../../support/schedules/service.ts';
import { ScheduleRecord, singleNode, storedRun } from '../../support/schedules/stored-state.ts';
import { sweep } from '../../support/sweeps.ts';

forbidUnhandledRejections();

describe.each(kindsOr('nodes'))('for schedules on %s,', (kind) => {
  describe('a run that fails', () => {
    test('stays in the health report of every node until a later run succeeds', async () => {
      const service = await elected(kind);
      service.add(
        { ...EVERY_MINUTE, maxAttempts: 3 },
        ({ scheduledAt }) => scheduledAt.getTime() === START + 40_000 && fail(),
      );
      await service.runTo(42);
      expect(service.leader.faults).toMatchObject(fault('retrying', `will retry the run for ${iso(40)}`));
      await service.runTo(50);
      await service.stop(service.leader);
      await service.runTo(99);
      for (const { faults } of service.instances)
        expect(faults).toMatchObject(fault('failed', `gave up on the run for ${iso(40)}`));
      expect(service.codes).toEqual(Array(3).fill('JOB_FAILED'));
      await service.runTo(102);
      expect(service.instances.flatMap(({ faults }) => faults)).toEqual([]);
    });
  });
});

describe.each(sweep(['groups', 'replicas'] as const))('for schedules on %s with a record,', (kind) => {
  test('a schedule that is registered during a database outage catches up on missed runs after the outage', async () => {
    const service = new Service(kind);
    service.isRecordDown = true;
    await service.add({ catchUp: 9 }).runTo(35);
    expect(service.leader.faults).toMatchObject(fault('retrying', 'ECONNREFUSED'));
    service.isRecordDown = false;
    await service.runTo(42);
    expect([service.ticks, service.instances.flatMap(({ faults }) => faults)]).toEqual([
      [10, 20, 30, 40],
      [],
    ]);
  });

  test('no run is repeated after the record is restored from a backup', async () => {
    const service = new Service(kind).add({ catchUp: 9 });
    await service.runTo(10.003);
    const backup = service.record.value;
    await service.runTo(31);
    service.record.value = backup;
    await service.runTo(41);
    expect([service.ticks, service.codes]).toEqual([[10, 20, 30, 40], []]);
  });

  test.each([0, 3_000])(
    'a conflict is reported if two services share the record by mistake (run duration: %i ms)',
    async (ms) => {
      const billing = new Service(kind);
      const shipping = new Service(kind, { seed: 2, world: billing.world, record: billing.record });
      for (const service of [billing, shipping]) service.add({}, (_, instance) => instance.work(ms));
      await billing.runTo(39);
      const reporter = [billing, shipping].find(({ codes }) => codes.includes('SCHEDULE_CONFLICT'));
      expect(reporter?.messages('SCHEDULE_CONFLICT').at(-1)).toContain('give each service its own record');
      expect([billing, shipping].flatMap(({ leader }) => leader.faults)).not.toEqual([]);
    },
  );
});

describe('a run that has used up its attempts', () => {
  test('stays in the health report across a restart, until a later run succeeds', async () => {
    const { cluster, record } = singleNode({ maxAttempts: 2 }, fail);
    await cluster.runTo(10.5);
    expect(cluster.faults()).toMatchObject([{ state: 'retrying' }]);
    await cluster.runTo(12);
    await cluster.restart(0);
    void cluster.add({ record });
    await cluster.runTo(19);
    expect(cluster.faults()).toMatchObject(
      fault('failed', `gave up on the run for ${iso(10)}; use runNow()`),
    );
    await cluster.runTo(21);
    expect(cluster.faults()).toEqual([]);
  });

  test('appears in the health report even if the stored result is only "interrupted"', async () => {
    const { cluster, record } = singleNode({ maxAttempts: 1 }, (_, peer) => {
      if (cluster.attempts.length !== 2) return;
      // Simulate a later leader that records the attempt as interrupted, but does not store the run as lost.
      // The `interrupted` result takes precedence over the attempt's own failure.
      record.edit({ run: storedRun(20, { result: 'interrupted' }) });
      return delay(peer, 100).then(fail);
    });
    await cluster.runTo(29);
    expect(cluster.faults()).toMatchObject(fault('failed', `gave up on the run for ${iso(20)}`));
    await cluster.runTo(31);
    expect(cluster.faults()).toEqual([]);
  });

  test('is listed in the health report with the advice to call runNow()', async () => {
    const { cluster } = singleNode({ maxAttempts: 1 }, fail);
    await cluster.runTo(11);
    expect(cluster.faults()).toMatchObject(fault('failed', 'use runNow()'));
  });
});

describe('when another process writes to the same record, the leader', () => {
  const takeRun = (change: Partial<Run> = {}) => ({ cursorMs: wallMs(10), run: storedRun(10, change) });

  test.each(['succeeded', 'failed', 'timedOut'] as const)(
    "warns only once that the other process ran the job (the run's result: %s)",
    async (result) => {
      const { cluster, record } = singleNode();
      await cluster.runTo(9.5);
      record.edit(takeRun({ result }));
      await cluster.runTo(11.5);
      record.edit();
      await cluster.runTo(19);
      expect(cluster.warned('SCHEDULE_CONFLICT')).toEqual([expect.stringContaining(iso(10))]);
      expect(cluster.faults()).toMatchObject(fault('failed', 'give each service its own record'));
      await cluster.runTo(21);
      expect([cluster.ticks(), cluster.faults()]).toEqual([[20], []]);
    },
  );

  test.each([
    ['a run that was interrupted', takeRun({ result: 'interrupted' })],
    ['a run that started before the election', takeRun({ startedAtMs: wallMs(-1) })],
    ['a late result for a run that was already claimed', { run: storedRun(0, { startedAtMs: wallMs(1) }) }],
  ])('does not report a conflict if that process records %s', async (_, change) => {
    const { cluster, record } = singleNode({}, undefined, new ScheduleRecord().edit());
    await cluster.runTo(8.5);
    record.edit(change);
    await cluster.runTo(9.5);
    expect(cluster.warned('SCHEDULE_CONFLICT')).toEqual([]);
  });

  test('reports no conflict for a run that the leader itself started', async () => {
    const { cluster, record } = singleNode();
    await cluster.runTo(10.5);
    record.edit();
    await cluster.runTo(12);
    expect([cluster.ticks(), cluster.warned('SCHEDULE_CONFLICT')]).toEqual([[10], []]);
  });
});

test('the metrics show a lost run for five minutes, even if the next run succeeds', async () => {
  const { cluster } = singleNode({}, ({ scheduledAt }) => scheduledAt.getTime() === wallMs(10) && fail());
  await cluster.runTo(300);
  expect([cluster.status?.lostRuns, cluster.status?.hasRecentLoss]).toEqual([undefined, true]);
  await cluster.runTo(320);
  expect(cluster.status).not.toHaveProperty('hasRecentLoss');
});

describe('the metrics', () => {
  test.each([
    ['forget a skipped run that is made up for', { cursorMs: wallMs(-20) }, -10, undefined],
    ['still show a skipped run after a rerun of another time', { cursorMs: wallMs(-20) }, -30, true],
    ['still show two skipped runs if only one is made up for', { cursorMs: wallMs(-30) }, -20, true],
  ])('%s', async (_, state, seconds, hasRecentLoss) => {
    const { cluster } = singleNode({}, undefined, new ScheduleRecord().edit(state));
    await cluster.runTo(1);
    expect(cluster.status?.hasRecentLoss).toBe(true);
    await cluster.finish(cluster.control.runNow({ scheduledAt: new Date(wallMs(seconds)) }));
    await cluster.runTo(2);
    expect([cluster.ticks(), cluster.status?.hasRecentLoss]).toEqual([[0, seconds], hasRecentLoss]);
  });

  test('do not count a run that a pause has skipped as lost', async () => {
    const record = new ScheduleRecord().edit({ cursorMs: wallMs(-20), resumedAtMs: wallMs(0) });
    const { cluster } = singleNode({}, undefined, record);
    await cluster.runTo(1);
    expect(cluster.warned('SCHEDULE_SKIPPED')).toEqual([expect.stringContaining('was paused')]);
    expect(cluster.status).not.toHaveProperty('hasRecentLoss');
  });
});

test('a run that a former leader claimed but never started is not a fault', async () => {
  const run = storedRun(0, { result: 'pending', attempt: 0, finishedAtMs: null, retryAtMs: wallMs(0) });
  const { cluster, record } = singleNode({}, undefined, new ScheduleRecord().edit({ run }));
  vi.spyOn(record, 'swap').mockImplementation(hang);
  await cluster.runTo(0.5);
  expect([cluster.status?.lastRun?.result, cluster.faults()]).toEqual(['pending', []]);
});
