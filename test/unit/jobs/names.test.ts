import { type RaftMetrics, RaftNode } from 'raftbeat';
import { RaftHost } from 'raftbeat/host';
import { Replica } from 'raftbeat/replicas';
import { MemoryRecord } from 'raftbeat/testing';
import { describe, expect, test, vi } from 'vitest';
import { Job } from '../../../src/runtime/jobs/job.ts';
import { L } from '../../support/constants.ts';
import {
  type CreateCluster,
  type JobMember,
  PEER_CLUSTERS,
  untilAborted,
} from '../../support/jobs/clusters.ts';
import { startCluster, startWorkers } from '../../support/jobs/suite.ts';
import { settle } from '../../support/promises.ts';
import { World } from '../../support/virtual/time.ts';

const doNothing = (): void => {};
const poll = (): never => {
  throw new Error('cannot reach https://ann:secret@api/?key=secret now', {
    cause: new Error('ECONNREFUSED'),
  });
};
const REASON = 'cannot reach https://***@api/?*** now: ECONNREFUSED';

const replicas: CreateCluster = (size) => {
  const world = new World();
  const options = { record: new MemoryRecord(), leaderTimeoutMs: L };
  const all = Array.from({ length: size }, () => new Replica({ ...options, clock: world.host() }));
  return { world, members: all.map((replica) => ({ raft: replica, service: replica })) };
};

const jobsOf = ({ service }: JobMember) =>
  (service.metrics() as RaftMetrics).jobs?.map(({ name, state }) => `${name}: ${state}`);

describe.each([...PEER_CLUSTERS, ['Replica', replicas] as const])('%s', (_, create) => {
  test('lists each healthy job once, under the same name on every instance', async () => {
    const { members, leader, others } = await startCluster(create(2));
    expect(jobsOf(leader)).toBeUndefined();
    for (const { raft } of members) {
      void raft.whileLeader(untilAborted, { name: 'orders' });
      void raft.whileLeader(doNothing);
      void raft.whileLeader(doNothing.bind(null), { name: '' });
      void raft.whileLeader(() => {});
    }
    await settle();
    expect(jobsOf(leader)).toEqual([
      'orders: running',
      'doNothing: returned',
      'doNothing #2: returned',
      'unnamed: returned',
    ]);
    expect(jobsOf(others[0])).toEqual([
      'orders: waiting',
      'doNothing: waiting',
      'doNothing #2: waiting',
      'unnamed: waiting',
    ]);
  });

  test.each([
    ['retrying', true],
    ['failed', false],
  ])('describes a %s job by its name and cause, without URL passwords', async (state, retry) => {
    const { world, leader } = await startCluster(create(1));
    const messages: string[] = [];
    leader.raft.on('error', ({ message }) => void messages.push(message));
    void leader.raft.whileLeader(poll, { retry }).catch(doNothing);
    await world.advance(L / 2);
    const message = expect.stringContaining(`the whileLeader job "poll" failed: ${REASON};`);
    expect(leader.service.metrics().health.jobFaults).toMatchObject([{ state, job: 'poll', message }]);
    expect(jobsOf(leader)).toEqual([`poll: ${state}`]);
    if (retry) expect(messages).toEqual([message]);
  });

  test('a former leader still lists its failed job as retrying', async () => {
    const { world, leader } = await startWorkers(create(2));
    leader.raft.on('error', doNothing);
    void leader.raft.whileLeader(poll);
    await world.advance(3 * L);
    expect([leader.raft.isLeader(), jobsOf(leader)]).toEqual([false, ['poll: retrying']]);
  });

  test("a failure is cleared by a job with the same name, but not by another tenant's", async () => {
    const { world, leader } = await startCluster(create(1));
    const register = (name: string, work: () => void): void =>
      void leader.raft.whileLeader(() => work(), { name, retry: false }).catch(doNothing);
    register('tenant-1', poll);
    await world.advance(L / 2);
    register('tenant-2', doNothing);
    expect(jobsOf(leader)).toEqual(['tenant-1: failed', 'tenant-2: waiting']);
    register('tenant-1', doNothing);
    expect(jobsOf(leader)).toEqual(['tenant-2: waiting', 'tenant-1: waiting']);
  });

  test('a named failure is cleared by other code under that name, or by the same code without one', async () => {
    const { world, leader } = await startCluster(create(1));
    for (const name of [undefined, 'a', 'b'])
      void leader.raft.whileLeader(name ? poll : () => poll(), { name, retry: false }).catch(doNothing);
    await world.advance(L / 2);
    void leader.raft.whileLeader(doNothing, { name: 'b' });
    void leader.raft.whileLeader(poll, { retry: false }).catch(doNothing);
    expect(leader.service.metrics().health.jobFaults).toMatchObject([
      { message: expect.stringContaining('the whileLeader job failed') },
    ]);
  });

  test('a cancelled job frees its name at once', async () => {
    const { leader } = await startCluster(create(1));
    const cancel = new AbortController();
    void leader.raft.whileLeader(doNothing, { signal: cancel.signal });
    cancel.abort();
    void leader.raft.whileLeader(doNothing);
    expect(jobsOf(leader)).toEqual(['doNothing: waiting']);
  });
});

