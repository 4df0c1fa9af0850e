import type { RaftRequest } from 'raftbeat';
import { describe, expect, test } from 'vitest';
import { A, B, C } from '../../support/constants.ts';
import { checkHosts, HostCluster } from '../../support/virtual/host-cluster.ts';
import { NodeCluster } from '../../support/virtual/node-cluster.ts';
import { beat, beats, peer, vote } from '../../support/virtual/requests.ts';

checkHosts();

describe('a host', () => {
  test("rejects a heartbeat if the sender is unknown or uses the receiver's id", async () => {
    const hosts = new HostCluster();
    await hosts.start();
    expect(await hosts.network.receive(A, beats({ ip: 'x:1' }))).toMatchObject({ code: 'UNKNOWN_PEER' });
    expect(await hosts.network.receive(A, beats({ ip: A }))).toMatchObject({ code: 'DUPLICATE_PEER' });
  });

  test("rejects a vote request if the sender is unknown or uses the receiver's id", async () => {
    const hosts = new HostCluster();
    await hosts.start();
    expect(await hosts.ask(A, 'g0', vote('x:1', 1))).toMatchObject({ code: 'UNKNOWN_PEER' });
    expect(await hosts.ask(A, 'g0', vote(A, 1))).toMatchObject({ code: 'DUPLICATE_PEER' });
    expect(hosts.site(A).errors.map(({ code }) => code)).toEqual(['DUPLICATE_PEER']);
  });

  test('answers a batch of requests, rejecting only the requests for unknown groups', async () => {
    const hosts = new HostCluster();
    await hosts.start();
    const requests = ['x', 'g0', 'y'].map((group) => ({ group, request: { type: 'peer' } as const }));
    expect(await hosts.network.receive(A, { type: 'groups', requests })).toMatchObject({
      replies: [{ code: 'UNKNOWN_GROUP' }, { ip: A, term: 0 }, { code: 'UNKNOWN_GROUP' }],
    });
  });

  test('rejects request types that only a RaftNode supports', async () => {
    const hosts = new HostCluster();
    await hosts.start();
    const requests: readonly RaftRequest[] = [
      vote(B, 1),
      beat(B, 1),
      { type: 'peer' },
      { type: 'leader' },
      { type: 'transfer', peer: peer(B) },
      { type: 'read', key: 'k' },
    ];
    for (const request of requests) {
      const reply = (await hosts.network.receive(A, request)) as { code: string; message: string };
      expect(reply.code).toBe('UNSUPPORTED');
      expect(reply.message).toContain(request.type);
    }
  });

  test('rejects malformed requests, and rejects all requests while it is stopped', async () => {
    const hosts = new HostCluster();
    await hosts.start();
    expect(await hosts.network.receive(A, { ...beats(), version: 'x' })).toMatchObject({
      code: 'BAD_REQUEST',
    });
    const { receive } = hosts.site(A).transport;
    await hosts.stop(hosts.site(A));
    expect(await receive?.({ type: 'state' }, 'test')).toMatchObject({ code: 'NOT_RUNNING' });
  });
});

test('a RaftNode rejects request types that only a RaftHost supports', async () => {
  const nodes = new NodeCluster();
  await nodes.start();
  for (const request of [beats(), { type: 'groups', requests: [] }])
    expect(await nodes.network.receive(A, request)).toMatchObject({ code: 'UNSUPPORTED' });
});

test('a host reports how many groups it has open and how many it leads', async () => {
  const hosts = new HostCluster([A, B, C], { groups: 30 });
  await hosts.spread();
  expect(await hosts.network.receive(A, { type: 'state' })).toEqual({
    ip: A,
    groups: 30,
    leads: 10,
    leaderless: 0,
    rejoining: false,
    startupWaitMs: 0,
    groupReport: expect.objectContaining({ leaderless: [], unopened: [] }),
    members: [A, B, C].map((ip) => ({ ip, priority: 1, observer: false })),
    health: hosts.site(A).raft.metrics().health,
  });
});
