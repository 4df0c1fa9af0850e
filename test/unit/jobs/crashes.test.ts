import type { RaftNode, StopOptions } from 'raftbeat';
import type { RaftGroup, RaftHost } from 'raftbeat/host';
import type { MemoryRecord } from 'raftbeat/testing';
import { describe, expect, test, vi } from 'vitest';
import { L } from '../../support/constants.ts';
import { giveJobs } from '../../support/jobs/clusters.ts';
import { forbidUnhandledRejections } from '../../support/promises.ts';
import { hang } from '../../support/schedules/schedule-cluster.ts';
import {
  EVERY_MINUTE,
  elected,
  type Instance,
  KINDS,
  type Kind,
  type Service,
} from '../../support/schedules/service.ts';
import { RUNS_ALL } from '../../support/sweeps.ts';

forbidUnhandledRejections();

const CRASHED = { crashed: true };
const crash = ({ process }: Instance) => (process as RaftNode).stop(CRASHED);
const heartbeatOf = ({ kind }: Service) => (kind === 'replicas' ? L / 5 : L / 4);

/** Gives the leader a job whose last step takes `stepMs` after the abort. */
async function withJob(kind: Kind, stepMs: number, options = {}) {
  const service = await elected(kind, options);
  const { leader } = service;
  giveJobs(service.followers.map(({ raft }) => raft));
  void leader.raft.whileLeader(async ({ signal }) => {
    await new Promise((resolve) => signal.addEventListener('abort', resolve));
    await (stepMs === Infinity ? hang() : leader.work(stepMs));
  });
  await service.world.advance(L);
  return { service, leader };
}

/** Returns how long `stopping` takes, and how long it takes until another instance leads. */
async function measure(service: Service, stopping: Promise<unknown>) {
  const { world } = service;
  const since = world.now;
  let stopMs = Infinity;
  void stopping.then(() => {
    stopMs = world.now - since;
  });
  await world.until(() => service.leader !== undefined, 10 * L);
  const failoverMs = world.now - since;
  await service.finish(stopping);
  return { stopMs, failoverMs };
}

/** A transfer takes at most a heartbeat, and a lease that was renewed a heartbeat ago lasts longer than this. */
const EXPIRY_MS = 0.7 * L;