test.each([
  [{ name: 7 as never }, doNothing, '7'],
  [{ name: 'x'.repeat(1_000) }, doNothing, expect.stringMatching(/^x{50,256}$/)],
  [{}, doNothing.bind(null).bind(null), 'doNothing'],
  [{}, Object.defineProperty(() => {}, 'name', { value: 'inbound mail' }), 'inbound mail'],
])('a job gets a readable name (case %#)', (options, work, name) => {
  const host = new RaftHost({ ip: 'a', clock: new World().host() });
  void host.group('g').whileLeader(work, options);
  expect(host.metrics().jobs).toMatchObject([{ name }]);
});

test('a host lists the first 100 jobs, with their groups', () => {
  const host = new RaftHost({ ip: 'a', clock: new World().host() });
  for (let at = 0; at < 120; at++) void host.group(`g${Math.floor(at / 3)}`).whileLeader(doNothing);
  expect(host.metrics().jobs?.slice(99)).toEqual([{ name: 'doNothing', group: 'g33', state: 'waiting' }]);
});

test('the log has no URL password, neither in the stack nor for a job that throws after its abort', async () => {
  const world = new World();
  const logger = { info: vi.fn(), warn: vi.fn(), error: vi.fn() };
  const raft = new RaftNode({ ip: 'a', clock: world.host(), logger });
  void raft.start();
  void raft.whileLeader((context) => untilAborted(context).then(poll));
  await world.advance(3 * L);
  void raft.stop();
  await world.advance(L);
  expect(logger.error.mock.calls).toMatchObject([
    [{ stack: expect.stringContaining('https://***@api/?***') }, expect.stringContaining(REASON)],
  ]);
});

test('a job takes the lowest number that no open or failed job has', async () => {
  const { world, leader } = await startCluster(replicas(1));
  const register = (work: () => void = doNothing): AbortController => {
    const cancel = new AbortController();
    void leader.raft.whileLeader(work, { signal: cancel.signal, retry: false }).catch(doNothing);
    return cancel;
  };
  const namesake = (): (() => void) => Object.defineProperty(() => {}, 'name', { value: 'poll' });
  const [failed, second] = [register(poll), register(namesake()), register(namesake())];
  await world.advance(L / 2);
  second?.abort();
  register(namesake());
  register(namesake());
  const names = () => jobsOf(leader)?.map((job) => job.split(':')[0]);
  expect(names()).toEqual(['poll', 'poll #3', 'poll #2', 'poll #4']);
  failed?.abort();
  register(namesake());
  expect(names()).toEqual(['poll #3', 'poll #2', 'poll #4', 'poll']);
});

test('registering a job takes no more steps beside 1,000 others than beside 10', () => {
  const stepsBeside = (count: number): number => {
    const raft = new RaftNode({ ip: 'a' });
    for (let at = 0; at < count; at++) void raft.whileLeader(doNothing);
    const spies = [vi.spyOn(Job.prototype, 'isClosed', 'get'), vi.spyOn(Set.prototype, 'has')];
    void raft.whileLeader(doNothing);
    const steps = spies.reduce((sum, spy) => sum + spy.mock.calls.length, 0);
    for (const spy of spies) spy.mockRestore();
    return steps;
  };
  expect(stepsBeside(1_000)).toBe(stepsBeside(10));
});
