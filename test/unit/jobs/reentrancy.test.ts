import { AsyncLocalStorage } from 'node:async_hooks';
import { expect, test } from 'vitest';
import { A, B, C, H, L } from '../../support/constants.ts';
import { nodeCluster } from '../../support/jobs/clusters.ts';
import { startCluster } from '../../support/jobs/suite.ts';
import { forbidUnhandledRejections, gate, outcome, settle } from '../../support/promises.ts';
import { NodeCluster } from '../../support/virtual/node-cluster.ts';

forbidUnhandledRejections();

test('if a job publishes a value and a listener then calls resign(), the handover waits for the job', async () => {
  const { leader, slowJob, untilFailover } = await startCluster(nodeCluster(3));
  leader.registry?.listen('progress', () => leader.raft.resign());
  const job = slowJob(L, () => leader.registry?.publish('progress', 1));
  await untilFailover();
  expect(job.hasEnded).toBe(true);
});

test('timers and messages do not inherit the async context of start() or publish()', async () => {
  const cluster = new NodeCluster([A, B, C], { registry: true });
  const storage = new AsyncLocalStorage<string>();
  const contexts = new Set<string | undefined>();
  cluster.network.onLeaving = () => contexts.add(storage.getStore());
  for (const { host } of cluster.peers) {
    const setTimer = host.setTimer.bind(host);
    host.setTimer = (run, ms) => {
      contexts.add(storage.getStore());
      return setTimer(run, ms);
    };
  }
  await storage.run('start', () => cluster.start());
  await cluster.elect();
  const writes = cluster.peers.map(({ node }) => storage.run('request', () => node.publish('key', 1)));
  await cluster.advance(2 * H);
  await Promise.all(writes);
  storage.disable();
  expect([...contexts]).toEqual([undefined]);
});

test('if an abort listener calls stop() during shutdown, the store is closed only once', async () => {
  const cluster = new NodeCluster([A]);
  const { node, store } = (await cluster.elect()).leader;
  (await node.elect()).signal.addEventListener('abort', () => void node.stop());
  await node.stop();
  await settle();
  expect(store.closes).toBe(1);
});

test('after a failed node is restarted, waitForLeader() does not reject with the old error', async () => {
  const cluster = new NodeCluster([A]);
  const { node, store, errors } = cluster.peer(A);
  store.saveFault = { how: 'reject', cause: new Error('full') };
  await node.start();
  await cluster.until(() => errors.length > 0);
  store.saveFault = null;
  const restarted = Promise.all([node.start(), node.waitForLeader()]);
  await cluster.until(() => node.isLeader());
  expect(await outcome(restarted)).toBe('resolved');
});

test('a node runs its job even if it was elected before the transport finished starting', async () => {
  const cluster = new NodeCluster();
  const { leader, followers } = await cluster.elect();
  const [{ ip, node, transport }] = followers;
  await node.stop();
  const listening = gate();
  transport.startGate = listening.shut;
  const tokens: number[] = [];
  void node.start();
  void node.whileLeader(({ fencingToken }) => tokens.push(fencingToken));
  await cluster.advance(2 * H);
  void leader.node.resign(ip);
  await cluster.until(() => leader.node.leader?.ip === ip);
  await cluster.advance(H);
  listening.open();
  await settle();
  expect(tokens).toEqual([2]);
});
