import { type RaftMetrics, RaftNode, type SentMetrics } from 'raftbeat';
import { describe, expect, test } from 'vitest';
import { RaftController } from '../../../src/node/controller.ts';
import { A, B, C, DEADLINE, H, L, LATENCY, LEASE } from '../../support/constants.ts';
import { forbidUnhandledRejections, gate, settle } from '../../support/promises.ts';
import { withLateMember } from '../../support/virtual/late-member.ts';
import { LOSE, type Treatment } from '../../support/virtual/network.ts';
import { electedCluster, NodeCluster } from '../../support/virtual/node-cluster.ts';
import { beat } from '../../support/virtual/requests.ts';

forbidUnhandledRejections();

const NOTHING_SENT = { answered: 0, refused: 0, timedOut: 0, failed: 0 };

describe('metrics()', () => {
  test('reports zero counters and no leader before the first start()', () => {
    const never = {
      roundTripMs: null,
      smoothedRoundTripMs: null,
      silentMs: null,
      problem: null,
      matchSeq: null,
      isLearner: false,
    };
    expect(
      new RaftNode({ ip: A, members: [A, B], transport: new NodeCluster().peer(A).transport }).metrics(),
    ).toEqual({
      ip: A,
      isRunning: false,
      isLeader: false,
      state: 'FOLLOWER',
      term: 0,
      leader: null,
      leaderSinceMs: null,
      health: {
        ok: false,
        text: `${A} is stopped`,
        failuresTolerated: null,
        missing: [],
        nonVoting: [],
        eventLoopDelay: null,
        jobFaults: [],
      },
      leaseLeftMs: 0,
      leaderTimeoutMs: 500,
      rejoining: false,
      learning: false,
      queueLength: 0,
      callsWaiting: 0,
      last: { term: 0, seq: 0 },
      committed: { term: 0, seq: 0 },
      datums: 0,
      writes: {},
      reads: {},
      leaderChanges: 0,
      electionsBegun: 0,
      electionsWon: 0,
      leadershipsLost: 0,
      sent: {},
      received: {},
      saves: { count: 0, totalMs: 0, longestMs: 0 },
      errors: {},
      peers: [{ ip: B, state: 'FOLLOWER', term: 0, isVoter: true, ...never }],
      changes: [],
    } satisfies RaftMetrics);
  });

  test('returns a JSON-serializable object', async () => {
    const { cluster, leader } = await electedCluster({ registry: true });
    const metrics = leader.node.metrics();
    const copy = JSON.parse(JSON.stringify(metrics));
    cluster.network.isolate(leader.ip);
    await cluster.advance(3 * L);
    expect(metrics).toEqual(copy);
    expect(leader.node.metrics()).not.toEqual(copy);
  });

  test('reports the leader on every node, but the remaining lease only on the leader', async () => {
    const cluster = new NodeCluster();
    const heardAt = new Map<string, number>();
    for (const { ip, node, host } of cluster.peers)
      node.on('makeLeader', () => void heardAt.set(ip, host.wallNow()));
    const { leader } = await cluster.elect();
    await cluster.advance(H + 1.5);
    for (const { ip, node } of cluster.peers) {
      const { isRunning, isLeader, state, term, leader: known, leaderSinceMs, leaseLeftMs } = node.metrics();
      expect([isRunning, isLeader, state, term, known]).toEqual([
        true,
        ip === leader.ip,
        node.state,
        1,
        leader.ip,
      ]);
      expect(leaderSinceMs).toBe(heardAt.get(ip));
      if (ip !== leader.ip) expect(leaseLeftMs).toBe(0);
    }
    const { leaseLeftMs } = leader.node.metrics();
    expect(leaseLeftMs).toBeGreaterThan(LEASE - H - 2 * LATENCY);
    expect(leaseLeftMs).toBeLessThanOrEqual(LEASE);
  });

  test('reports no lease and no leader as soon as the lease expires', async () => {
    const { cluster, leader } = await electedCluster();
    leader.host.stall();
    await cluster.advance(2 * L);
    expect(leader.node.metrics()).toMatchObject({
      state: 'LEADER',
      isLeader: false,
      leader: null,
      leaderSinceMs: null,
      leaseLeftMs: 0,
    });
  });

  test.each([
    ['alone', {}],
    ['under the Nacos rules', { rules: 'nacos' } as const],
  ])('reports an unlimited lease for a node that leads %s', async (_, options) => {
    const cluster = new NodeCluster([A], options);
    await cluster.elect();
    expect(cluster.node(A).metrics()).toMatchObject({ isLeader: true, leaseLeftMs: null });
  });

  test('counts elections and leader changes, and lists the recent leader changes', async () => {
    const { cluster, leader, followers } = await electedCluster();
    const heal = cluster.network.isolate(leader.ip);
    await cluster.until(() => cluster.leaders.length === 1 && cluster.leaders[0] !== leader.ip);
    await cluster.advance(H);
    heal();
    await cluster.advance(H);
    const next = cluster.leaders[0];
    const counted = cluster.peers.map(({ ip, node }) => {
      const { leaderChanges, electionsBegun, electionsWon, leadershipsLost } = node.metrics();
      return [ip, leaderChanges, electionsBegun, electionsWon, leadershipsLost];
    });
    const third = followers.find(({ ip }) => ip !== next)?.ip;
    expect(new Set(counted)).toEqual(
      new Set([
        [leader.ip, 2, 1, 1, 1],
        [next, 2, 1, 1, 0],
        [third, 2, 0, 0, 0],
      ]),
    );
    const { changes } = leader.node.metrics();
    expect(changes.map((change) => [change.leader, change.term])).toEqual([
      [leader.ip, 1],
      [null, 1],
      [next, 2],
    ]);
    expect(changes.map(({ atMs }) => atMs)).toEqual(
      changes.map(({ atMs }) => atMs).toSorted((a, b) => a - b),
    );
  });

  test('keeps the last 20 leader changes', async () => {
    const { cluster, leader } = await electedCluster();
    for (let term = 2; term < 30; term++) await cluster.network.receive(leader.ip, beat(B, term));
    const terms = leader.node.metrics().changes.map(({ term }) => term);
    expect([terms.length, terms.at(-1)]).toEqual([20, 29]);
  });

  test('reports `rejoining: true` on a node that started with an empty store', async () => {
    const cluster = new NodeCluster([A, B, C], { stored: null });
    await cluster.node(A).start();
    expect(cluster.node(A).metrics().rejoining).toBe(true);
  });

  test("reports a node's learner status both on the learner and on the leader", async () => {
    const cluster = await withLateMember();
    const leader = cluster.leaders[0] ?? '';
    expect([A, B, C].map((ip) => cluster.node(ip).metrics().learning)).toEqual([false, false, true]);
    const { peers } = cluster.node(leader).metrics();
    expect(peers.map(({ ip, isLearner }) => [ip, isLearner])).toEqual([
      [leader === A ? B : A, false],
      [C, true],
    ]);
  });

  test('keeps its counters across a restart', async () => {
    const cluster = new NodeCluster([A]);
    const { node } = cluster.peer(A);
    await cluster.elect();
    await node.stop();
    expect(node.metrics()).toMatchObject({
      isRunning: false,
      isLeader: false,
      leader: null,
      leaderSinceMs: null,
      leaderChanges: 1,
      term: 1,
    });
    await node.start();
    await cluster.until(() => node.isLeader());
    expect(node.metrics()).toMatchObject({ isRunning: true, leaderChanges: 2, electionsWon: 2, term: 2 });
  });
});

