// Checks who emits THREAD_POOL_DELAY. `integration/processes/thread-pool.test.ts` fills a real pool.
import { MemoryGroupStore, MemoryNetwork, MemoryStore, RaftNode, type RaftWarning } from 'raftbeat';
import { RaftHost } from 'raftbeat/host';
import { Replica } from 'raftbeat/replicas';
import { MemoryRecord } from 'raftbeat/testing';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { systemClock } from '../../../../src/runtime/clock.ts';
import { cleanups } from '../../../support/cleanups.ts';
import { A, B, C } from '../../../support/constants.ts';
import { fakeTimers } from '../../../support/fake-timers.ts';

beforeEach(() => fakeTimers());
afterEach(() => void vi.restoreAllMocks());

const holdTasks = () => vi.spyOn(crypto.subtle, 'digest').mockReturnValue(new Promise(() => {}));

/** Keeps the monitor's task waiting, and makes the fake timers pass for real ones. */
function fillPool() {
  vi.spyOn(process, 'uptime').mockImplementation(() => performance.now() / 1_000);
  return holdTasks();
}

async function start(raft: RaftNode | RaftHost | Replica): Promise<void> {
  cleanups.push(() => Promise.all([raft.stop(), vi.advanceTimersByTimeAsync(20_000)]));
  await raft.start();
}

function poolWarningsOf(raft: RaftNode | RaftHost | Replica): RaftWarning[] {
  const warnings: RaftWarning[] = [];
  (raft as RaftNode).on(
    'warning',
    (warning) => warning.code === 'THREAD_POOL_DELAY' && warnings.push(warning),
  );
  return warnings;
}

function createNode(options: { ip: string }, durable: boolean, methods = {}) {
  return new RaftNode({ ...options, store: Object.assign(new MemoryStore(), { durable }, methods) });
}

function createHost(options: { ip: string }, durable: boolean, methods = {}) {
  const host = new RaftHost({
    ...options,
    store: Object.assign(new MemoryGroupStore(), { durable }, methods),
  });
  for (const name of ['eu', 'us']) host.group(name);
  return host;
}

describe.each([
  ['RaftNode', createNode],
  ['RaftHost', createHost],
])('%s', (_, create) => {
  test.each([
    [true, 1],
    [false, 0],
  ])(
    'the leader and the followers each keep one task in a full pool (durable store: %s)',
    async (durable, count) => {
      const digest = fillPool();
      const network = new MemoryNetwork();
      const members = [A, B, C];
      const options = members.map((ip) => ({ ip, members, transport: network.transport() }));
      const all = options.map((each) => create(each, durable));
      const warnings = all.map(poolWarningsOf);
      await Promise.all(all.map(start));
      await vi.advanceTimersByTimeAsync(5_000);
      expect(all.map((raft) => raft.metrics().health.ok)).toEqual([true, true, true]);
      expect(warnings.map(({ length }) => length)).toEqual([count, count, count]);
      expect(digest).toHaveBeenCalledTimes(3 * count);
    },
  );

  test('prints THREAD_POOL_DELAY if nothing listens', async () => {
    const stderr = vi.spyOn(console, 'error').mockImplementation(() => {});
    fillPool();
    await start(create({ ip: A }, true));
    await vi.advanceTimersByTimeAsync(5_000);
    expect(stderr.mock.calls).toEqual([[expect.stringMatching(/THREAD_POOL_DELAY: .*UV_THREADPOOL_SIZE/)]]);
  });

  test.each(['advanceTimersByTime', 'advanceTimersByTimeAsync'] as const)(
    'does not blame the pool after vi.%s',
    async (advance) => {
      const digest = holdTasks();
      const raft = create({ ip: A }, true);
      const warnings = poolWarningsOf(raft);
      await start(raft);
      await vi[advance](60_000);
      expect(digest).toHaveBeenCalledOnce();
      expect(warnings).toEqual([]);
    },
  );

  test('does not blame the pool if real time passes during vi.advanceTimersByTime', async () => {
    fillPool();
    const raft = create({ ip: A }, true);
    const warnings = poolWarningsOf(raft);
    await start(raft);
    vi.advanceTimersByTime(60_000);
    await Promise.resolve();
    expect(warnings).toEqual([]);
  });

  test('warns while start() waits for the store, and leaves no timer if the store then fails', async () => {
    fillPool();
    const open = () => new Promise((_, reject) => setTimeout(reject, 6_000, new Error('the disk is gone')));
    const raft = create({ ip: A }, true, { open });
    const warnings = poolWarningsOf(raft);
    const failure = raft.start().catch(({ message }) => message);
    await vi.advanceTimersByTimeAsync(5_000);
    expect(warnings).toHaveLength(1);
    await vi.advanceTimersByTimeAsync(1_000);
    expect(await failure).toBe('the disk is gone');
    expect(vi.getTimerCount()).toBe(0);
  });

  test('leaves no timer if the transport fails to start', async () => {
    const transport = new MemoryNetwork().transport();
    vi.spyOn(transport, 'start').mockRejectedValue(new Error('the port is in use'));
    const options = { ip: A, transport };
    await expect(create(options, true).start()).rejects.toThrow('the port is in use');
    expect(vi.getTimerCount()).toBe(0);
  });

  test('leaves no timer after stop(), although its task is still waiting', async () => {
    const digest = fillPool();
    const raft = create({ ip: A }, true);
    await raft.start();
    await vi.advanceTimersByTimeAsync(3_000);
    await raft.stop();
    expect(digest).toHaveBeenCalledOnce();
    expect(vi.getTimerCount()).toBe(0);
  });
});

test("a node on the caller's own clock does not sample the pool", async () => {
  const digest = fillPool();
  const options = { ip: A, clock: { ...systemClock } };
  await start(createNode(options, true));
  await vi.advanceTimersByTimeAsync(20_000);
  expect(digest).not.toHaveBeenCalled();
});

test('a host leaves no timer if its store opens with something other than a map', async () => {
  const host = createHost({ ip: A }, true, { open: async () => ({}) });
  await expect(host.start()).rejects.toThrow(TypeError);
  expect(vi.getTimerCount()).toBe(0);
});

test('a replica does not sample the pool', async () => {
  const digest = fillPool();
  const raft = new Replica({ record: new MemoryRecord() });
  const warnings = poolWarningsOf(raft);
  await start(raft);
  await vi.advanceTimersByTimeAsync(20_000);
  expect({ isLeader: raft.isLeader(), warnings }).toEqual({ isLeader: true, warnings: [] });
  expect(digest).not.toHaveBeenCalled();
});
