import type { RaftNode } from 'raftbeat';
import type { SharedRecord } from 'raftbeat/replicas';
import { cancelRun } from 'raftbeat/schedule';
import { describe, expect, test, vi } from 'vitest';
import { L } from '../../support/constants.ts';
import { giveJobs } from '../../support/jobs/clusters.ts';
import { forbidUnhandledRejections } from '../../support/promises.ts';
import { fail, iso } from '../../support/schedules/schedule-cluster.ts';
import {
  EVERY_MINUTE,
  elected,
  HANDOVER_MS,
  type Instance,
  KINDS,
  type Kind,
  type Service,
} from '../../support/schedules/service.ts';
import { ScheduleRecord, singleNode, storedRun } from '../../support/schedules/stored-state.ts';

forbidUnhandledRejections();

/** A claim that nobody starts or gives back blocks this schedule for a minute, and then loses its run. */
const OPTIONS = { ...EVERY_MINUTE, runLeaseMs: 60_000, maxAttempts: 1 };

/** Returns a service at the moment when its leader sends the claim of the run for 40 s. */
async function atDueTime(kind: Kind, claimantSignal?: AbortSignal) {
  const record = new ScheduleRecord();
  const service = await elected(kind, { usesRecord: true, record });
  const claimant = service.leader;
  service.add({ ...OPTIONS, signal: claimantSignal }, undefined, [claimant]);
  await service.add(OPTIONS, undefined, service.followers).runTo(39);
  const swap = vi.spyOn(claimant.record as SharedRecord, 'swap');
  await service.world.until(() => swap.mock.calls.length > 0, 2 * L);
  return { service, record, claimant };
}

/** Returns a service at 170 s. It has lacked its schedule since 10 s, and has missed three runs. */
async function withMissedRuns(kind: Kind) {
  const record = new ScheduleRecord();
  const service = await elected(kind, { usesRecord: true, record });
  const removal = new AbortController();
  await service.add({ ...OPTIONS, signal: removal.signal }).runTo(10);
  removal.abort();
  await service.runTo(170);
  return { service, record };
}

/** Partitions `instance` from its peers and its records. Returns a function that ends the partition. */
function partition(service: Service, instance: Instance): () => void {
  const heal = service.network.isolate(instance.ip);
  instance.isDisconnected = true;
  return () => {
    instance.isDisconnected = false;
    heal();
  };
}

/** Rejects every swap of `record`, but keeps its arguments, so that a test can apply it later. */
function keepSwaps(record: ScheduleRecord) {
  const kept: (() => Promise<boolean>)[] = [];
  const swap = record.swap.bind(record);
  const spy = vi.spyOn(record, 'swap').mockImplementation((expected, next) => {
    kept.push(() => swap(expected, next, { signal: new AbortController().signal }));
    return Promise.reject(Object.assign(new Error('no reply'), { code: 'TIMEOUT' }));
  });
  return { kept, restore: () => spy.mockRestore() };
}

function expectOneStart(service: Service): void {
  expect(service.ticks).toEqual([40]);
  expect(service.starts).toMatchObject([{ attempt: 1 }]);
  expect(service.codes.filter((code) => /INTERRUPTED|SKIPPED|JOB_FAILED/.test(code))).toEqual([]);
}