describe.each(KINDS)('after a crash, one of three %s', (kind) => {
  test.each([0, 100, 60_000])(
    'hands over once its job has ended, with handoverMs: %i',
    async (handoverMs) => {
      const { service, leader } = await withJob(kind, 150, { handoverMs });
      const { failoverMs } = await measure(service, crash(leader));
      expect(failoverMs).toBeGreaterThanOrEqual(150);
      expect(failoverMs).toBeLessThan(200 + heartbeatOf(service));
      expect(service.codes).toEqual([]);
    },
  );

  test('hands over at once if it has no job', async () => {
    const service = await elected(kind);
    await service.world.advance(L);
    expect((await measure(service, crash(service.leader))).failoverMs).toBeLessThan(
      50 + heartbeatOf(service),
    );
  });

  test.each([0, 100, 60_000])(
    'lets its lease expire if its job hangs, with handoverMs: %i',
    async (handoverMs) => {
      const { service, leader } = await withJob(kind, Infinity, { handoverMs });
      const { stopMs, failoverMs } = await measure(service, crash(leader));
      expect(stopMs).toBeCloseTo(heartbeatOf(service), -1);
      expect(failoverMs - stopMs).toBeGreaterThan(EXPIRY_MS);
      expect(service.codes).toEqual([]);
    },
  );

  test('waits for a job from whose async context it is stopped', async () => {
    const service = await elected(kind);
    await service.world.advance(L);
    const { leader } = service;
    const stopping = new Promise((resolve) => {
      void leader.raft.whileLeader(async () => {
        resolve(crash(leader));
        await leader.work(150);
      });
    });
    const { stopMs, failoverMs } = await measure(service, stopping);
    expect(Math.min(stopMs, failoverMs)).toBeGreaterThanOrEqual(150);
    expect(failoverMs).toBeLessThan(EXPIRY_MS);
    expect(service.codes).toEqual([]);
  });

  test.each([
    [L - 20, false],
    [L + 20, true],
  ])('that was elected %i ms ago waits and hands over: %s', async (ledMs, handsOver) => {
    const service = await elected(kind);
    await measure(service, service.leader.raft.resign());
    const { leader } = service;
    void leader.raft.whileLeader(() => leader.work(ledMs + 50));
    await service.world.advance(ledMs);
    const { stopMs, failoverMs } = await measure(service, crash(leader));
    expect([stopMs >= 50, failoverMs < EXPIRY_MS]).toEqual([handsOver, handsOver]);
  });

  test('that follows stops at once, and leaves the leader alone', async () => {
    const { service, leader } = await withJob(kind, 0);
    const { stopMs } = await measure(service, crash(service.followers[0]));
    await service.world.advance(2 * L);
    expect([stopMs < 20, service.leader]).toEqual([true, leader]);
  });

  test('does not restart the wait after a second error', async () => {
    const { service, leader } = await withJob(kind, Infinity);
    const first = crash(leader);
    await service.world.advance(150);
    const { stopMs } = await measure(service, Promise.all([first, crash(leader)]));
    expect(150 + stopMs).toBeCloseTo(heartbeatOf(service), -1);
  });

  const WAITING = {
    'resign()': ({ raft }: Instance) => raft.resign(),
    'stop()': ({ process }: Instance) => process.stop(),
    ...(kind === 'groups' && { 'leave()': ({ raft }: Instance) => (raft as RaftGroup).leave() }),
    ...(kind === 'nodes' && {
      'removePeer()': ({ raft, ip }: Instance) => (raft as RaftNode).removePeer(ip),
    }),
  };

  describe.each(Object.entries(WAITING))('during %s', (_, begin) => {
    test.each([100, 60_000])(
      'does not hand over beside a job that hangs, with handoverMs: %i',
      async (handoverMs) => {
        const { service, leader } = await withJob(kind, Infinity, { handoverMs });
        const earlier = Promise.allSettled([begin(leader)]);
        await service.world.advance(50);
        const { stopMs, failoverMs } = await measure(service, Promise.all([earlier, crash(leader)]));
        expect(stopMs).toBeCloseTo(heartbeatOf(service), -1);
        expect(failoverMs - stopMs).toBeGreaterThan(EXPIRY_MS);
        expect(service.codes).toEqual([]);
      },
    );

    test('hands over if the job ends in time', async () => {
      const { service, leader } = await withJob(kind, 150);
      const earlier = Promise.allSettled([begin(leader)]);
      await service.world.advance(50);
      const { failoverMs } = await measure(service, Promise.all([earlier, crash(leader)]));
      expect(failoverMs).toBeGreaterThanOrEqual(100);
      expect(failoverMs).toBeLessThan(EXPIRY_MS);
    });
  });

  test('hands over as usual after it has been started again', async () => {
    const service = await elected(kind);
    const { leader } = service;
    await service.finish(crash(leader));
    await service.finish(leader.process.start());
    await service.world.advance(3 * L);
    while (service.leader !== leader) await measure(service, service.leader.raft.resign(leader.ip));
    void leader.raft.whileLeader(() => leader.work(601));
    await service.world.advance(1);
    const { stopMs } = await measure(service, leader.process.stop());
    expect(stopMs).toBeGreaterThanOrEqual(600);
  });

  test.runIf(RUNS_ALL || kind === 'nodes')('counts the interrupted attempt of a scheduled run', async () => {
    const job = ({ signal }: { signal: AbortSignal }, instance: Instance) => instance.work(60_000, signal);
    const service = (await elected(kind)).add(EVERY_MINUTE, job);
    for (const seconds of [44, 52, 60]) {
      await service.runTo(seconds);
      const { leader } = service;
      expect((await measure(service, crash(leader))).failoverMs).toBeLessThan(EXPIRY_MS);
      service.kill(leader);
      void service.launch(leader.ip).add(EVERY_MINUTE, job);
    }
    await service.runTo(75);
    expect(service.ticks).toEqual([40, 40, 40]);
    expect(service.leader.faults).toMatchObject([{ state: 'failed' }]);
  });
});

test.each(
  KINDS.flatMap((kind) =>
    ['SIGTERM', {}, null, { crashed: 'yes' }, { signal: 'SIGTERM' }].map((value) => [kind, value] as const),
  ),
)('on %s, stop(%j) is a plain stop', async (kind, value) => {
  const { service, leader } = await withJob(kind, 600);
  const { stopMs } = await measure(service, (leader.process as RaftNode).stop(value as StopOptions));
  expect(stopMs).toBeGreaterThanOrEqual(600);
});

test('a group can be left after a stop that did not hand it over', async () => {
  const { service, leader } = await withJob('groups', Infinity);
  await service.finish(crash(leader));
  const onLeft = vi.fn();
  void (leader.raft as RaftGroup).leave().then(onLeft);
  await service.world.advance(10 * L);
  expect(onLeft).toHaveBeenCalledOnce();
});

test('a replica whose job hangs leaves the record held', async () => {
  const { service, leader } = await withJob('replicas', Infinity);
  await service.finish(crash(leader));
  expect((service.lease as MemoryRecord).value).toContain('"held"');
});

test('a replica whose schedule cannot store its result lets the lease expire', async () => {
  const service = await elected('replicas');
  await service.add(EVERY_MINUTE, ({ signal }, instance) => instance.work(60_000, signal)).runTo(44);
  service.isRecordDown = true;
  expect((await measure(service, crash(service.leader))).failoverMs).toBeGreaterThan(EXPIRY_MS);
});

test('a host hands over the groups whose jobs have ended, and no others', async () => {
  const { service, leader } = await withJob('groups', Infinity);
  const others = service.instances.map(({ process }) => (process as RaftHost).group('other'));
  const own = (leader.process as RaftHost).group('other');
  await service.world.until(() => others.some((group) => group.isLeader()), 10 * L);
  if (!own.isLeader())
    await service.finish(Promise.resolve(others.find((group) => group.isLeader())?.resign(leader.ip)));
  await service.world.advance(L + 50);
  expect([own.isLeader(), service.leader]).toEqual([true, leader]);
  await service.finish(crash(leader));
  await service.world.advance(50);
  expect([others.some((group) => group.isLeader()), service.leader]).toEqual([true, undefined]);
});
