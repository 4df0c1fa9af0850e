import { AsyncLocalStorage } from 'node:async_hooks';
import { describe, expect, test } from 'vitest';
import { A, B, C, H, L } from '../../../support/constants.js';
import {
  delayTransferReplies,
  nodeCluster,
  PEER_CLUSTERS,
  untilAborted,
} from '../../../support/jobs/clusters.js';
import { jobSuite, startCluster } from '../../../support/jobs/suite.js';
import { forbidUnhandledRejections, gate, outcome, settle } from '../../../support/promises.js';
import { NodeCluster } from '../../../support/virtual/node-cluster.js';

forbidUnhandledRejections();

const fail = (): Promise<never> => Promise.reject(new Error('the database is down'));

for (const [name, create] of PEER_CLUSTERS) jobSuite(name, create);

describe.each(PEER_CLUSTERS)('%s', (_, create) => {
  test.each([
    ['is late', L / 2],
    ['times out', 2 * L],
  ])('keeps a leadership that returns while the reply to its transfer %s', async (_, delayMs) => {
    const cluster = create(2);
    const { world, leader, others } = await startCluster(cluster);
    delayTransferReplies(cluster.network, () => delayMs);
    const signals: AbortSignal[] = [];
    void leader.raft.whileLeader(({ signal }) => signals.push(signal));
    void others[0].raft.whileLeader(fail, { retry: true });
    await settle();
    leader.raft.resign().catch(() => {});
    await world.advance(2 * L);
    expect(signals.map(({ aborted }) => aborted)).toEqual([true, false]);
  });

  test('does not hand a failing job to a peer that is down', async () => {
    const { world, leader, others, until } = await startCluster(create(3));
    await others[0].service.stop();
    await world.advance(L);
    void leader.raft.whileLeader(fail, { retry: true });
    await until(() => others[1]?.raft.isLeader() === true, L / 2);
  });
});

test('resign() from a registry listener waits for the job that published', async () => {
  const { leader, slowJob, untilFailover } = await startCluster(nodeCluster(3));
  leader.registry?.listen('progress', () => leader.raft.resign());
  const job = slowJob(L, () => leader.registry?.publish('progress', 1));
  await untilFailover();
  expect(job.hasEnded).toBe(true);
});

test('timers and messages inherit the async context of neither start() nor publish()', async () => {
  const lab = new NodeCluster([A, B, C], { registry: true });
  const storage = new AsyncLocalStorage<string>();
  const contexts = new Set<string | undefined>();
  lab.network.onLeaving = () => contexts.add(storage.getStore());
  for (const { host } of lab.peers) {
    const setTimer = host.setTimer.bind(host);
    host.setTimer = (run, ms) => {
      contexts.add(storage.getStore());
      return setTimer(run, ms);
    };
  }
  await storage.run('start', () => lab.start());
  await lab.elect();
  const writes = lab.peers.map(({ node }) => storage.run('request', () => node.publish('key', 1)));
  await lab.advance(2 * H);
  await Promise.all(writes);
  storage.disable();
  expect([...contexts]).toEqual([undefined]);
});

test('stop() from an abort listener joins the stop that aborted the signal', async () => {
  const lab = new NodeCluster([A]);
  const { node, store } = (await lab.elect()).leader;
  (await node.elect()).signal.addEventListener('abort', () => void node.stop());
  await node.stop();
  await settle();
  expect(store.closes).toBe(1);
});

test('waitForLeader() together with start() does not get the error of the previous run', async () => {
  const lab = new NodeCluster([A]);
  const { node, store, errors } = lab.peer(A);
  store.saveFault = { how: 'reject', cause: new Error('full') };
  await node.start();
  await lab.until(() => errors.length > 0);
  store.saveFault = null;
  const restarted = Promise.all([node.start(), node.waitForLeader()]);
  await lab.until(() => node.isLeader());
  expect(await outcome(restarted)).toBe('resolved');
});

test('a node that is elected while its transport is still starting runs its job', async () => {
  const lab = new NodeCluster();
  const { leader, followers } = await lab.elect();
  const [{ ip, node, transport }] = followers;
  await node.stop();
  const listening = gate();
  transport.startGate = listening.shut;
  const tokens: number[] = [];
  void node.start();
  void node.whileLeader(({ fencingToken }) => tokens.push(fencingToken));
  await lab.advance(2 * H);
  void leader.node.resign(ip);
  await lab.until(() => leader.node.leader?.ip === ip);
  await lab.advance(H);
  listening.open();
  await settle();
  expect(tokens).toEqual([2]);
});

test('a failing job moves to another node under the Nacos rules, which have no transfer', async () => {
  let draws = 0;
  const lab = new NodeCluster([A, B, C], { rules: 'nacos', random: () => (++draws * 0.618) % 1 });
  const { leader } = await lab.elect();
  void leader.node.whileLeader(fail, { retry: true });
  await lab.advance(4 * L);
  expect(lab.leaders).toEqual([expect.not.stringMatching(leader.ip)]);
});

describe('a leader that removes itself', () => {
  async function elected() {
    const lab = new NodeCluster([A, B, C], { registry: true });
    const { leader } = await lab.elect();
    await lab.advance(H);
    return { lab, ...leader };
  }

  test('waits for its job under any spelling of its id', async () => {
    const { lab, ip, node, host } = await elected();
    void node.whileLeader(async (context) => {
      await untilAborted(context);
      await new Promise<void>((resolve) => void host.setTimer(resolve, L));
    });
    await settle();
    void node.removePeer(ip.toUpperCase());
    expect(await lab.until(() => lab.leaders.length === 1)).toBeGreaterThanOrEqual(L);
  });

  test.each(['after', 'during'])('completes its transfer if it is stopped %s the removal', async (when) => {
    const { lab, ip, node } = await elected();
    const removed = node.removePeer(ip);
    const stopped = when === 'after' ? removed.then(() => node.stop()) : node.stop();
    await lab.advance(H);
    await Promise.all([removed, stopped]);
    expect(lab.sent(ip, 'transfer').map(({ signal }) => signal.aborted)).toEqual([false]);
    expect(lab.leaders).toHaveLength(1);
  });

  test('does not bypass its job when the previous change commits while the removal is queued', async () => {
    const { lab, ip, node, store } = await elected();
    const { signal } = await node.elect();
    void node.removePeer(ip === A ? B : A);
    await settle();
    store.hangs = true;
    void node.publish('key', 1);
    await lab.advance(H / 2);
    const removed = node.removePeer(ip).catch(({ code }) => code);
    store.release();
    await lab.advance(H);
    expect([await removed, signal.aborted]).toEqual(['BUSY', false]);
  });
});