describe('the health in metrics()', () => {
  test('gives a silent peer time to respond to a new leader before it reports the peer as missing', async () => {
    const cluster = new NodeCluster([{ ip: A, priority: 2 }, B, C]);
    cluster.network.treat((from, to) => (from === C || to === C ? LOSE : null));
    await cluster.start();
    await cluster.until(() => cluster.leaders.includes(A));
    await cluster.advance(H);
    expect(cluster.node(A).metrics().health.missing).toEqual([]);
    await cluster.advance(L);
    expect(cluster.node(A).metrics().health.missing).toEqual([C]);
  });

  test('says what a new cluster needs if members are missing at the first start', async () => {
    const cluster = new NodeCluster([A, B, C], { stored: null });
    await cluster.node(A).start();
    await cluster.advance(5 * L);
    expect(cluster.node(A).metrics().health.text).toContain('A new cluster needs every member running');
  });

  test('reports a handover only until the lease expires', async () => {
    const { cluster, leader } = await electedCluster();
    void leader.node.whileLeader(() => gate().shut, { name: 'poll' });
    await cluster.advance(H);
    void leader.node.stop();
    await cluster.advance(H);
    expect(leader.node.metrics().health.text).toContain('It is waiting for the whileLeader job "poll"');
    cluster.network.isolate(leader.ip);
    await cluster.advance(L);
    expect(leader.node.metrics().health.text).toMatch(/^There is no leader/);
  });
});

