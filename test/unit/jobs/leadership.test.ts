import type { PeerSnapshot } from 'raftbeat';
import { describe, expect, test } from 'vitest';
import { A, B, C, DEADLINE, H, L, LATENCY, LEASE } from '../../support/constants.ts';
import { forbidUnhandledRejections, outcome, settle } from '../../support/promises.ts';
import { HOLD, LOSE } from '../../support/virtual/network.ts';
import { NodeCluster } from '../../support/virtual/node-cluster.ts';
import { beat } from '../../support/virtual/requests.ts';

forbidUnhandledRejections();

describe('leadership', () => {
  test('is not claimed by a node before start()', () => {
    const { node } = new NodeCluster().peer(A);
    expect([node.ip, node.state, node.term, node.leader, node.fencingToken, node.isLeader()]).toEqual([
      A,
      'FOLLOWER',
      0,
      null,
      null,
      false,
    ]);
    expect(node.peers.map(({ ip }) => ip)).toEqual([A, B, C]);
  });

  test('goes to exactly one node, and all nodes agree on the leader', async () => {
    const cluster = new NodeCluster();
    const { leader, followers } = await cluster.elect();
    expect(cluster.leaders).toEqual([leader.ip]);
    expect([leader.node.state, leader.node.term, leader.node.fencingToken]).toEqual(['LEADER', 1, 1]);
    for (const { node } of followers) {
      expect([node.state, node.term, node.fencingToken]).toEqual(['FOLLOWER', 1, null]);
      expect(node.leader).toMatchObject({ ip: leader.ip, term: 1, state: 'LEADER' });
    }
    expect(leader.node.leader).toMatchObject({ ip: leader.ip, term: 1, state: 'LEADER' });
    expect(cluster.tooEarly).toEqual([]);
  });

  test('stays with the same node as long as nothing fails', async () => {
    const cluster = new NodeCluster();
    const { leader } = await cluster.elect();
    await cluster.advance(50 * L);
    expect(cluster.leaders).toEqual([leader.ip]);
    expect(cluster.peers.map(({ node }) => node.term)).toEqual([1, 1, 1]);
    expect(cluster.peers.flatMap(({ errors }) => errors)).toEqual([]);
  });

  test('does not begin until the election winner holds a lease', async () => {
    const cluster = new NodeCluster();
    cluster.network.treat((_from, _to, { type }) => (type === 'beat' ? HOLD : null));
    await cluster.start();
    await cluster.until(() => cluster.peers.some(({ node }) => node.state === 'LEADER'));
    const winner = cluster.peers.find(({ node }) => node.state === 'LEADER')!;
    expect([winner.node.isLeader(), winner.node.leader, winner.node.fencingToken]).toEqual([
      false,
      null,
      null,
    ]);
    const waiting = winner.node.waitForLeader();
    expect(await outcome(waiting)).toBe('pending');
    cluster.network.release();
    await cluster.advance(2 * LATENCY);
    expect([winner.node.isLeader(), winner.node.leader?.ip, winner.node.fencingToken]).toEqual([
      true,
      winner.ip,
      1,
    ]);
    expect((await waiting).ip).toBe(winner.ip);
  });

  test('expires one lease duration after the last acknowledged heartbeat was sent', async () => {
    const cluster = new NodeCluster();
    const { leader } = await cluster.elect();
    await cluster.advance(5 * H);
    cluster.network.isolate(leader.ip);
    const last = cluster.answered(cluster.peers.find((peer) => peer !== leader)!.ip, 'beat').at(-1)!;
    const sentAt = last.at - LATENCY;
    expect(leader.node.leaseLeftMs).toBeCloseTo(sentAt + LEASE - cluster.now, 6);
    await cluster.advance(sentAt + Math.floor(LEASE) - cluster.now);
    expect(leader.node.leaseLeftMs).toBeCloseTo(LEASE - Math.floor(LEASE), 6);
    expect([leader.node.isLeader(), leader.node.leader?.ip, leader.node.fencingToken]).toEqual([
      true,
      leader.ip,
      1,
    ]);
    await cluster.advance(1);
    expect([leader.node.isLeader(), leader.node.leader, leader.node.fencingToken]).toEqual([
      false,
      null,
      null,
    ]);
    expect(leader.node.state).toBe('FOLLOWER');
    expect(leader.node.leaseLeftMs).toBe(0);
  });

  test('`leaseLeftMs` is 0 on followers and on nodes that are not running', async () => {
    const cluster = new NodeCluster();
    expect(cluster.node(A).leaseLeftMs).toBe(0);
    const { leader, followers } = await cluster.elect();
    expect(followers.map(({ node }) => node.leaseLeftMs)).toEqual([0, 0]);
    expect(leader.node.leaseLeftMs).toBeGreaterThan(0);
    const stopped = leader.node.stop();
    await cluster.advance(L);
    await stopped;
    expect(leader.node.leaseLeftMs).toBe(0);
  });

  test('is never held by two nodes at once, even when the leader is partitioned and then reconnects', async () => {
    const cluster = new NodeCluster();
    const { leader } = await cluster.elect();
    const heal = cluster.network.isolate(leader.ip);
    const seen: number[] = [];
    await cluster.until(() => {
      seen.push(cluster.leaders.length);
      return cluster.leaders.length === 1 && cluster.leaders[0] !== leader.ip;
    });
    heal();
    await cluster.until(() => leader.node.leader !== null);
    expect(Math.max(...seen)).toBe(1);
    expect(cluster.leaders).toEqual([leader.node.leader!.ip]);
    expect(cluster.tooEarly).toEqual([]);
  });

  test('is immediate in a single-node cluster, with an unlimited lease', async () => {
    const cluster = new NodeCluster([A]);
    await cluster.start();
    expect(await cluster.until(() => cluster.node(A).isLeader())).toBe(0);
    await cluster.advance(100 * L);
    expect(cluster.node(A).isLeader()).toBe(true);
    expect(cluster.node(A).leaseLeftMs).toBe(Number.POSITIVE_INFINITY);
  });

  test('is kept by a partitioned leader under the Nacos rules, because those rules have no leases', async () => {
    let draws = 0;
    const cluster = new NodeCluster([A, B, C], { rules: 'nacos', random: () => (++draws * 0.37) % 1 });
    const { leader } = await cluster.elect();
    cluster.network.isolate(leader.ip);
    await cluster.advance(10 * L);
    expect(leader.node.isLeader()).toBe(true);
    expect(leader.node.leaseLeftMs).toBe(Number.POSITIVE_INFINITY);
    expect(cluster.leaders).toHaveLength(2);
    await expect(leader.node.resign()).rejects.toMatchObject({ code: 'UNSUPPORTED' });
  });
});

