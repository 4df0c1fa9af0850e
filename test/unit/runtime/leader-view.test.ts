import { expect, test, vi } from 'vitest';
import { H, L } from '../../support/constants.ts';
import { LOSE } from '../../support/virtual/network.ts';
import { registryCluster } from '../../support/virtual/node-cluster.ts';

test('a follower whose save hangs logs why it has lost its leader', async () => {
  const logger = { info: vi.fn(), warn: vi.fn(), error: vi.fn() };
  const { cluster, leader, followers } = await registryCluster({ logger });
  followers[0].store.hangs = true;
  await cluster.settle(leader.node.publish('key', 1));
  await cluster.advance(L + H);
  expect(logger.info).toHaveBeenLastCalledWith(
    expect.objectContaining({ node: followers[0].ip, event: 'leaderLost' }),
    expect.stringContaining('because this node is waiting for its store'),
  );
});

test('a follower that stops right after a save leaves no timer behind', async () => {
  const { cluster, leader, followers } = await registryCluster();
  await cluster.settle(leader.node.publish('key', 1));
  await cluster.settle(followers[0].node.stop());
  expect(followers[0].host.timers).toBe(0);
});

test('a follower that stops just after a hung save has ended leaves no timer behind', async () => {
  const { cluster, leader, followers } = await registryCluster();
  const [{ ip, node, store, host }] = followers;
  store.hangs = true;
  await cluster.settle(leader.node.publish('key', 1));
  await cluster.advance(2 * L);
  cluster.network.isolate(ip);
  await cluster.advance(H / 10);
  store.release();
  await cluster.advance(1);
  await cluster.settle(node.stop());
  expect(host.timers).toBe(0);
});

test('a follower that missed an election logs that a new leader was elected', async () => {
  const logger = { info: vi.fn(), warn: vi.fn(), error: vi.fn() };
  const { cluster, leader, followers } = await registryCluster({ logger });
  const [successor, follower] = followers;
  cluster.network.treatType('vote', (_from, to) => (to === follower.ip ? LOSE : null));
  await cluster.settle(leader.node.resign(successor.ip));
  await cluster.advance(H);
  expect(logger.info).toHaveBeenCalledWith(
    expect.objectContaining({ node: follower.ip, event: 'leaderLost' }),
    expect.stringContaining('because a new leader was elected'),
  );
});
