import { MemoryStore, RaftNode } from 'raftbeat';
import { Discovery, follow } from 'raftbeat/discovery';
import { beforeEach, describe, expect, test, vi } from 'vitest';
import { cleanups } from '../../support/cleanups.ts';
import { L, TIMING } from '../../support/constants.ts';
import { slowTest } from '../../support/sweeps.ts';
import { Network, TestTransport } from '../../support/virtual/network.ts';
import { World } from '../../support/virtual/time.ts';

beforeEach(() => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] });
  cleanups.push(() => vi.useRealTimers());
});

/**
 * Starts nodes that all call `follow`. Lookups find the running nodes and those in `alsoFound`. `slowdown`
 * multiplies the intervals, which makes long waits cheaper.
 */
async function cluster(seeds = ['a', 'b', 'c'], wrap = (discovery: Discovery) => discovery, slowdown = 1) {
  const world = new World();
  const network = new Network(world);
  const stepMs = 100 * slowdown;
  const timing = { ...TIMING, leaderTimeoutMs: L * slowdown, heartbeatMs: 2 * stepMs };
  // `follow` and `Discovery` run on the faked global timers, and the nodes on the world's.
  const advance = async (ms: number) => {
    for (let elapsed = 0; elapsed < ms; elapsed += stepMs) {
      await world.advance(stepMs);
      await vi.advanceTimersByTimeAsync(stepMs);
    }
  };
  const running = new Map<string, RaftNode>();
  const stores = new Map<string, MemoryStore>();
  const alsoFound: string[] = [];
  const warnings: string[] = [];
  const find = async () => [...running.keys(), ...alsoFound].map((ip) => ({ ip, address: `${ip}:7001` }));
  const start = async (ip: string) => {
    const clock = world.host();
    const store = stores.get(ip) ?? new MemoryStore();
    const members = seeds.includes(ip) ? seeds : [];
    const transport = new TestTransport(network, clock);
    const node = new RaftNode({ ...timing, ip, members, clock, store, transport, registry: true });
    node.on('warning', ({ code, message }) => {
      if (code === 'DISCOVERY_STALLED' || code === 'SLOW_JOB') warnings.push(message);
    });
    stores.set(ip, store);
    running.set(ip, node);
    await node.start();
    const discovery = new Discovery({ find, refreshMs: 2 * stepMs });
    cleanups.push(() => discovery.close());
    void follow(node, wrap(discovery));
  };
  const stop = async (ip: string) => {
    const node = running.get(ip) as RaftNode;
    running.delete(ip);
    await world.settle(node.stop(), 10 * L);
  };
  const leader = () => [...running.values()].find((node) => node.isLeader()) as RaftNode;
  const followers = () => [...running.keys()].filter((ip) => ip !== leader().ip);
  for (const ip of seeds) await start(ip);
  await advance(5 * timing.leaderTimeoutMs);
  return { advance, start, stop, leader, followers, alsoFound, warnings };
}

describe('a handover does not wait for follow()', () => {
  test.each(['addPeer', 'promote'] as const)('while %s() is pending', async (method) => {
    const { advance, start, leader, warnings } = await cluster();
    const old = leader();
    const change = vi.spyOn(old, method).mockReturnValue(new Promise(() => {}));
    await start('x');
    await start('y');
    await advance(5 * L);
    expect(change).toHaveBeenCalledTimes(1);
    void old.resign();
    await advance(L / 2);
    expect(leader()).not.toBe(old);
    expect(change).toHaveBeenCalledTimes(1);
    expect(warnings).toEqual([]);
  });
});

describe('follow() warns about dead voters', () => {
  slowTest('with a stand-in for Discovery that has no address() method', async () => {
    const wrap = (discovery: Discovery) => Object.assign(discovery, { address: undefined });
    const { advance, start, stop, followers, warnings } = await cluster(['a', 'b', 'c'], wrap as never);
    const [dead = ''] = followers();
    await stop(dead);
    await start('x');
    await advance(20 * L);
    expect(warnings).toEqual([expect.stringContaining(`--remove ${dead}`)]);
  });

  slowTest.each([
    ['before', ['+x', '-a', '+y']],
    ['after', ['-a', '+x']],
  ])('when each new node starts %s an old one stops', async (_, steps) => {
    const { advance, start, stop, leader, warnings } = await cluster();
    for (const [sign, ip = ''] of steps) {
      expect(warnings).toEqual([]);
      await (sign === '+' ? start(ip) : stop(ip));
      await advance(5 * L);
    }
    await advance(10 * L);
    const command = `\`npx raftbeat members ${steps.at(-1)?.[1]}:7001 --remove a\``;
    expect(warnings).toEqual([expect.stringContaining(command)]);
    const removed = leader().removePeer('a');
    await advance(L);
    await expect(removed).resolves.toBeUndefined();
  });

  test('that lookups still find', async () => {
    const { advance, start, stop, alsoFound, warnings } = await cluster();
    await stop('a');
    alsoFound.push('a');
    await start('x');
    await advance(6 * L);
    expect(warnings).toEqual([expect.stringContaining('--remove a')]);
  });

  slowTest('when all new nodes start first, and two old ones have stopped', async () => {
    const { advance, start, stop, warnings } = await cluster();
    for (const ip of 'xyz') await start(ip);
    await advance(6 * L);
    for (const ip of 'ab') {
      expect(warnings).toEqual([]);
      await stop(ip);
      await advance(3 * L);
    }
    expect(warnings).toEqual([expect.stringMatching(/quorum: a, b\..*--remove a` and `.*--remove b`/)]);
  });

  slowTest('after five minutes, and quotes ids for the shell', async () => {
    const { advance, stop, followers, warnings } = await cluster(
      ['[::1]:1', '[::1]:2', '[::1]:3'],
      undefined,
      5,
    );
    const [ip = ''] = followers();
    await stop(ip);
    await advance(299_000);
    expect(warnings).toEqual([]);
    await advance(2_000);
    expect(warnings).toEqual([expect.stringContaining(`--remove '${ip}'`)]);
  });

  slowTest('but not during a rolling restart, even right after the cluster has grown', async () => {
    const { advance, start, stop, leader, warnings } = await cluster();
    await start('x');
    await advance(5 * L);
    for (const ip of 'abcx') {
      await stop(ip);
      await advance(10 * L);
      await start(ip);
      await advance(2 * L);
    }
    expect(leader().members.filter(({ observer }) => !observer)).toHaveLength(4);
    expect(warnings).toEqual([]);
  });
});
