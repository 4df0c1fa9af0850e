import { RaftError, type RaftStore, type Transport } from 'raftbeat';
import { describe, expect, test, vi } from 'vitest';
import { A, B, C, H, L } from '../../support/constants.ts';
import { forbidUnhandledRejections } from '../../support/promises.ts';
import { NodeCluster } from '../../support/virtual/node-cluster.ts';
import { beat } from '../../support/virtual/requests.ts';

forbidUnhandledRejections();

describe('the error event', () => {
  test('is emitted on a follower that detects two leaders in the same term', async () => {
    const cluster = new NodeCluster();
    const { leader, followers } = await cluster.elect();
    const reply = await cluster.network.receive(followers[0].ip, beat(followers[1].ip, 1));
    expect(reply).toMatchObject({ code: 'CONFLICTING_LEADER', term: 1 });
    expect(followers[0].errors).toMatchObject([{ code: 'CONFLICTING_LEADER' }]);
    expect(followers[0].node.leader?.ip).toBe(leader.ip);
  });

  test("is emitted when a peer rejects the leader's heartbeat because the term already has another leader", async () => {
    const cluster = new NodeCluster();
    const { leader } = await cluster.elect();
    cluster.network.treat((from, to, { type }) =>
      from === leader.ip && type === 'beat' && to === cluster.peers.find((p) => p !== leader)!.ip
        ? { does: 'answer', reply: { code: 'CONFLICTING_LEADER', message: 'two leaders', term: 1 } }
        : null,
    );
    await cluster.advance(H + 5);
    expect(leader.errors).toMatchObject([{ code: 'CONFLICTING_LEADER' }]);
  });

  test.each(['beat', 'vote', 'transfer'] as const)(
    'is emitted when a node receives a `%s` request from a peer with the same node id',
    async (type) => {
      const cluster = new NodeCluster();
      await cluster.elect();
      const { errors } = cluster.peer(A);
      const reply = await cluster.network.receive(A, { ...beat(A, 3), type });
      expect(reply).toMatchObject({ code: 'DUPLICATE_PEER' });
      expect(errors).toMatchObject([{ code: 'DUPLICATE_PEER' }]);
      expect(cluster.node(A).term).toBe(1);
    },
  );

  test('is emitted when the transport reports an error, and the node keeps leading', async () => {
    const cluster = new NodeCluster([A]);
    const { transport, errors } = cluster.peer(A);
    const start = vi.spyOn(transport as Transport, 'start');
    await cluster.elect();
    const error = new RaftError('UNREACHABLE', 'the broker connection was closed');
    start.mock.lastCall?.[2]?.(error);
    await cluster.advance(H);
    expect([errors, cluster.leaders]).toEqual([[error], [A]]);
  });

  test('is emitted when the store reports that it was lost, and the node stops', async () => {
    const cluster = new NodeCluster([A]);
    const { store, transport, errors } = cluster.peer(A);
    const open = vi.spyOn(store as RaftStore, 'open');
    await cluster.elect();
    const error = new RaftError('STORE_FAILED', 'another process has taken over the store');
    open.mock.lastCall?.[1]?.(error);
    await cluster.advance(H);
    expect([errors, cluster.leaders, transport.isServing]).toEqual([[error], [], false]);
  });

  test('does not crash the process when no error listener is registered', async () => {
    const cluster = new NodeCluster([A, B, C], { listens: false });
    for (const { node } of cluster.peers) {
      node.on('makeLeader', () => {
        throw new Error('a listener');
      });
      node.on('makeLeader', async () => {
        throw new Error('a listener');
      });
    }
    const { leader, followers } = await cluster.elect();
    await cluster.network.receive(followers[0].ip, beat(followers[1].ip, 1));
    await cluster.network.receive(followers[0].ip, beat(followers[0].ip, 1));
    await cluster.advance(5 * L);
    expect(cluster.leaders).toEqual([leader.ip]);
    leader.store.saveFault = { how: 'reject', cause: new Error('full') };
    await cluster.network.receive(leader.ip, beat(followers[0].ip, 9));
    expect(leader.transport.isServing).toBe(false);
  });
});
