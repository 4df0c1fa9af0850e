import { expect, test } from 'vitest';
import { A, B, C, L } from '../../support/constants.ts';
import { forbidUnhandledRejections } from '../../support/promises.ts';
import { NodeCluster, smallNumbers } from '../../support/virtual/node-cluster.ts';

forbidUnhandledRejections();

test('nodes with `bootstrap: true` do not start a new cluster while a reachable member still has data', async () => {
  const random = smallNumbers();
  const cluster = new NodeCluster([A, B, C], { stored: null, bootstrap: true, registry: true, random });
  await cluster.start();
  await cluster.until(() => cluster.leaders.length === 1);
  const written = cluster.node(A).publish('k', 1);
  await cluster.advance(L);
  await written;
  for (const ip of [A, B]) {
    const stopped = cluster.node(ip).stop();
    await cluster.advance(L);
    await stopped;
    Object.assign(cluster.peer(ip).store, { state: null, kept: null });
  }
  // The node that still has data replies more slowly than the nodes with empty stores.
  cluster.network.treat((_, to) => (to === C ? { does: 'carry', replyMs: 5 } : null));
  await Promise.all([A, B].map((ip) => cluster.node(ip).start()));
  await cluster.advance(20 * L);
  expect(cluster.node(C).getDatum('k')?.value).toBe(1);
  expect(cluster.leaders).toEqual([]);
});