test('under the Nacos rules, a candidate that gets no replies waits at least one election timeout before it retries', async () => {
  const cluster = new NodeCluster([A, B, C], { rules: 'nacos', random: () => 0.5 });
  cluster.network.treat(() => LOSE);
  const { node } = cluster.peer(A);
  await node.start();
  await cluster.until(() => node.term === 1);
  await cluster.advance(L - 1);
  expect(node.term).toBe(1);
  await cluster.until(() => node.term === 2, H);
});

describe('waitForLeader()', () => {
  test('resolves at once when the leader is known', async () => {
    const cluster = new NodeCluster();
    const { leader, followers } = await cluster.elect();
    for (const { node } of [leader, ...followers]) {
      const waiting = node.waitForLeader();
      expect(await outcome(waiting)).toBe('resolved');
      expect((await waiting).ip).toBe(leader.ip);
    }
  });

  test('resolves for every waiting caller once a leader is elected, even if called before start()', async () => {
    const cluster = new NodeCluster();
    const { node } = cluster.peer(B);
    const waiting = [node.waitForLeader(), node.waitForLeader({ signal: new AbortController().signal })];
    expect(await outcome(Promise.race(waiting))).toBe('pending');
    const { leader } = await cluster.elect();
    expect((await Promise.all(waiting)).map(({ ip }) => ip)).toEqual([leader.ip, leader.ip]);
  });

  test('rejects if its signal is aborted before or during the wait', async () => {
    const cluster = new NodeCluster();
    const { node } = cluster.peer(A);
    await node.start();
    const reason = new Error('enough');
    await expect(node.waitForLeader({ signal: AbortSignal.abort(reason) })).rejects.toMatchObject({
      code: 'ABORTED',
      cause: reason,
    });
    const aborter = new AbortController();
    const waiting = node.waitForLeader({ signal: aborter.signal });
    const other = node.waitForLeader();
    expect(await outcome(waiting)).toBe('pending');
    aborter.abort(reason);
    await expect(waiting).rejects.toMatchObject({ code: 'ABORTED', cause: reason });
    expect(await outcome(other)).toBe('pending');
    await cluster.elect();
    expect(await outcome(other)).toBe('resolved');
  });

  test('rejects if the node is stopped during the wait', async () => {
    const cluster = new NodeCluster();
    const { node } = cluster.peer(A);
    await node.start();
    const waiting = node.waitForLeader();
    waiting.catch(() => {});
    await node.stop();
    await expect(waiting).rejects.toMatchObject({ code: 'NOT_RUNNING' });
  });

  test('rejects with the fatal error if the node fails during the wait', async () => {
    const cluster = new NodeCluster();
    const { node, store } = cluster.peer(A);
    await node.start();
    const waiting = node.waitForLeader();
    waiting.catch(() => {});
    store.saveFault = { how: 'reject', cause: new Error('full') };
    await cluster.network.receive(A, beat(B, 1));
    await expect(waiting).rejects.toMatchObject({ code: 'STORE_FAILED' });
  });

  test("removes its listener from the caller's abort signal after resolving", async () => {
    const cluster = new NodeCluster();
    const listening = new Set<unknown>();
    const { signal } = new AbortController();
    const add = signal.addEventListener.bind(signal);
    const remove = signal.removeEventListener.bind(signal);
    signal.addEventListener = (type: string, run: (event: Event) => void) => {
      listening.add(run);
      add(type, run);
    };
    signal.removeEventListener = (type: string, run: (event: Event) => void) => {
      listening.delete(run);
      remove(type, run);
    };
    const waiting = cluster.node(A).waitForLeader({ signal });
    expect(listening.size).toBe(1);
    await cluster.elect();
    await waiting;
    expect(listening.size).toBe(0);
  });
});

