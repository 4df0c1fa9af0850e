import { expect, test } from 'vitest';
import { L } from '../../support/constants.ts';
import { forbidUnhandledRejections, outcome } from '../../support/promises.ts';
import { NodeCluster } from '../../support/virtual/node-cluster.ts';

forbidUnhandledRejections();

test('elect() resolves only on the elected node, and returns the term as the fencing token', async () => {
  const cluster = new NodeCluster();
  const asked = cluster.peers.map(({ node }) => node.elect());
  await cluster.advance(10 * L);
  const [leader] = cluster.leaders;
  const outcomes = await Promise.all(asked.map(outcome));
  expect(outcomes).toEqual(cluster.peers.map(({ ip }) => (ip === leader ? 'resolved' : 'pending')));
  const { signal, fencingToken } = await Promise.race(asked);
  expect([signal.aborted, fencingToken]).toEqual([false, cluster.node(leader ?? '').fencingToken]);
});

test('elect() on the leader returns the current leadership signal, and resign() aborts that signal', async () => {
  const cluster = new NodeCluster();
  const { leader, followers } = await cluster.elect();
  // A successor without work would hand leadership back to the pending call.
  for (const { node } of followers) void node.whileLeader(() => {});
  const [one, two] = [await leader.node.elect(), await leader.node.elect()];
  expect(one.signal).toBe(two.signal);
  const resigned = leader.node.resign();
  expect(one.signal.aborted).toBe(true);
  const again = leader.node.elect();
  await cluster.advance(3 * L);
  expect(await outcome(resigned)).toBe('resolved');
  expect(await outcome(again)).toBe('pending');
});

test('elect() rejects when its signal is aborted or the node stops', async () => {
  const cluster = new NodeCluster();
  const { followers } = await cluster.elect();
  const [one, two] = followers.map(({ node }) => node);
  const aborter = new AbortController();
  const aborted = one?.elect({ signal: aborter.signal });
  const stopped = two?.elect();
  expect([await outcome(aborted!), await outcome(stopped!)]).toEqual(['pending', 'pending']);
  aborter.abort();
  await expect(aborted).rejects.toMatchObject({ code: 'ABORTED' });
  await two?.stop();
  await expect(stopped).rejects.toMatchObject({ code: 'NOT_RUNNING' });
});

test('elect() rejects if start() fails', async () => {
  const cluster = new NodeCluster();
  const [peer] = cluster.peers;
  peer!.store.open = () => Promise.reject(new Error('no disk'));
  await expect(peer!.node.elect()).rejects.toThrow('no disk');
});
