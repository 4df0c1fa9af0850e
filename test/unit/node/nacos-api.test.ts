import type { NacosChange, NacosDatumStore } from 'raftbeat';
import { describe, expect, test } from 'vitest';
import { A, B, C, H } from '../../support/constants.ts';
import { forbidUnhandledRejections } from '../../support/promises.ts';
import { NodeCluster, type Peer } from '../../support/virtual/node-cluster.ts';

forbidUnhandledRejections();

const KEY = 'com.alibaba.nacos.naming.domains.meta.public##a';
const LIST = 'com.alibaba.nacos.naming.iplist.public##a';
const VALUE = { name: 'a', instanceList: [] };

async function newCluster() {
  let draws = 0;
  const cluster = new NodeCluster([A, B, C], { rules: 'nacos', random: () => (++draws % 7) / 7 });
  await cluster.start();
  await cluster.until(() => cluster.peers.every(({ node }) => node.leader !== null));
  const leader = cluster.peers.find(({ node }) => node.isLeader());
  const follower = cluster.peers.find((peer) => peer !== leader);
  if (leader === undefined || follower === undefined) throw new Error('there is no leader');
  return { cluster, leader, follower };
}

/** Returns a list that collects the node's `nacosDatum` events from now on. */
function changesOf({ node }: Peer): readonly NacosChange[] {
  const changes: NacosChange[] = [];
  node.on('nacosDatum', (change) => changes.push(change));
  return changes;
}

describe('node.nacos', () => {
  test.each(['leader', 'follower'] as const)('publishes, lists and removes datums on a %s', async (role) => {
    const { cluster, ...peers } = await newCluster();
    const { node } = peers[role];
    await cluster.settle(node.nacos.publish(LIST, VALUE));
    await cluster.settle(node.nacos.publish(KEY, VALUE));
    await cluster.advance(2 * H);
    for (const { node: each } of cluster.peers) {
      expect(each.nacos.get(KEY)).toEqual({ key: KEY, value: VALUE, timestamp: 1 });
      expect(each.nacos.keys()).toEqual([KEY, LIST]);
    }
    await cluster.settle(node.nacos.remove(KEY));
    await cluster.advance(2 * H);
    for (const { node: each } of cluster.peers) expect(each.nacos.keys()).toEqual([LIST]);
    expect(node.nacos.get(KEY)).toBeNull();
  });

  test('emits an event for each change, but none for the removal of a key that does not exist', async () => {
    const { cluster, leader, follower } = await newCluster();
    const changeLogs = [leader, follower].map(changesOf);
    const datum = { key: KEY, value: VALUE, timestamp: 1 };
    await cluster.settle(leader.node.nacos.publish(KEY, VALUE));
    await cluster.settle(leader.node.nacos.remove(LIST));
    await cluster.settle(leader.node.nacos.remove(KEY));
    await cluster.advance(2 * H);
    const expected = [
      { key: KEY, datum },
      { key: KEY, datum: null },
    ];
    expect(changeLogs).toEqual([expected, expected]);
  });

  test('emits an event when an ephemeral key changes', async () => {
    const { cluster, leader, follower } = await newCluster();
    const changeLogs = [leader, follower].map(changesOf);
    const key = 'com.alibaba.nacos.naming.iplist.ephemeral.public##a';
    await cluster.settle(leader.node.nacos.publish(key, VALUE));
    await cluster.advance(2 * H);
    const expected = [{ key, datum: { key, value: VALUE, timestamp: 1 } }];
    expect(changeLogs).toEqual([expected, expected]);
  });

  test('loads the datum store when the node starts, and closes the store when the node stops', async () => {
    const datum = { key: KEY, value: VALUE, timestamp: 7 };
    let isOpen = false;
    const nacosDatums: NacosDatumStore = {
      open: async () => {
        isOpen = true;
        return [datum];
      },
      write: async () => {},
      remove: async () => {},
      close: async () => {
        isOpen = false;
      },
    };
    const cluster = new NodeCluster([A], { rules: 'nacos', nacosDatums });
    await cluster.start();
    expect([cluster.node(A).nacos.get(KEY), isOpen]).toEqual([datum, true]);
    await cluster.node(A).stop();
    expect(isOpen).toBe(false);
  });

  test.each([
    ['an unrecognized key', 'a', VALUE],
    ['a value that is not an object', KEY, 'text'],
    ['a value that cannot be serialized', KEY, { at: new Date() }],
  ])('rejects %s', async (_what, key, value) => {
    const { cluster, leader } = await newCluster();
    const publish = leader.node.nacos.publish(key, value as never);
    await expect(cluster.settle(publish)).rejects.toMatchObject({ code: 'BAD_REQUEST' });
    expect(leader.node.nacos.keys()).toEqual([]);
  });

  test('throws NOT_RUNNING on a stopped node', async () => {
    const { cluster, leader } = await newCluster();
    await cluster.settle(leader.node.stop());
    const { nacos } = leader.node;
    expect(() => nacos.get(KEY)).toThrow(expect.objectContaining({ code: 'NOT_RUNNING' }));
    expect(() => nacos.keys()).toThrow(expect.objectContaining({ code: 'NOT_RUNNING' }));
    await expect(nacos.publish(KEY, VALUE)).rejects.toMatchObject({ code: 'NOT_RUNNING' });
    await expect(nacos.remove(KEY)).rejects.toMatchObject({ code: 'NOT_RUNNING' });
  });

  test('works only under the Nacos rules, and node.publish() works only under the raftbeat rules', async () => {
    const cluster = new NodeCluster();
    const { leader } = await cluster.elect();
    const { nacos } = leader.node;
    expect(() => nacos.get(KEY)).toThrow(expect.objectContaining({ code: 'UNSUPPORTED' }));
    expect(() => nacos.keys()).toThrow(expect.objectContaining({ code: 'UNSUPPORTED' }));
    await expect(cluster.settle(nacos.publish(KEY, VALUE))).rejects.toMatchObject({ code: 'UNSUPPORTED' });
    const original = await newCluster();
    await expect(original.leader.node.publish('a', 1)).rejects.toMatchObject({ code: 'UNSUPPORTED' });
  });
});
