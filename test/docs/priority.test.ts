// Checks "Members" in options.md.
import { expect, test } from 'vitest';
import { A, B, C, L } from '../support/constants.ts';
import { NodeCluster } from '../support/virtual/node-cluster.ts';

test('a returning node with a higher priority leads again only after the leader resigns', async () => {
  const cluster = new NodeCluster([A, B, { ip: C, priority: 2 }]);
  const { leader: preferred } = await cluster.elect();
  expect(preferred.ip).toBe(C);
  await cluster.settle(preferred.node.stop());
  await cluster.until(() => cluster.leaders.length === 1);
  const [successor = ''] = cluster.leaders;

  await preferred.node.start();
  await cluster.advance(30 * L);
  expect(cluster.leaders).toEqual([successor]);

  await cluster.settle(cluster.node(successor).resign());
  await cluster.advance(L);
  expect(cluster.leaders).toEqual([C]);
});
