import { channel, subscribe, unsubscribe } from 'node:diagnostics_channel';
import { type DiagnosticsMessage, publishDiagnostics } from 'raftbeat/diagnostics';
import { afterEach, expect, test, vi } from 'vitest';
import { A, B, C, L } from '../../support/constants.ts';
import { NodeCluster } from '../../support/virtual/node-cluster.ts';
import { beat } from '../../support/virtual/requests.ts';

const subscriptions: (() => void)[] = [];

afterEach(() => {
  for (const end of subscriptions.splice(0)) end();
});

/** Collects the messages published for the event `name`. */
function collect(name: string): DiagnosticsMessage[] {
  const messages: DiagnosticsMessage[] = [];
  const listener = (message: unknown): void => void messages.push(message as DiagnosticsMessage);
  subscribe(`raftbeat:${name}`, listener);
  subscriptions.push(() => unsubscribe(`raftbeat:${name}`, listener));
  return messages;
}

test('publishDiagnostics() publishes each node event on a diagnostics channel named after the event', async () => {
  const cluster = new NodeCluster([A, B, C], { stored: null, durable: true, bootstrap: true });
  const names = [
    'stateChange',
    'leaderLost',
    'leaderElectFinished',
    'makeLeader',
    'warning',
    'error',
  ] as const;
  const messages = new Map(names.map((name) => [name, collect(name)]));
  const emitted = new Map<string, DiagnosticsMessage[]>(names.map((name) => [name, []]));
  for (const { node } of cluster.peers) {
    publishDiagnostics(node);
    for (const name of names)
      node.on(name, (event: unknown) => void emitted.get(name)?.push({ node, event }));
  }
  const { leader, followers } = await cluster.elect();
  cluster.network.isolate(leader.ip);
  await cluster.advance(3 * L);
  await cluster.network.receive(followers[0].ip, beat(followers[0].ip, 9));
  for (const name of names) {
    expect(emitted.get(name)?.length, name).toBeGreaterThan(0);
    expect(messages.get(name), name).toEqual(emitted.get(name));
  }
});

test('publishDiagnostics() publishes nacosDatum events', async () => {
  const cluster = new NodeCluster([A], { rules: 'nacos' });
  const messages = collect('nacosDatum');
  publishDiagnostics(cluster.node(A));
  await cluster.elect();
  await cluster.node(A).nacos.publish('com.alibaba.nacos.naming.domains.meta.public##a', { name: 'a' });
  expect(messages).toMatchObject([{ event: { datum: { value: { name: 'a' } } } }]);
});

test('publishDiagnostics() skips channels without subscribers', async () => {
  const cluster = new NodeCluster([A]);
  const publish = vi.spyOn(channel('raftbeat:makeLeader'), 'publish');
  publishDiagnostics(cluster.node(A));
  await cluster.elect();
  expect(publish).not.toHaveBeenCalled();
});

test('publishDiagnostics() returns a function that stops the publishing', async () => {
  const cluster = new NodeCluster([A]);
  const messages = collect('makeLeader');
  publishDiagnostics(cluster.node(A))();
  await cluster.elect();
  expect(messages).toEqual([]);
});
