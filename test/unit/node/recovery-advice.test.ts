import { recoverCluster } from 'raftbeat';
import { expect, test } from 'vitest';
import { Deployment } from './deployment.js';
import { A, B, C, forbidUnhandledRejections, L } from './virtual.js';

forbidUnhandledRejections();

async function withData(members: readonly (string | { ip: string; priority: number })[]) {
  const cluster = new Deployment({ members, registry: true }).keepStores();
  await cluster.start([A, B, C]);
  await cluster.settle(cluster.node(await cluster.leader()).publish('k', 1));
  await cluster.world.advance(L);
  return cluster;
}

/** Recovers the node that the health of `adviser` names, and returns the data that it leads with. */
async function followAdvice(cluster: Deployment, adviser: string) {
  const { text } = cluster.health(adviser);
  const ip = text.match(/raftbeat recover (\S+) PATH/)?.[1];
  expect(ip, text).toBeDefined();
  for (const node of [A, B, C]) await cluster.stop(node);
  await recoverCluster(cluster.store(ip!), ip!);
  await cluster.start([ip!]);
  return cluster.node(await cluster.leader()).keys();
}

test('health advises recovery when the only voter that may lead has lost its data', async () => {
  const cluster = await withData([A, { ip: B, priority: 0 }, { ip: C, priority: 0 }]);
  await cluster.wipe(A);
  await cluster.start([A]);
  await cluster.world.advance(5 * L);
  for (const ip of [A, B, C]) expect(cluster.health(ip).text).not.toContain('raise the priority');
  expect(await followAdvice(cluster, A)).toEqual(['k']);
});

test('health advises recovery when a quorum restarts with empty stores and no member list', async () => {
  const cluster = await withData([A, B, C]);
  for (const ip of [B, C]) await cluster.wipe(ip);
  await cluster.world.advance(2 * L);
  await cluster.start([B, C], { members: [] });
  await cluster.world.advance(6 * L);
  expect(cluster.health(B).text).toContain('If the cluster has no leader, see the health of a member');
  expect(cluster.health(A).text).not.toContain('the same list');
  expect(await followAdvice(cluster, A)).toEqual(['k']);
});
