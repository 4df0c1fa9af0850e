import { describe, expect, test } from 'vitest';
import { inputOf } from '../../../src/runtime/driving/dispatcher.ts';
import { A, B, C, H, L } from '../../support/constants.ts';
import { leaderOf } from '../../support/core/helpers.ts';
import { LOSE } from '../../support/virtual/network.ts';
import { electedCluster, NodeCluster, smallNumbers } from '../../support/virtual/node-cluster.ts';

test('after a leader change, a follower asks the former leader for its state', async () => {
  const { cluster, leader, followers } = await electedCluster();
  const [successor, follower] = followers;
  await cluster.settle(leader.node.resign(successor.ip));
  await cluster.advance(H);
  const leaders = follower.node.peers.filter(({ state }) => state === 'LEADER');
  expect(leaders.map(({ ip }) => ip)).toEqual([successor.ip]);
});

describe('a node with an empty store, whose state request is lost,', () => {
  async function start() {
    const cluster = new NodeCluster([A, B], { stored: null, random: smallNumbers() });
    cluster.network.treatType('peer', (_from, to) => (to === B ? LOSE : null));
    await cluster.node(A).start();
    await cluster.advance(2.7 * L);
    /** Delivers a state request from the process `id` of `B`, and returns how many `A` has sent soon after. */
    const sentAfterQuery = async (id: number): Promise<number> => {
      await cluster.settle(cluster.network.receive(A, { type: 'peer', id, sender: B }));
      await cluster.advance(H);
      return cluster.sent(A, 'peer').length;
    };
    return { cluster, sentAfterQuery };
  }

  test('repeats the request with a backoff, from a heartbeat interval up to an election timeout', async () => {
    const { cluster } = await start();
    await cluster.advance(4 * L);
    const times = cluster.sent(A, 'peer').map(({ at }) => at - L);
    expect(times).toEqual([0, 100, 300, 700, 1_500, 2_500, 3_500, 4_500, 5_500]);
  });

  test('skips the backoff once for each start of the peer', async () => {
    const { cluster, sentAfterQuery } = await start();
    const extra: number[] = [];
    for (const id of [7, 7, 8]) {
      const before = cluster.sent(A, 'peer').length;
      extra.push((await sentAfterQuery(id)) - before);
      await cluster.advance(2 * L);
    }
    expect(extra).toEqual([1, 0, 1]);
  });
});

test('under the Nacos rules, a key that only a crashed leader had does not block the next election', async () => {
  let draws = 0;
  const cluster = new NodeCluster([A, B, C], { rules: 'nacos', random: () => (++draws % 7) / 7 });
  const { leader, followers } = await cluster.elect();
  for (const type of ['nacosCommit', 'nacosGet'] as const)
    cluster.network.treatType(type, (from, to) => (from === leader.ip || to === leader.ip ? LOSE : null));
  const key = 'com.alibaba.nacos.naming.domains.meta.public##a';
  void cluster.network.receive(leader.ip, { type: 'nacosPublish', key, value: { name: 'a' } });
  await cluster.until(() => followers.every(({ ip }) => cluster.sent(ip, 'nacosGet').length > 0));
  cluster.network.isolate(leader.ip);
  await cluster.advance(4 * L);
  expect(followers.filter(({ node }) => node.isLeader())).toHaveLength(1);
});

test("a state reply that does not repeat the request's id is rejected", () => {
  expect(() => inputOf(B, { type: 'peer', id: 7 }, { ...leaderOf(B, 1), id: 8 })).toThrow(
    'reply.id: expected 7 as in the request, got 8',
  );
});

test('a state reply may have an id although its request had none', () => {
  expect(() => inputOf(B, { type: 'peer' }, { ...leaderOf(B, 1), id: 0 })).not.toThrow();
});
