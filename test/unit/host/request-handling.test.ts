import type { Member, RaftRequest } from 'raftbeat';
import { describe, expect, test } from 'vitest';
import type { GroupRequests } from '../../../src/core/messages.js';
import type { BeatsReply } from '../../../src/wire/replies.js';
import { A, B, C, H, IN_USE, L } from '../../support/constants.js';
import { settle } from '../../support/promises.js';
import { checkHosts, HostCluster, leads, namesOf } from '../../support/virtual/host-cluster.js';
import { LOSE } from '../../support/virtual/network.js';
import { NodeCluster } from '../../support/virtual/node-cluster.js';
import { beat, beats, peer, vote } from '../../support/virtual/requests.js';

checkHosts();

describe('a host', () => {
  test('rejects heartbeats from an unknown peer or from its own id', async () => {
    const hosts = new HostCluster();
    await hosts.start();
    expect(await hosts.network.receive(A, beats({ ip: 'x:1' }))).toMatchObject({ code: 'UNKNOWN_PEER' });
    expect(await hosts.network.receive(A, beats({ ip: A }))).toMatchObject({ code: 'DUPLICATE_PEER' });
  });

  test('rejects group requests from an unknown peer or from its own id', async () => {
    const hosts = new HostCluster();
    await hosts.start();
    expect(await hosts.ask(A, 'g0', vote('x:1', 1))).toMatchObject({ code: 'UNKNOWN_PEER' });
    expect(await hosts.ask(A, 'g0', vote(A, 1))).toMatchObject({ code: 'DUPLICATE_PEER' });
    expect(hosts.site(A).errors.map(({ code }) => code)).toEqual(['DUPLICATE_PEER']);
  });

  test('rejects requests for groups that are not open, but answers the rest of the batch', async () => {
    const hosts = new HostCluster();
    await hosts.start();
    const requests = ['x', 'g0', 'y'].map((group) => ({ group, request: { type: 'peer' } as const }));
    expect(await hosts.network.receive(A, { type: 'groups', requests })).toMatchObject({
      replies: [{ code: 'UNKNOWN_GROUP' }, { ip: A, term: 0 }, { code: 'UNKNOWN_GROUP' }],
    });
  });

  test('rejects request types that only nodes support', async () => {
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

test('a node rejects request types that only hosts support', async () => {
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
    members: [A, B, C].map((ip) => ({ ip, priority: 1, observer: false })),
    health: hosts.site(A).raft.metrics().health,
  });
});

describe('a coalesced heartbeat', () => {
  test("is answered with the list version and each group's rejection", async () => {
    const hosts = new HostCluster();
    await hosts.start();
    const led = [
      { group: 'g0', term: 3 },
      { group: 'x', term: 1 },
    ];
    const reply = (await hosts.network.receive(A, beats({ version: 7, led, sentAt: 5.5 }))) as BeatsReply;
    expect(reply).toMatchObject({
      sentAt: 5.5,
      version: 7,
      refused: [{ group: 'x', code: 'UNKNOWN_GROUP' }],
    });
    expect(hosts.group(A, 'g0').leader).toMatchObject({ ip: B, term: 3 });
    const gap = await hosts.network.receive(A, beats({ since: 9, version: 10, led: [] }));
    expect(gap).toMatchObject({ version: 7, refused: [] });
  });

  describe('with too many groups for one event loop turn', () => {
    const led = [
      ...namesOf(2_100).map((name) => ({ group: `x-${name}`, term: 1 })),
      { group: 'g0', term: 1 },
    ];

    /** Sends a heartbeat, and returns an object that will hold the reply. */
    async function sent(hosts: HostCluster) {
      const answer: { reply: BeatsReply | null } = { reply: null };
      await hosts.start();
      void hosts.network.receive(A, beats({ led })).then((reply) => {
        answer.reply = reply as BeatsReply;
      });
      await settle();
      return answer;
    }

    test('lets other messages be handled before it is answered', async () => {
      const hosts = new HostCluster();
      const answer = await sent(hosts);
      expect(await hosts.network.receive(A, { type: 'state' })).toMatchObject({ ip: A });
      expect(answer.reply).toBeNull();
      await hosts.advance(1);
      expect(answer.reply?.refused).toHaveLength(2_100);
      expect(hosts.group(A, 'g0').leader).toMatchObject({ ip: B, term: 1 });
    });

    test('skips groups that a later heartbeat removes from the list', async () => {
      const hosts = new HostCluster();
      const answer = await sent(hosts);
      void hosts.network.receive(A, beats({ since: 1, version: 2, led: [], unled: ['g0'] }));
      await hosts.advance(1);
      expect(answer.reply).toMatchObject({ version: 1 });
      expect(answer.reply?.refused).toHaveLength(2_100);
      expect(hosts.group(A, 'g0').leader).toBeNull();
    });
  });

  test('is rejected with the current term if it comes from an older term', async () => {
    const hosts = new HostCluster([A, B, C], { groups: 1 });
    hosts.site(A).store.states.set('g0', { ...IN_USE, term: 9 });
    await hosts.start();
    expect(await hosts.network.receive(A, beats())).toMatchObject({
      refused: [{ group: 'g0', code: 'OUT_OF_DATE', term: 9 }],
    });
  });

  test('carries the full list of groups to a restarted host without delay', async () => {
    const hosts = new HostCluster([A, B, C], { groups: 9, balance: false });
    await hosts.elect();
    const [first] = hosts.sites.filter(({ raft }) => leads(raft).length > 0);
    const other = hosts.sites.find((site) => site !== first)!;
    await hosts.stop(other);
    await hosts.advance(L);
    await other.raft.start();
    await hosts.advance(H + 5);
    for (const name of leads(first!.raft)) expect(other.raft.group(name).leader?.ip).toBe(first!.ip);
  });
});

test('a restarted host learns every leader even if the list of groups spans several messages', async () => {
  const followers = [B, C].map((ip) => ({ ip, priority: 0 }));
  const hosts = new HostCluster([A, ...followers], { groups: 0 });
  for (const name of namesOf(1_500).map((each) => `${each}${'\u7d44'.repeat(250)}`))
    for (const { raft, store } of hosts.sites) {
      raft.group(name);
      store.states.set(name, IN_USE);
    }
  const isTooLong = (request: RaftRequest): boolean => Buffer.byteLength(JSON.stringify(request)) > 2 ** 20;
  hosts.network.treat((_from, _to, request) => (isTooLong(request) ? LOSE : null));
  await hosts.elect();
  const back = hosts.site(B);
  await hosts.stop(back);
  await back.raft.start();
  await hosts.until(() => hosts.isLed(), L);
  expect(back.raft.groups.map(({ leader }) => leader?.ip)).toEqual(Array(1_500).fill(A));
});

describe('groups that start simultaneously', () => {
  const GROUPS = 4_500;

  /** Tracks the peak number of in-flight requests between hosts. */
  function watch(hosts: HostCluster): Map<string, number> {
    const open = new Map<string, number>();
    const peaks = new Map<string, number>();
    const { onLeaving } = hosts.network;
    hosts.network.onLeaving = (ip, request, reply) => {
      onLeaving(ip, request, reply);
      if (request.type !== 'groups' || reply !== undefined) return;
      const { to } = hosts.network.sent.at(-1)!;
      const link = `${ip} ${to}`;
      open.set(link, (open.get(link) ?? 0) + (request as GroupRequests).requests.length);
      peaks.set(link, Math.max(peaks.get(link) ?? 0, open.get(link)!));
    };
    hosts.network.treat((from, to, request) => {
      if (request.type !== 'groups') return null;
      const closed = (reply: unknown): unknown => {
        open.set(`${from} ${to}`, open.get(`${from} ${to}`)! - request.requests.length);
        return reply;
      };
      return { does: 'carry', replyMs: 20, alter: closed };
    });
    return peaks;
  }

  test.each<readonly [string, readonly (string | Member)[]]>([
    ['three hosts', [A, B, C]],
    [
      'three hosts and two observers',
      [A, B, C, { ip: 'd:1', observer: true }, { ip: 'e:1', observer: true }],
    ],
  ])('campaign in batches, so that their elections do not time out: %s', async (_, members) => {
    const hosts = new HostCluster(members, { groups: GROUPS });
    const peaks = watch(hosts);
    await hosts.start();
    await hosts.until(() => hosts.isLed(), 20 * L);
    expect(peaks.size).toBeGreaterThan(0);
    for (const peak of peaks.values()) expect(peak).toBeLessThan(1_300);
  });

  test('are not delayed by one unresponsive host', async () => {
    const hosts = new HostCluster([A, B, C], { groups: 1_500 });
    hosts.network.treat((from, to) => (from === C || to === C ? LOSE : null));
    await hosts.start();
    const responsive = [hosts.site(A), hosts.site(B)];
    await hosts.until(() => hosts.isLed(responsive), 10 * L);
    expect(responsive.flatMap(({ raft }) => leads(raft))).toHaveLength(1_500);
  });
});
