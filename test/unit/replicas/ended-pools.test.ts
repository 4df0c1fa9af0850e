// The lease is in memory. The script's schedules are on a fake `pg` pool that has ended.
import { inPostgres, type SharedRecord } from 'raftbeat/replicas';
import { schedule } from 'raftbeat/schedule';
import { MemoryRecord } from 'raftbeat/testing';
import { describe, expect, test } from 'vitest';
import { untilAborted } from '../../support/jobs/clusters.ts';
import { forbidUnhandledRejections } from '../../support/promises.ts';
import { ReplicaCluster, type SimProcess, TIMEOUT } from '../../support/virtual/replica-cluster.ts';
import { FakePool } from './fake-pg.ts';

forbidUnhandledRejections();

const onPool = (state: object): SharedRecord =>
  inPostgres(Object.assign(new FakePool(), { ending: true }, state), 'schedules', { schema: 'public' });
const onEndedPool = (): SharedRecord => onPool({ ended: true });

function add({ replica }: SimProcess, record: SharedRecord, name = 'report'): AbortController {
  const controller = new AbortController();
  replica.on('error', () => {});
  void schedule(replica, { name, cron: '0 3 * * *', record, signal: controller.signal }, () => {});
  return controller;
}

const warningsOf = ({ warnings }: SimProcess): string[] =>
  warnings.filter(({ message }) => message.includes('pool has ended')).map(({ code }) => code);

async function pair() {
  const world = new ReplicaCluster();
  const [script, worker] = await world.pair();
  return { world, script, worker };
}

describe('a replica whose schedules are all on ended pools', () => {
  test('warns once, and yields to a standby for good', async () => {
    const { world, script, worker } = await pair();
    add(script, onEndedPool());
    add(script, onEndedPool(), 'cleanup');
    add(worker, new MemoryRecord());
    await world.run(TIMEOUT);
    expect(world.leader).toBe(worker);
    await world.run(5 * TIMEOUT);
    expect(world.tokens).toHaveLength(2);
    expect(warningsOf(script)).toEqual(['JOB_NOT_RUNNING']);
  });

  test('keeps leading until a replica asks that can do the work', async () => {
    const { world, script, worker } = await pair();
    add(script, onEndedPool());
    add(worker, onEndedPool());
    add(world.start({ priority: 0 }), new MemoryRecord());
    world.start();
    await world.run(5 * TIMEOUT);
    expect(world.leader).toBe(script);
    expect(world.tokens).toHaveLength(1);
    expect(JSON.parse(world.record.value!)).toMatchObject({ hasJobs: false });
    expect(JSON.parse(world.record.value!)).not.toHaveProperty('turn');
    const healthy = world.start();
    add(healthy, new MemoryRecord());
    await world.run(TIMEOUT);
    expect(world.leader).toBe(healthy);
    expect(world.tokens).toHaveLength(2);
  });

  test('keeps leading while it has a whileLeader job, even one that has returned', async () => {
    const { world, script, worker } = await pair();
    const controller = new AbortController();
    void script.replica.whileLeader(() => {}, { signal: controller.signal });
    add(script, onEndedPool());
    add(worker, new MemoryRecord());
    await world.run(3 * TIMEOUT);
    expect(world.tokens).toHaveLength(1);
    expect(warningsOf(script)).toHaveLength(1);
    controller.abort();
    await world.run(TIMEOUT);
    expect(world.leader).toBe(worker);
  });

  test.each([0, 1])(
    'lets a standby with a failed job go first, even if it has one itself (%i)',
    async (at) => {
      const { world } = await pair();
      const [script, other] = [world.processes[at]!, world.processes[1 - at]!];
      const fail = (): Promise<never> => Promise.reject(new Error('refused'));
      for (const { replica } of [script, other])
        replica
          .on('error', () => {})
          .whileLeader(fail, { retry: false })
          .catch(() => {});
      await world.run(TIMEOUT / 2);
      const third = world.start();
      add(third, new MemoryRecord());
      add(script, onEndedPool());
      await world.run(5 * TIMEOUT);
      expect(world.leader).toBe(third);
      void third.replica.stop();
      await world.run(TIMEOUT / 2);
      expect(world.leader).toBe(other);
    },
  );

  test('warns even if there is no leader', async () => {
    const world = new ReplicaCluster();
    const script = world.start({ priority: 0 });
    await world.run(2 * TIMEOUT);
    add(script, onEndedPool());
    await world.run(TIMEOUT);
    expect(warningsOf(script)).toHaveLength(1);
  });

  test('keeps leading once it has registered them again on a working record', async () => {
    const world = new ReplicaCluster();
    const script = world.start();
    const controller = add(script, onEndedPool());
    await world.run(3 * TIMEOUT);
    controller.abort();
    add(script, new MemoryRecord());
    add(world.start(), new MemoryRecord());
    await world.run(3 * TIMEOUT);
    expect(world.tokens).toHaveLength(1);
  });

  test('does not warn if the pool ends during stop()', async () => {
    const { world, script } = await pair();
    const pool = Object.assign(new FakePool(), { ending: true, ended: false });
    add(script, inPostgres(pool, 'schedules', { schema: 'public' }));
    void script.replica.whileLeader((context) => untilAborted(context).then(() => world.sleep(TIMEOUT)));
    await world.run(TIMEOUT / 2);
    void script.replica.stop();
    pool.ended = true;
    await world.run(2 * TIMEOUT);
    expect(warningsOf(script)).toEqual([]);
  });
});

const withEveryMethod = (): SharedRecord => {
  const record = new MemoryRecord();
  const get = (_: object, key: 'read' | 'swap' | 'maxBytes') =>
    key === 'maxBytes' ? undefined : (record[key]?.bind(record) ?? (() => true));
  return new Proxy({}, { get }) as SharedRecord;
};

const onThrowingPool = (): SharedRecord => {
  const get = (): never => {
    throw new Error('the pool is gone');
  };
  const pool = Object.defineProperty(Object.assign(new FakePool(), { ending: true }), 'ended', { get });
  return inPostgres(pool, 'schedules', { schema: 'public' });
};

test.each<[string, () => SharedRecord[]]>([
  ['a pool that is still waiting for a query', () => [onPool({ ended: false })]],
  ['an ended pool and a working record', () => [onEndedPool(), new MemoryRecord()]],
  ['a record that treats every key as a method', () => [withEveryMethod()]],
  ['a pool that throws when it is inspected', () => [onThrowingPool()]],
])('a replica with %s neither warns nor yields', async (_, records) => {
  const { world, script, worker } = await pair();
  for (const [at, record] of records().entries()) add(script, record, `report-${at}`);
  add(worker, new MemoryRecord());
  await world.run(3 * TIMEOUT);
  expect(world.leader).toBe(script);
  expect(world.tokens).toHaveLength(1);
  expect(warningsOf(script)).toEqual([]);
});

test('a replica that can work does not resign for a request that came too late', async () => {
  const { world, script } = await pair();
  add(script, new MemoryRecord());
  world.record.value = JSON.stringify({ ...JSON.parse(world.record.value!), turn: 'requested' });
  await world.run(2 * TIMEOUT);
  expect(world.leader).toBe(script);
  expect(world.tokens).toHaveLength(1);
});