describe.each(KINDS)('on %s,', (kind) => {
  test('a former leader gives back a claim that arrives after it has read the old state', async () => {
    const { service, record, claimant } = await atDueTime(kind);
    const swaps = keepSwaps(record);
    await service.finish<unknown>(claimant.raft.resign());
    await service.runTo(45);
    swaps.restore();
    expect(await swaps.kept[0]?.()).toBe(true);
    await service.runTo(48);
    expectOneStart(service);
    expect(service.starts[0]?.instance).not.toBe(claimant);
  });

  test('a claim that a silent outage has held is given back after its instance has given up', async () => {
    const { service, record, claimant } = await atDueTime(kind);
    service.holdsRequests = service.isRecordDown = true;
    const heal = partition(service, claimant);
    await service.runTo(65);
    service.deliveryMs = () => 0;
    heal();
    service.isRecordDown = false;
    const results = new Set<string | undefined>();
    await service.world.until(() => results.add(record.state.run?.result).has('succeeded'), 10_000);
    expect(results).toContain('pending');
    expectOneStart(service);
  });

  test('a claim whose reply is lost is given back after an outage that outlasts handoverMs', async () => {
    const { service, record, claimant } = await atDueTime(kind);
    await service.world.advance(1);
    const heal = partition(service, claimant);
    await service.runTo(60);
    expect([record.state.run?.result, service.ticks]).toEqual(['running', []]);
    heal();
    await service.runTo(64);
    expectOneStart(service);
  });

  test.each([0, 1])(
    'a leader starts claim %d of two that are in doubt, if that one is stored',
    async (at) => {
      const { service, record, claimant } = await atDueTime(kind);
      const swaps = keepSwaps(record);
      await service.world.until(() => swaps.kept.length === 2, L);
      swaps.restore();
      expect([await swaps.kept[at]?.(), await swaps.kept[1 - at]?.()]).toEqual([true, false]);
      await service.runTo(42);
      expectOneStart(service);
      expect(service.starts[0]?.instance).toBe(claimant);
    },
  );

  test('a claim is recognized after a write that has left it in place', async () => {
    const { service, record } = await atDueTime(kind);
    const swaps = keepSwaps(record);
    await service.world.advance(2);
    swaps.restore();
    await swaps.kept[0]?.();
    record.edit();
    await service.runTo(42);
    expectOneStart(service);
  });

  test('a claim that is seen, but replaced before the next read, does not call the job', async () => {
    const { service, record, claimant } = await atDueTime(kind);
    const swaps = keepSwaps(record);
    await service.runTo(43.5);
    await swaps.kept[0]?.();
    await service.world.until(() => claimant.status.lastRun?.result === 'running', L);
    swaps.restore();
    record.edit({ run: storedRun(40) });
    await service.runTo(50);
    expect([service.ticks, record.state.run?.result]).toEqual([[], 'succeeded']);
  });

  test('a claim in doubt is not started once a later claim has been stored', async () => {
    const { service, record } = await atDueTime(kind);
    const before = record.value;
    const swaps = keepSwaps(record);
    await service.world.advance(2);
    swaps.restore();
    await service.runTo(42);
    // A stale read or a restore can show any value.
    record.value = before;
    await swaps.kept[0]?.();
    await service.runTo(48);
    expectOneStart(service);
  });

  test.each([
    ['with a claim', 'latest', [160]],
    ['without a claim', 'none', []],
  ] as const)('a former leader reports a skip in doubt %s once', async (_, catchUp, ticks) => {
    const { service, record } = await withMissedRuns(kind);
    const swaps = keepSwaps(record);
    const claimant = service.leader;
    await service.add({ ...OPTIONS, catchUp }).runTo(171);
    await service.finish<unknown>(claimant.raft.resign());
    await service.runTo(175);
    swaps.restore();
    expect([await swaps.kept[0]?.(), service.messages('SCHEDULE_SKIPPED')]).toEqual([true, []]);
    await service.runTo(185);
    expect(service.problems.filter(({ code }) => code === 'SCHEDULE_SKIPPED')).toMatchObject([
      { message: expect.stringContaining(`runs from ${iso(40)}`), instance: { ip: claimant.ip } },
    ]);
    expect(service.ticks).toEqual(ticks);
  });

  test('a skip in doubt that is seen, but replaced before the next read, is still reported', async () => {
    const { service, record } = await withMissedRuns(kind);
    const swaps = keepSwaps(record);
    const { leader } = service;
    await service.add({ ...OPTIONS, catchUp: 'none' }).runTo(173.5);
    await swaps.kept[0]?.();
    await service.world.until(() => leader.status.lostRuns != null, L);
    expect(service.messages('SCHEDULE_SKIPPED')).toEqual([]);
    swaps.restore();
    record.edit();
    await service.runTo(185);
    expect(service.messages('SCHEDULE_SKIPPED')).toEqual([expect.stringContaining(`runs from ${iso(40)}`)]);
  });

  test('a claim that the next leader has given up is not given back', async () => {
    const { service, record, claimant } = await atDueTime(kind);
    await service.world.advance(1);
    const heal = partition(service, claimant);
    await service.runTo(45);
    await service.finish(service.leader.control.pause());
    await service.runTo(120);
    expect(service.messages('JOB_FAILED')).toEqual([
      expect.stringContaining(`gave up on the run for ${iso(40)}`),
    ]);
    heal();
    await service.runTo(130);
    expect([service.ticks, record.state.run?.result]).toEqual([[], 'interrupted']);
  });

  test('a claim that is canceled before its leader sees it never calls the job', async () => {
    const { service, claimant } = await atDueTime(kind);
    await service.world.advance(1);
    const heal = partition(service, claimant);
    await service.runTo(50);
    await service.finish(cancelRun(service.leader.raft, 'report', new Date(iso(40))));
    heal();
    await service.runTo(101);
    expect(service.ticks).toEqual([100]);
  });

  test('a reload of the schedule keeps a claim in doubt', async () => {
    const reload = new AbortController();
    const { service, claimant } = await atDueTime(kind, reload.signal);
    await service.world.advance(1);
    const heal = partition(service, claimant);
    await service.runTo(50);
    reload.abort();
    await service.add(OPTIONS, undefined, [claimant]).runTo(52);
    heal();
    await service.runTo(56);
    expectOneStart(service);
  });

  test('after a reload, a shutdown does not wait for a claim that the instance had given up on', async () => {
    const reload = new AbortController();
    const { service, claimant } = await atDueTime(kind, reload.signal);
    partition(service, claimant);
    await service.runTo(50);
    reload.abort();
    const done = claimant.add(OPTIONS);
    await service.runTo(50.2);
    await service.finish(Promise.all([claimant.process.stop(), done]));
    expect(service.world.now - 50_200).toBeLessThan(HANDOVER_MS / 4);
  });

  describe('if an outage keeps a former leader from giving its claim back,', () => {
    /** The claim is stored, and its reply arrives after the failover. From then on, the record only reads. */
    async function unableToGiveBack() {
      const { service, record, claimant } = await atDueTime(kind);
      claimant.replyMs = () => 3 * L;
      await service.world.advance(1);
      claimant.replyMs = () => 1;
      const swap = vi.spyOn(record, 'swap').mockImplementation(fail);
      await service.finish<unknown>(claimant.raft.resign());
      await service.runTo(60);
      return { service, claimant, swap };
    }

    test('it does so afterwards', async () => {
      const { service, swap } = await unableToGiveBack();
      swap.mockRestore();
      await service.runTo(67);
      expectOneStart(service);
    });

    test('it tries every five seconds, and stop() does not wait for that', async () => {
      const { service, claimant, swap } = await unableToGiveBack();
      swap.mockClear().mockImplementation(() => new Promise(() => {}));
      await service.world.until(() => swap.mock.calls.length > 0, 5_100);
      const from = service.world.now;
      await service.finish(claimant.process.stop());
      expect(swap).toHaveBeenCalledOnce();
      expect(service.world.now - from).toBeLessThan(HANDOVER_MS / 4);
    });
  });

  test.each([
    ['has read the old state', false],
    ['has given up', true],
  ])('stop() does not wait for a claim in doubt once the instance %s', async (_, isUnreadable) => {
    const { service, record, claimant } = await atDueTime(kind);
    keepSwaps(record);
    if (isUnreadable) vi.spyOn(record, 'read').mockImplementation(fail);
    await service.finish<unknown>(claimant.raft.resign());
    await service.runTo(50);
    await service.finish(claimant.process.stop());
    expect(service.world.now - 50_000).toBeLessThan(HANDOVER_MS / 4);
    await service.world.advance(10);
    expect(claimant.clock.timers).toBe(0);
  });
});