describe('resign()', () => {
  const broken = new Error('broken');
  const throwing = {
    get ip(): never {
      throw broken;
    },
  };

  test('resolves with the id of the new leader', async () => {
    const cluster = new NodeCluster();
    const { leader } = await cluster.elect();
    await cluster.advance(2 * H);
    const resigned = leader.node.resign();
    await settle();
    expect([leader.node.isLeader(), leader.node.leader, leader.node.state]).toEqual([
      false,
      null,
      'FOLLOWER',
    ]);
    await cluster.until(() => cluster.leaders.length === 1, H);
    const target = await resigned;
    expect(cluster.leaders).toEqual([target]);
    expect(target).not.toBe(leader.ip);
    expect(cluster.node(target).fencingToken).toBe(2);
    expect(cluster.tooEarly).toEqual([]);
  });

  test.each([0, 1])('transfers leadership to the requested follower (follower index: %i)', async (at) => {
    const cluster = new NodeCluster();
    const { leader, followers } = await cluster.elect();
    const target = followers[at as 0 | 1].ip;
    const resigned = leader.node.resign(target);
    await cluster.until(() => cluster.leaders.length === 1, H);
    expect(await resigned).toBe(target);
    expect(cluster.leaders).toEqual([target]);
  });

  test.each([undefined, 0, 1])(
    'can be sent as an admin command, which returns the new leader (target follower: %s)',
    async (at) => {
      const cluster = new NodeCluster();
      const { leader, followers } = await cluster.elect();
      await cluster.advance(2 * H);
      const to = at === undefined ? {} : { to: followers[at as 0 | 1].ip };
      const reply = cluster.network.receive(leader.ip, { type: 'resign', ...to });
      await cluster.until(() => cluster.leaders.some((ip) => ip !== leader.ip), H);
      expect(await reply).toEqual({ successor: cluster.leaders[0] });
      expect({ to: cluster.leaders[0] }).toMatchObject(to);
    },
  );

  test('fails if the admin command is sent to a follower or names an unknown successor', async () => {
    const cluster = new NodeCluster();
    const { leader, followers } = await cluster.elect();
    const answers = await Promise.all([
      cluster.network.receive(followers[0].ip, { type: 'resign' }),
      cluster.network.receive(leader.ip, { type: 'resign', to: 'nobody:1' }),
    ]);
    expect(answers).toMatchObject([{ code: 'NOT_LEADER' }, { code: 'BAD_TARGET' }]);
    expect(cluster.leaders).toEqual([leader.ip]);
  });

  test('rejects on a follower', async () => {
    const cluster = new NodeCluster();
    const { followers } = await cluster.elect();
    await expect(followers[0].node.resign()).rejects.toMatchObject({ code: 'NOT_LEADER' });
  });

  test('rejects before start()', async () => {
    await expect(new NodeCluster().node(A).resign()).rejects.toMatchObject({ code: 'NOT_RUNNING' });
  });

  test('rejects in a single-node cluster, and the node stays the leader', async () => {
    const cluster = new NodeCluster([A]);
    const { leader } = await cluster.elect();
    await expect(leader.node.resign()).rejects.toMatchObject({ code: 'BAD_TARGET' });
    expect(leader.node.isLeader()).toBe(true);
  });

  test('rejects an ineligible target, such as an observer, without giving up leadership', async () => {
    const cluster = new NodeCluster([
      { ip: A, priority: 9 },
      { ip: B, priority: 0 },
      { ip: C, observer: true },
      { ip: 'd:1', priority: 5 },
    ]);
    const { leader } = await cluster.elect();
    expect(leader.ip).toBe(A);
    for (const target of [A, 'nobody:1', '', C, B]) {
      await expect(leader.node.resign(target)).rejects.toMatchObject({ code: 'BAD_TARGET' });
      expect([leader.node.isLeader(), leader.node.fencingToken]).toEqual([true, 1]);
    }
    expect(cluster.sent(A, 'transfer')).toEqual([]);
    const resigned = leader.node.resign('d:1');
    await cluster.until(() => cluster.node('d:1').isLeader(), H);
    expect(await resigned).toBe('d:1');
  });

  test.each([
    ['lost', LOSE, { code: 'TIMEOUT' }],
    ['rejected by the transport', { does: 'reject', cause: broken }, { code: 'UNREACHABLE', cause: broken }],
    [
      'refused',
      { does: 'answer', reply: { code: 'REFUSED_TRANSFER', message: 'no' } },
      { code: 'REFUSED_TRANSFER' },
    ],
    ['answered with nonsense', { does: 'answer', reply: 'ok' }, { code: 'BAD_REPLY' }],
    [
      'answered with an object that throws',
      { does: 'answer', reply: throwing },
      { code: 'INTERNAL', cause: broken },
    ],
  ] as const)(
    'rejects if the transfer request is %s, but the leader still steps down',
    async (_, treatment, error) => {
      const cluster = new NodeCluster();
      const { leader } = await cluster.elect();
      const heal = cluster.network.treat((_from, _to, { type }) => (type === 'transfer' ? treatment : null));
      const resigned = leader.node.resign();
      resigned.catch(() => {});
      await cluster.advance(DEADLINE);
      await expect(resigned).rejects.toMatchObject(error);
      expect(leader.node.isLeader()).toBe(false);
      heal();
      await cluster.until(() => cluster.leaders.length === 1);
      expect(cluster.leaders).not.toContain(leader.ip);
    },
  );

  test('sends only one transfer request when called twice concurrently', async () => {
    const cluster = new NodeCluster();
    const { leader } = await cluster.elect();
    const [first, second] = [leader.node.resign(), leader.node.resign()];
    await expect(second).rejects.toMatchObject({ code: 'NOT_LEADER' });
    await cluster.advance(H);
    expect(await outcome(first)).toBe('resolved');
    expect(cluster.sent(leader.ip, 'transfer')).toHaveLength(1);
  });

  test('if its transfer request gets no reply, a later stop() waits for the request to time out', async () => {
    const cluster = new NodeCluster();
    const { leader } = await cluster.elect();
    cluster.network.treat((_from, _to, { type }) => (type === 'transfer' ? LOSE : null));
    const resigned = leader.node.resign();
    resigned.catch(() => {});
    await settle();
    const stopped = leader.node.stop();
    await cluster.advance(L / 2);
    expect(leader.transport.stops).toBe(0);
    await cluster.advance(L / 2);
    await stopped;
    await expect(resigned).rejects.toMatchObject({ code: 'TIMEOUT' });
  });
});

test('modifying the objects returned by `node.peers` and `node.leader` does not affect the node', async () => {
  const cluster = new NodeCluster();
  const { leader } = await cluster.elect();
  for (const known of [...leader.node.peers, leader.node.leader] as {
    -readonly [K in keyof PeerSnapshot]: PeerSnapshot[K];
  }[]) {
    known.term = 99;
    known.state = 'CANDIDATE';
  }
  await cluster.advance(2 * L);
  expect(cluster.leaders).toEqual([leader.ip]);
  expect(leader.node.peers.map(({ term }) => term)).toEqual([1, 1, 1]);
});

test('if a process pauses right after winning an election and its lease expires, elect() stays pending', async () => {
  const cluster = new NodeCluster();
  let blocked = '';
  for (const { ip, node, host } of cluster.peers)
    node.on('makeLeader', ({ leader }) => {
      if (leader.ip !== ip || blocked !== '') return;
      blocked = ip;
      const now = host.now.bind(host);
      host.now = () => now() + 2 * L;
    });
  const elected = new Map(cluster.peers.map(({ ip, node }) => [ip, node.elect()]));
  await cluster.until(() => blocked !== '');
  expect(await outcome(elected.get(blocked) as Promise<unknown>)).toBe('pending');
});
