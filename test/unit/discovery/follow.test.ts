import { MemoryNetwork, RaftNode } from 'raftbeat';
import { Discovery, follow } from 'raftbeat/discovery';
import { beforeEach, expect, test, vi } from 'vitest';
import { fakeTimers } from '../../support/fake-timers.ts';
import { cleanups, rejection } from '../../support/transports/http.ts';

beforeEach(() => fakeTimers());

/** Advances the fake timers until `find` returns a truthy value, and returns that value. */
async function until<T>(find: () => T): Promise<NonNullable<T>> {
  for (let elapsed = 0; elapsed < 30_000; elapsed += 10) {
    const found = find();
    if (found) return found;
    await vi.advanceTimersByTimeAsync(10);
  }
  throw new Error(`not within 30 s: ${find}`);
}

async function stop(node: RaftNode | undefined): Promise<void> {
  let isStopped = false;
  await Promise.all([node?.stop().then(() => (isStopped = true)), until(() => isStopped)]);
}

/**
 * Starts a cluster whose nodes all call `follow`. A test sets `source.peers` to change the result of their
 * lookups.
 */
async function cluster(seeds: readonly string[], removeAfterMs?: number) {
  const network = new MemoryNetwork();
  const nodes = new Map<string, RaftNode>();
  const source = { peers: [...seeds] as (string | { ip: string; address: string; observer: boolean })[] };
  const start = async (ip: string, members: readonly string[]): Promise<RaftNode> => {
    const transport = network.transport();
    const node = new RaftNode({ ip, members, transport, registry: true, preset: 'lan' });
    const discovery = new Discovery({ find: async () => source.peers, refreshMs: 20 });
    nodes.set(ip, node);
    await node.start();
    const followed = follow(node, discovery, removeAfterMs === undefined ? {} : { removeAfterMs });
    cleanups.push(async () => {
      await stop(node);
      await followed;
      discovery.close();
    });
    return node;
  };
  await Promise.all(seeds.map((ip) => start(ip, seeds)));
  const voters = (of: string): string =>
    (nodes.get(of)?.members ?? [])
      .filter(({ observer }) => !observer)
      .map(({ ip }) => ip)
      .sort()
      .join();
  return { nodes, source, start, voters };
}

test('follow() adds discovered peers to the cluster as voters, unless they are marked as observers', async () => {
  const { nodes, source, start, voters } = await cluster(['a', 'b', 'c']);
  await start('d', []);
  await start('e', []);
  source.peers = ['a', 'b', 'c', 'd', { ip: 'e', address: 'e', observer: true }, 'nobody'];
  await until(() => voters('e') === 'a,b,c,d');
  expect(nodes.get('a')?.members.map(({ ip }) => ip)).not.toContain('nobody');
});

test('follow() can promote an observer to a voter even after the observer has lost its store', async () => {
  const { nodes, source, start, voters } = await cluster(['a']);
  await start('b', []);
  source.peers = ['a', { ip: 'b', address: 'b', observer: true }];
  await until(() => nodes.get('b')?.members.length === 2);
  await stop(nodes.get('b'));
  await start('b', []);
  await until(() => nodes.get('b')?.members.length === 2);
  source.peers = ['a', 'b'];
  await until(() => voters('b') === 'a,b');
  expect(voters('a')).toBe('a,b');
});

test('follow() removes a follower that has been missing from lookups for `removeAfterMs`', async () => {
  const { nodes, source, voters } = await cluster(['a', 'b', 'c', 'd'], 300);
  const leader = await until(() => [...nodes.values()].find((node) => node.isLeader()));
  const away = [...nodes.keys()].find((ip) => ip !== leader.ip) as string;
  source.peers = source.peers.filter((ip) => ip !== away && ip !== leader.ip);
  await until(() => !voters(leader.ip).split(',').includes(away));
  expect(voters(leader.ip).split(',')).toContain(leader.ip);
});

test('follow() restarts the countdown of `removeAfterMs` when a missing member returns', async () => {
  const everyone = ['a', 'b', 'c', 'd'];
  const { nodes, source, voters } = await cluster(everyone, 1_000);
  const leader = await until(() => [...nodes.values()].find((node) => node.isLeader()));
  // If an early removal succeeded, follow() could add and remove the member in an endless loop.
  const removePeer = vi.spyOn(leader, 'removePeer').mockRejectedValue(new Error('too early'));
  const away = everyone.find((ip) => ip !== leader.ip);
  const others = everyone.filter((ip) => ip !== away);
  // Each absence is shorter than `removeAfterMs`, but together they are longer.
  for (const peers of [others, everyone, others]) {
    source.peers = peers;
    await vi.advanceTimersByTimeAsync(900);
    expect(removePeer).not.toHaveBeenCalled();
  }
  removePeer.mockRestore();
  await vi.advanceTimersByTimeAsync(200);
  expect(voters(leader.ip)).toBe(others.join());
});

test('follow() removes no members by default', async () => {
  const { nodes, source, start, voters } = await cluster(['a', 'b', 'c']);
  await start('d', []);
  source.peers = ['d'];
  await until(() => voters('d') === 'a,b,c,d');
  expect(nodes.get('a')?.members).toHaveLength(4);
});

test("when the leader's Discovery is closed, follow() rejects with NOT_RUNNING", async () => {
  const node = new RaftNode({ ip: 'a', registry: true });
  const discovery = new Discovery({ find: async () => ['a'], refreshMs: 20 });
  cleanups.push(() => stop(node));
  await node.start();
  const followed = rejection(follow(node, discovery));
  await until(() => node.isLeader());
  discovery.close();
  expect((await followed).code).toBe('NOT_RUNNING');
});

test('follow() rejects a removeAfterMs of 0', async () => {
  const discovery = new Discovery({ find: async () => ['a'] });
  cleanups.push(() => discovery.close());
  const error = await rejection(follow(new RaftNode({ ip: 'a' }), discovery, { removeAfterMs: 0 }));
  expect(error.code).toBe('BAD_OPTION');
});
