// Checks the answers in events.md, and "Keeping an instance from leading" in operations.md.
import { type Member, RaftNode } from 'raftbeat';
import { expect, test, vi } from 'vitest';
import { H, L, TIMING } from '../support/constants.ts';
import { electedCluster, type NodeCluster, type Peer } from '../support/virtual/node-cluster.ts';

test('off() removes one listener', async () => {
  const { cluster, leader } = await electedCluster();
  const [removed, kept] = [vi.fn(), vi.fn()];
  leader.node.on('makeLeader', removed).on('makeLeader', kept).off('makeLeader', removed);
  await cluster.settle(leader.node.resign());
  await cluster.advance(L);
  expect(kept).toHaveBeenCalledOnce();
  expect(removed).not.toHaveBeenCalled();
});

test("a stopped follower causes no event, and appears only in the leader's health", async () => {
  const { cluster, leader, followers } = await electedCluster();
  const [stopped, other] = followers;
  const before = [...leader.events, ...other.events];
  await cluster.settle(stopped.node.stop());
  await cluster.advance(L + H);
  expect(leader.node.metrics().health.missing).toEqual([stopped.ip]);
  expect(other.node.metrics().health.missing).toEqual([]);
  await cluster.advance(100 * L);
  expect([...leader.events, ...other.events]).toEqual(before);
});

/** Replaces the node of `peer` with one whose member list gives `excluded` priority 0. */
async function restart(cluster: NodeCluster, peer: Peer, excluded: Peer): Promise<RaftNode> {
  const members = cluster.peers.map(({ ip }): Member => ({ ip, priority: ip === excluded.ip ? 0 : 1 }));
  const { ip, store, transport, host: clock } = peer;
  await cluster.settle(peer.node.stop());
  const node = new RaftNode({ ...TIMING, ip, members, store, transport, clock, random: () => 0.5 });
  await node.start();
  await cluster.advance(3 * L);
  return node;
}

/** Returns the ids of the nodes that lead in a series of handovers. */
async function successors(cluster: NodeCluster, nodes: readonly RaftNode[]): Promise<Set<string>> {
  const ids = new Set<string>();
  for (let count = 0; count < 6; count++) {
    ids.add(await cluster.settle(nodes.find((node) => node.isLeader())!.resign()));
    await cluster.advance(L);
  }
  return ids;
}

test('after a rolling deploy that gives a node priority 0, handovers pass it over', async () => {
  const { cluster, leader, followers } = await electedCluster();
  const nodes: RaftNode[] = [];
  for (const peer of [...followers, leader]) nodes.push(await restart(cluster, peer, leader));
  expect(await successors(cluster, nodes)).toEqual(new Set(followers.map(({ ip }) => ip)));
});

test('a node that has priority 0 only in its own list refuses a handover', async () => {
  const { cluster, leader, followers } = await electedCluster();
  const { ip } = await restart(cluster, followers[0], followers[0]);
  expect(await cluster.resultOf(leader.node.resign(ip))).toBe('REFUSED_TRANSFER');
});

test('with a registry, handovers pass over a node that was added again with priority 0', async () => {
  const { cluster, leader, followers } = await electedCluster({ registry: true, durable: true });
  const [{ ip }, other] = followers;
  await cluster.advance(L);
  await cluster.settle(leader.node.removePeer(ip));
  await cluster.advance(L);
  await cluster.settle(leader.node.addPeer(ip, { priority: 0 }));
  await cluster.advance(2 * L);
  await cluster.settle(leader.node.promote(ip));
  const nodes = cluster.peers.map(({ node }) => node);
  expect(await successors(cluster, nodes)).toEqual(new Set([leader.ip, other.ip]));
});
