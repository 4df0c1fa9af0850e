// Checks "Async listeners" in events.md.
import { type EventEmitter, on, once } from 'node:events';
import type { PeerSnapshot, RaftNode } from 'raftbeat';
import { expect, test, vi } from 'vitest';
import { L } from '../support/constants.ts';
import { seeds } from '../support/sweeps.ts';
import { electedCluster, type NodeCluster } from '../support/virtual/node-cluster.ts';
import { fragmentOf } from './documents.ts';

type Follow = (raft: RaftNode, connectTo: (leader: PeerSnapshot | null) => Promise<void>) => Promise<unknown>;

const code = fragmentOf('src/docs/events.md', 'connectTo');
const chained: Follow = new Function(`return async (raft, connectTo) => { ${code} }`)();
const unchained: Follow = async (raft, connectTo) =>
  raft.on('makeLeader', ({ leader }) => connectTo(leader)).on('leaderLost', () => connectTo(null));

async function handOver(cluster: NodeCluster): Promise<string> {
  const successor = await cluster.settle(cluster.node(cluster.leaders[0]!).resign());
  await cluster.advance(3 * L);
  return successor;
}

/** Returns how many of 10 handovers leave a service without a connection to the new leader. */
async function countStale(follow: Follow, seed: number): Promise<number> {
  const {
    cluster,
    leader: { node, host },
  } = await electedCluster();
  let draw = seed;
  let connected: string | undefined;
  void follow(node, async (leader) => {
    draw = (draw * 16_807) % 2_147_483_647;
    await new Promise<void>((done) => host.setTimer(done, draw % L));
    connected = leader?.ip;
  });
  await cluster.advance(L);
  let stale = 0;
  for (let count = 0; count < 10; count++) if ((await handOver(cluster)) !== connected) stale++;
  return stale;
}

test.for(seeds(10))('only the chain keeps up with every handover, with seed %i', async (seed) => {
  expect(await countStale(chained, seed)).toBe(0);
  expect(await countStale(unchained, seed)).toBeGreaterThan(0);
});

test('the chain reports a failed call, and continues', async () => {
  const { cluster, leader } = await electedCluster();
  const connectTo = vi.fn(async () => {});
  await chained(leader.node, connectTo);
  const cause = new Error('connection refused');
  connectTo.mockRejectedValueOnce(cause);
  const ip = await handOver(cluster);
  expect(leader.errors).toMatchObject([{ code: 'LISTENER_FAILED', cause }]);
  expect(connectTo).toHaveBeenLastCalledWith(expect.objectContaining({ ip }));
});

test('on and once from node:events throw when a retried job fails', async () => {
  const { cluster, leader } = await electedCluster();
  const emitter = leader.node as unknown as EventEmitter;
  const waits = Promise.allSettled([once(emitter, 'makeLeader'), on(emitter, 'makeLeader').next()]);
  void leader.node.whileLeader(vi.fn().mockRejectedValueOnce(new Error('busy')));
  expect(await cluster.settle(waits)).toMatchObject(Array(2).fill({ reason: { code: 'JOB_FAILED' } }));
});
