import { describe, expect, test } from 'vitest';
import { A, B, C, L } from '../../support/constants.ts';
import { forbidUnhandledRejections } from '../../support/promises.ts';
import { LOSE } from '../../support/virtual/network.ts';
import { NodeCluster } from '../../support/virtual/node-cluster.ts';
import { beat, vote } from '../../support/virtual/requests.ts';

forbidUnhandledRejections();

describe('a node with an empty store', () => {
  test('retries a failed request sooner than an unanswered request', async () => {
    const cluster = new NodeCluster([A, B, C], { stored: null });
    cluster.network.treat((_, to) =>
      to === B ? LOSE : { does: 'reject', cause: new Error('not there yet') },
    );
    await cluster.node(A).start();
    await cluster.advance(L);
    const asked = (ip: string): number => cluster.sent(A, 'peer').filter(({ to }) => to === ip).length;
    expect([asked(B), asked(C)]).toEqual([1, 1]);
    await cluster.advance(3.95 * L);
    expect(asked(B)).toBe(7);
    expect(asked(C)).toBeGreaterThan(30);
  });

  test('accepts a reply that arrives several election timeouts after the request', async () => {
    const cluster = new NodeCluster([A, B, C], { stored: null });
    cluster.network.treat((_from, _to, { type }) =>
      type === 'peer' ? { does: 'carry', replyMs: 3.9 * L } : null,
    );
    await cluster.start();
    // The time limit covers the startup wait and two slow round trips. In the first round trip, a node
    // decides to start a new cluster. In the second, it learns that its peers have decided the same.
    await cluster.until(() => cluster.leaders.length === 1, 9.5 * L);
    expect(cluster.leaders).toHaveLength(1);
  });
});

describe('empty stores:', () => {
  test('a new cluster in which every store is empty elects a leader', async () => {
    const cluster = new NodeCluster([A, B, C], { stored: null });
    await cluster.elect();
    expect(cluster.leaders).toHaveLength(1);
  });

  test('a wiped node rejects heartbeats and vote requests until it has heard from its peers', async () => {
    const cluster = new NodeCluster();
    const { leader, followers } = await cluster.elect();
    const [{ ip, node, store }] = followers;
    await node.stop();
    store.state = null;
    cluster.network.isolate(ip);
    await node.start();
    await cluster.advance(5 * L);
    expect(await cluster.network.receive(ip, beat(leader.ip, 1))).toMatchObject({ code: 'REJOINING' });
    expect(await cluster.network.receive(ip, vote(leader.ip, 1))).toMatchObject({ code: 'REJOINING' });
    expect(await cluster.network.receive(ip, { type: 'state' })).toMatchObject({ rejoining: true, term: 0 });
    expect(store.state).toBe(null);
    cluster.network.treat(() => ({ does: 'carry' }));
    await cluster.until(() => node.leader !== null);
    expect(node.leader?.ip).toBe(leader.ip);
    expect(cluster.leaders).toEqual([leader.ip]);
  });

  test('a single node with an empty store starts a new cluster', async () => {
    const cluster = new NodeCluster([A], { stored: null, durable: true });
    await cluster.elect();
    expect(cluster.node(A).fencingToken).toBe(1);
    expect(cluster.peer(A).events[0]).toBe('warning EMPTY_STORE');
  });
});
