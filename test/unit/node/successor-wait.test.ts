import type { RaftError } from 'raftbeat';
import { expect, test } from 'vitest';
import { SimRandom } from '../../../src/testing/sim/random.ts';
import { A, B, C, H, L, TIMING } from '../../support/constants.ts';
import { forbidUnhandledRejections } from '../../support/promises.ts';
import { seeds, sweepOr } from '../../support/sweeps.ts';
import { LOSE } from '../../support/virtual/network.ts';
import {
  NodeCluster,
  type NodeClusterOptions,
  registryCluster,
  smallNumbers,
} from '../../support/virtual/node-cluster.ts';

forbidUnhandledRejections();

const D = 'd:1';

/** Elects A, which prefers B. B has just missed a write, and receives nothing until `heal` is called. */
async function withLaggingSuccessor(options: NodeClusterOptions = {}) {
  const members = [A, B, C, D, 'witness'].map((ip, at) => ({ ip, priority: 4 - at }));
  const cluster = new NodeCluster(members, {
    registry: true,
    random: smallNumbers(),
    heartbeatMs: 3 * H,
    ...options,
  });
  await cluster.elect();
  await cluster.advance(2 * L);
  const leader = cluster.node(A);
  await cluster.settle(leader.publish('key', 0));
  await cluster.advance(H / 2);
  const heal = cluster.network.treat((_from, to) => (to === B ? LOSE : null));
  await cluster.settle(leader.publish('key', 1));
  const since = cluster.now;
  const transfers = () => cluster.sent(A, 'transfer').map(({ to, at }) => ({ to, afterMs: at - since }));
  return { cluster, leader, heal, transfers };
}

test.each(['stop', 'resign', 'removePeer'] as const)(
  '%s() waits for at most requestTimeoutMs, and then picks another voter',
  async (call) => {
    const { cluster, leader, transfers } = await withLaggingSuccessor();
    void (call === 'removePeer' ? leader.removePeer(A) : leader[call]());
    await cluster.advance(2 * H);
    expect(transfers()).toEqual([{ to: C, afterMs: expect.closeTo(TIMING.requestTimeoutMs, -1) }]);
    expect(cluster.leaders).toEqual([C]);
  },
);

test('a handover does not wait if its named successor is up to date', async () => {
  const { cluster, leader, transfers } = await withLaggingSuccessor();
  await cluster.settle(leader.resign(D));
  expect(transfers()).toEqual([{ to: D, afterMs: 0 }]);
});

test('a crashed stop does not wait', async () => {
  const { cluster, leader, transfers } = await withLaggingSuccessor();
  await cluster.settle(leader.stop({ crashed: true }));
  expect(transfers()).toEqual([{ to: C, afterMs: 0 }]);
});

test('a crashed stop ends a wait that is in progress', async () => {
  const { cluster, leader, transfers } = await withLaggingSuccessor();
  void leader.resign();
  await cluster.advance(10);
  await cluster.settle(leader.stop({ crashed: true }));
  expect(transfers()).toEqual([{ to: C, afterMs: 10 }]);
});

test('the successor is sent what it lacks at once, and a second resign() does not overtake the first', async () => {
  const { cluster, leader, heal } = await withLaggingSuccessor({ sendBeatOnly: true });
  await cluster.advance(2 * H);
  heal();
  const results = [B, C].map((to) => leader.resign(to).catch(({ code }: RaftError) => code));
  await cluster.advance(H / 5);
  expect(cluster.leaders).toEqual([B]);
  expect(await Promise.all(results)).toEqual([B, 'NOT_LEADER']);
});

test('a write that is held during a shutdown fails with a definite outcome', async () => {
  const { cluster, leader } = await withLaggingSuccessor();
  void leader.stop();
  await cluster.advance(10);
  expect(await cluster.resultOf(leader.publish('key', 2))).toBe('NO_LEADER');
  await cluster.advance(H);
  expect(cluster.node(C).getDatum('key')).toMatchObject({ value: 1 });
});

test('a duplicate of an applied write gets its original result during the wait', async () => {
  const { cluster, leader } = await withLaggingSuccessor();
  await cluster.settle(cluster.node(C).publish('forwarded', 1));
  const original = cluster.network.answered.findLast(({ from, to }) => from === A && to === C);
  void leader.resign();
  await cluster.advance(10);
  expect(await cluster.settle(cluster.network.receive(A, original?.request))).toEqual(original?.reply);
});

test.each([...seeds(3), ...sweepOr([17_400_001], [])])(
  'at 200 writes a second, no handover becomes an election, and no write is lost or repeated (seed %i)',
  async (seed) => {
    const { cluster } = await registryCluster();
    const random = new SimRandom(seed, 'handovers');
    cluster.network.treat((_from, _to, { type }) => ({
      does: 'carry',
      times: type !== 'transfer' && random.chance(0.1) ? 2 : 1,
      replyMs: random.pick([1, 5, 15]),
    }));
    const outcomes = new Map<string, string>();
    const write = async (count: number): Promise<void> => {
      for (let at = 0; at < count; at++, await cluster.advance(5)) {
        const key = `key-${outcomes.size}`;
        outcomes.set(key, 'pending');
        cluster
          .node(random.pick([A, B, C]))
          .publish(key, 1)
          .then(
            () => outcomes.set(key, 'written'),
            ({ code }: RaftError) => outcomes.set(key, code),
          );
      }
    };
    for (let round = 0; round < sweepOr(100, 10); round++) {
      const leader = cluster.node(cluster.leaders[0] as string);
      const { term } = leader;
      const node = cluster.node(random.pick(leader.ip === A ? [B, C] : [A, leader.ip === B ? C : B]));
      void leader.resign(node.ip);
      await write(30);
      expect(node.fencingToken).toBe(term + 1);
    }
    // A follower whose reply is slow applies the last write one heartbeat interval after its commit.
    await cluster.advance(2 * H);
    for (const [key, outcome] of outcomes) {
      expect(outcome).toMatch(/^(written|NO_LEADER|NOT_LEADER)$/);
      expect(cluster.node(A).getDatum(key)?.timestamp).toBe(outcome === 'written' ? 1 : undefined);
    }
  },
);