test('in the registry, a claim that is committed after a later one has failed starts once', async () => {
  const service = await elected('nodes');
  await service.add({ ...EVERY_MINUTE, maxAttempts: 1 }).runTo(39);
  const node = service.leader.raft as RaftNode;
  const publish = vi.spyOn(node, 'publish').mockImplementation(fail);
  await service.runTo(40.1);
  const [first, second] = publish.mock.calls as Parameters<RaftNode['publish']>[];
  publish.mockRestore();
  expect(second).toBeDefined();
  await service.finish(node.publish(...(first as Parameters<RaftNode['publish']>)));
  await service.runTo(45);
  expectOneStart(service);
});

test('in the registry, a claim that is announced before its write fails is given back after an outage', async () => {
  const service = await elected('nodes');
  giveJobs(service.instances.map(({ raft }) => raft));
  const claimant = service.leader;
  const node = claimant.raft as RaftNode;
  await service.add({ ...EVERY_MINUTE, maxAttempts: 1 }, undefined, [claimant]).runTo(39);
  const read = vi.spyOn(node, 'readDatum').mockImplementation(fail);
  vi.spyOn(node, 'publish').mockImplementationOnce((...args) => node.publish(...args).then(fail));
  await service.runTo(41);
  await service.finish(node.resign());
  await service.runTo(50);
  read.mockRestore();
  await service.runTo(56);
  await service.add({ ...EVERY_MINUTE, maxAttempts: 1 }, undefined, [service.leader]).runTo(57);
  expectOneStart(service);
});

describe('to limit its memory, an instance', () => {
  test.each([
    [49, [10]],
    [50, []],
    [51, [10]],
  ])('keeps only the first and last 50 writes in doubt (write %d of 101)', async (at, ticks) => {
    const { cluster, record } = singleNode({ cron: '30 13 22 * * *', maxAttempts: 1 });
    await cluster.runTo(9);
    const swaps = keepSwaps(record);
    await cluster.until(() => swaps.kept.length === 101, 600_000);
    swaps.restore();
    await swaps.kept[at]?.();
    await cluster.advance(6_000);
    expect(cluster.ticks()).toEqual(ticks);
  });
});