describe('request metrics', () => {
  const TREATMENTS: readonly (readonly [keyof SentMetrics, Treatment])[] = [
    ['answered', { does: 'carry' }],
    ['refused', { does: 'answer', reply: { code: 'BUSY', message: 'too many' } }],
    ['timedOut', LOSE],
    ['failed', { does: 'reject', cause: new Error('reset') }],
    ['failed', { does: 'throw', cause: new Error('reset') }],
  ];

  test.each(TREATMENTS)(
    'count each outbound request by its type and outcome (outcome: %s)',
    async (outcome, treatment) => {
      const { cluster, leader, followers } = await electedCluster();
      const { beat: before = NOTHING_SENT, ...others } = leader.node.metrics().sent;
      const heal = cluster.network.treat((from, to) =>
        from === leader.ip && to === followers[0].ip ? treatment : null,
      );
      await cluster.advance(H);
      heal();
      await cluster.advance(DEADLINE);
      const { beat: after = NOTHING_SENT, ...othersAfter } = leader.node.metrics().sent;
      const names = Object.keys(NOTHING_SENT) as (keyof SentMetrics)[];
      const changed = names.filter((name) => after[name] > before[name]);
      expect(changed).toEqual([...new Set(['answered', outcome])]);
      if (outcome !== 'answered') expect(after[outcome] - before[outcome]).toBe(1);
      expect(othersAfter).toEqual(others);
      expect(others).toEqual({ vote: { ...NOTHING_SENT, answered: 4 } });
    },
  );

  test('count inbound requests by type and outcome', async () => {
    const { cluster, followers } = await electedCluster();
    const [{ ip, node }] = followers;
    const before = node.metrics().received;
    await cluster.network.receive(ip, beat(cluster.leaders[0] ?? '', 0));
    await cluster.network.receive(ip, { type: 'state' });
    await cluster.network.receive(ip, { type: 'x'.repeat(9) });
    await cluster.network.receive(ip, null);
    const after = node.metrics().received;
    expect(before.beat?.refused).toBe(0);
    expect(after).toEqual({
      ...before,
      beat: { answered: before.beat?.answered, refused: 1 },
      state: { answered: 1, refused: 0 },
      unknown: { answered: 0, refused: 2 },
    });
  });

  test('report the latest and the smoothed heartbeat round-trip time', async () => {
    const { cluster, leader, followers } = await electedCluster();
    const linkOf = (ip: string) => leader.node.metrics().peers.find((peer) => peer.ip === ip);
    const [{ ip }] = followers;
    expect(linkOf(ip)).toMatchObject({ roundTripMs: 2 * LATENCY, smoothedRoundTripMs: 2 * LATENCY });
    let slow = 1;
    cluster.network.treat((_, to) => (to === ip && slow-- > 0 ? { does: 'carry', replyMs: 9 } : null));
    await cluster.until(() => linkOf(ip)?.roundTripMs === 10);
    expect(linkOf(ip)).toMatchObject({ smoothedRoundTripMs: 3 });
    expect(linkOf(followers[1].ip)).toMatchObject({ roundTripMs: 2, smoothedRoundTripMs: 2 });
  });

  test('report the time since a peer last replied', async () => {
    const { cluster, leader, followers } = await electedCluster();
    const [{ ip }] = followers;
    cluster.network.isolate(ip);
    await cluster.advance(7 * H);
    const [silent, other] = [ip, followers[1].ip].map(
      (each) => leader.node.metrics().peers.find((peer) => peer.ip === each)?.silentMs ?? -1,
    );
    expect(silent).toBeGreaterThanOrEqual(7 * H - 2 * LATENCY);
    expect(other).toBeLessThanOrEqual(H);
  });
});

describe('store metrics', () => {
  test('report the number and duration of saves', async () => {
    const { cluster, followers } = await electedCluster();
    const [{ node, store, ip }] = followers;
    const before = node.metrics().saves;
    expect(before).toEqual({ count: store.asked.length, totalMs: 0, longestMs: 0 });
    for (const [term, ms] of [
      [5, 30],
      [6, 20],
    ] as const) {
      store.hangs = true;
      const answered = cluster.network.receive(ip, beat(B === ip ? A : B, term));
      await cluster.advance(ms);
      expect(node.metrics().queueLength).toBeGreaterThan(0);
      store.release();
      await answered;
    }
    expect(node.metrics().saves).toEqual({ count: before.count + 2, totalMs: 50, longestMs: 30 });
    expect(node.metrics().queueLength).toBe(0);
  });

  test('count a failed save as an error, not as a save', async () => {
    const { cluster, followers } = await electedCluster();
    const [{ node, store, ip }] = followers;
    const { count } = node.metrics().saves;
    store.saveFault = { how: 'reject', cause: new Error('full') };
    await cluster.network.receive(ip, beat(B === ip ? A : B, 5));
    await settle();
    expect(node.metrics()).toMatchObject({ saves: { count }, errors: { STORE_FAILED: 1 }, isRunning: false });
  });
});

