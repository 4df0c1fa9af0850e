// Failed requests do not show that a follower is down, so the leader must keep sending it batches.
import { expect, test } from 'vitest';
import { A, B, C, H, L } from '../../support/constants.ts';
import type { Treatment } from '../../support/virtual/network.ts';
import { NodeCluster, registryCluster } from '../../support/virtual/node-cluster.ts';

const REJECT: Treatment = { does: 'reject', cause: new Error('not connected') };
const FAILURES = 30;

test('after a burst of failed requests, a write does not wait for the next heartbeat', async () => {
  const { cluster, leader } = await registryCluster();
  let failures = 0;
  const reconnect = cluster.network.treatType('beat', () => {
    failures++;
    return REJECT;
  });
  for (let value = 0; value < FAILURES; value++) {
    void leader.node.publish('counter', value);
    await cluster.advance(2);
  }
  reconnect();
  const startedAt = cluster.now;
  await cluster.settle(leader.node.publish('counter', 'last'));
  expect(cluster.now - startedAt).toBeLessThan(H / 10);
  expect(failures).toBeGreaterThanOrEqual(FAILURES);
});

test('an observer keeps up although none of its replies arrives', async () => {
  const cluster = new NodeCluster([A, B, { ip: C, observer: true }], { registry: true });
  const { leader } = await cluster.elect();
  cluster.network.treatType('beat', (_from, to) => (to === C ? { does: 'loseReply' } : null));
  for (let value = 1; value <= FAILURES; value++) {
    await cluster.settle(leader.node.publish('setting', value));
    await cluster.advance(H);
  }
  await cluster.advance(L);
  expect(cluster.node(C).getDatum('setting')?.value).toBe(FAILURES);
});

test('a leader loses its lease if the transport rejects one of its batches, and small writes then work', async () => {
  const { cluster, leader, followers } = await registryCluster();
  cluster.network.treat((_from, _to, request) => (JSON.stringify(request).length > 8_000 ? REJECT : null));
  leader.node.publish('large', 'x'.repeat(10_000)).catch(() => {});
  // Empty heartbeats would pass, and must not keep a leader in office that can commit nothing.
  const end = cluster.now + 1.5 * L;
  while (leader.node.isLeader() && cluster.now < end) {
    leader.node.publish('small', cluster.now).catch(() => {});
    await cluster.advance(H / 5);
  }
  expect(leader.node.isLeader()).toBe(false);
  await cluster.until(() => followers.some(({ node }) => node.isLeader()));
  const successor = cluster.node(cluster.leaders[0]!);
  await cluster.settle(successor.publish('small', 'last'));
  expect(successor.getDatum('small')?.value).toBe('last');
});