test('metrics() counts errors by code, with or without an error listener', async () => {
  const { cluster, leader, followers } = await electedCluster({ listens: false });
  const [{ node, ip }] = followers;
  node.on('leaderLost', () => {
    throw new Error('a listener');
  });
  await cluster.network.receive(ip, beat(followers[1].ip, 1));
  await cluster.network.receive(ip, beat(followers[1].ip, 1));
  cluster.network.isolate(leader.ip);
  await cluster.advance(3 * L);
  expect(node.metrics().errors).toEqual({ CONFLICTING_LEADER: 2, LISTENER_FAILED: 1 });
});

describe('registry metrics', () => {
  test('report the key count, revisions and follower progress', async () => {
    const { cluster, leader, followers } = await electedCluster({ registry: true });
    const [, cut] = followers;
    cluster.network.isolate(cut.ip);
    const published = leader.node.publish('k', 1);
    await cluster.advance(H);
    await published;
    const { last, committed, datums, peers } = leader.node.metrics();
    expect([last, committed, datums]).toEqual([{ term: 1, seq: 2 }, { term: 1, seq: 2 }, 2]);
    expect(peers.map(({ ip, matchSeq }) => [ip, matchSeq])).toEqual(
      [...followers].map(({ ip }) => [ip, ip === cut.ip ? 1 : 2]),
    );
    expect(followers[0].node.metrics()).toMatchObject({
      datums: 2,
      committed: { term: 1, seq: 2 },
      peers: [{ matchSeq: null }, { matchSeq: null }],
    });
  });

  test('count reads and writes by outcome, and report the number of pending calls', async () => {
    const { cluster, leader, followers } = await electedCluster({ registry: true });
    const [{ node }] = followers;
    const calls = [
      node.publish('k', 1),
      node.remove('k'),
      node.publish('k', 2, { ifTimestamp: 7 }),
      node.readDatum('k'),
      leader.node.publish('l', 1),
    ];
    const ended = Promise.allSettled(calls);
    await cluster.advance(H);
    await ended;
    expect(node.metrics()).toMatchObject({ writes: { ok: 2, CONFLICT: 1 }, reads: { ok: 1 } });
    for (const { ip } of followers) cluster.network.isolate(ip);
    const open = leader.node.publish('l', 2).catch(() => {});
    await settle();
    expect(leader.node.metrics()).toMatchObject({ writes: { ok: 1 }, callsWaiting: 1 });
    await cluster.advance(2 * L);
    await open;
    expect(leader.node.metrics()).toMatchObject({ writes: { ok: 1, OUTCOME_UNKNOWN: 1 }, callsWaiting: 0 });
    await leader.node.readDatum('l').catch(() => {});
    expect(leader.node.metrics().reads).toEqual({ NO_LEADER: 1 });
  });

  test('under the Nacos rules, the `datums` metric counts the stored keys', async () => {
    const cluster = new NodeCluster([A], { rules: 'nacos' });
    await cluster.elect();
    await cluster.node(A).nacos.publish('com.alibaba.nacos.naming.domains.meta.public##a', { name: 'a' });
    expect(cluster.node(A).metrics().datums).toBe(1);
  });
});

describe('a metrics request', () => {
  test('is answered even while the node is waiting for a save to its store', async () => {
    const { cluster, followers } = await electedCluster();
    const [{ node, store, ip }] = followers;
    store.hangs = true;
    void cluster.network.receive(ip, beat(B === ip ? A : B, 5));
    await settle();
    const reply = (await cluster.network.receive(ip, { type: 'metrics' })) as RaftMetrics;
    expect(reply.queueLength).toBeGreaterThan(0);
    const { received } = node.metrics();
    expect(node.metrics()).toEqual({ ...reply, received });
    expect(received.metrics).toEqual({ answered: 1, refused: 0 });
    store.release();
  });

  test('is rejected with UNSUPPORTED by a RaftController that has no source of metrics', async () => {
    const controller = new RaftController(() => Promise.reject(new Error('not to be asked')));
    expect(await controller.receive({ type: 'metrics' })).toMatchObject({ code: 'UNSUPPORTED' });
  });
});
