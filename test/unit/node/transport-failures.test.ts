import type { ErrorReply, PeerSnapshot } from 'raftbeat';
import { describe, expect, test } from 'vitest';
import { A, B, C, DEADLINE, H, L, LATENCY } from '../../support/constants.js';
import { forbidUnhandledRejections, outcome } from '../../support/promises.js';
import { CARRY, LOSE, type Treatment } from '../../support/virtual/network.js';
import { NodeCluster } from '../../support/virtual/node-cluster.js';
import { beat } from '../../support/virtual/requests.js';

forbidUnhandledRejections();

const OUT_OF_DATE: ErrorReply = { code: 'OUT_OF_DATE', message: 'over', term: 1 };

type Failure = readonly [string, Treatment];

/** The transport failures that leave a request open until its deadline. */
const TIMEOUTS: readonly Failure[] = [
  ['never replies', LOSE],
  ['replies after the deadline', { does: 'carry', replyMs: DEADLINE + 1 }],
];

/** The transport failures that end a request within one round trip. */
const IMMEDIATE_FAILURES: readonly Failure[] = [
  ['returns undefined', { does: 'answer', reply: undefined }],
  ['returns null', { does: 'answer', reply: null }],
  ['returns a string', { does: 'answer', reply: 'ok' }],
  ['returns a list', { does: 'answer', reply: [] }],
  ['returns an empty object', { does: 'answer', reply: {} }],
  ['returns an incomplete reply', { does: 'answer', reply: { ip: B, term: 1 } }],
  ['returns an error reply', { does: 'answer', reply: OUT_OF_DATE }],
  [
    'returns an unknown error code',
    { does: 'answer', reply: { code: 'TEAPOT', message: 'short and stout' } },
  ],
  ['throws synchronously', { does: 'throw', cause: new Error('not connected') }],
  ['throws undefined synchronously', { does: 'throw', cause: undefined }],
  ['rejects', { does: 'reject', cause: new Error('reset') }],
  ['rejects with undefined', { does: 'reject', cause: undefined }],
  ['rejects with a string', { does: 'reject', cause: 'reset' }],
  ['rejects with an unprintable value', { does: 'reject', cause: Object.create(null) }],
  ['throws an unprintable value', { does: 'throw', cause: Object.create(null) }],
];

describe.each([...TIMEOUTS, ...IMMEDIATE_FAILURES])('a transport that %s', (_, treatment) => {
  test('ends leadership as a network partition would, without stopping the node', async () => {
    const cluster = new NodeCluster();
    const { leader } = await cluster.elect();
    await cluster.advance(2 * H);
    const heal = cluster.network.treat((from) => (from === leader.ip ? treatment : null));
    await cluster.until(() => !leader.node.isLeader(), L);
    heal();
    await cluster.until(() => cluster.leaders.length === 1, 5 * L);
    await cluster.advance(2 * L);
    expect(cluster.leaders).toHaveLength(1);
    expect(new Set(cluster.peers.map(({ node }) => node.leader?.ip))).toEqual(new Set(cluster.leaders));
    expect(cluster.peers.flatMap(({ errors }) => errors)).toEqual([]);
    expect(cluster.tooEarly).toEqual([]);
  });

  test('does not end leadership if only one of two peers is affected', async () => {
    const cluster = new NodeCluster();
    const { leader, followers } = await cluster.elect();
    cluster.network.treat((from, to) => (from === leader.ip && to === followers[0].ip ? treatment : null));
    await cluster.advance(10 * L);
    expect(cluster.leaders).toEqual([leader.ip]);
    expect(leader.node.term).toBe(1);
    expect(leader.errors).toEqual([]);
  });

  test('does not delay stop() or leave timers behind', async () => {
    const cluster = new NodeCluster();
    const { leader } = await cluster.elect();
    cluster.network.treat((from) => (from === leader.ip ? treatment : null));
    await cluster.advance(3 * H);
    const stopped = leader.node.stop();
    await cluster.advance(DEADLINE + LATENCY);
    expect(await outcome(stopped)).toBe('resolved');
    expect(leader.host.timers).toBe(0);
  });
});

test.each(IMMEDIATE_FAILURES)(
  "a request's timer is cancelled immediately if the transport %s",
  async (_, treatment) => {
    const cluster = new NodeCluster();
    const { leader } = await cluster.elect();
    await cluster.advance(H / 2);
    const { timers } = leader.host;
    const before = cluster.sent(leader.ip, 'beat').length;
    cluster.network.treat((from) => (from === leader.ip ? treatment : null));
    await cluster.advance(3 * H);
    expect(cluster.sent(leader.ip, 'beat').slice(before)).toHaveLength(6);
    expect(leader.host.timers).toBe(timers);
  },
);

test.each(TIMEOUTS)(
  'a request is aborted at its deadline and leaves no timer if the transport %s',
  async (_, treatment) => {
    const cluster = new NodeCluster();
    const { leader } = await cluster.elect();
    await cluster.advance(H / 2);
    const { timers } = leader.host;
    const before = cluster.sent(leader.ip, 'beat').length;
    const heal = cluster.network.treat((from) => (from === leader.ip ? treatment : null));
    await cluster.advance(3 * H);
    heal();
    const signals = cluster
      .sent(leader.ip, 'beat')
      .slice(before)
      .map(({ signal }) => signal);
    expect(signals.map(({ aborted }) => aborted)).toEqual(Array(6).fill(false));
    // The two requests of each heartbeat round share one timer.
    expect(leader.host.timers).toBe(timers + 3);
    await cluster.advance(L);
    expect(signals.map(({ reason }) => reason?.code)).toEqual(Array(6).fill('TIMEOUT'));
    expect(leader.host.timers).toBe(timers);
  },
);

describe('a request', () => {
  test('is aborted with TIMEOUT at its deadline, before the election timeout', async () => {
    const cluster = new NodeCluster();
    const { leader } = await cluster.elect();
    cluster.network.isolate(leader.ip);
    await cluster.advance(H);
    const { signal, at } = cluster.sent(leader.ip, 'beat').at(-1)!;
    expect(DEADLINE).toBeLessThan(L);
    await cluster.advance(at + DEADLINE - cluster.now - 1);
    expect(signal.aborted).toBe(false);
    await cluster.advance(1);
    expect(signal.aborted).toBe(true);
    expect(signal.reason).toMatchObject({ code: 'TIMEOUT' });
  });

  test('is never aborted once it has been answered', async () => {
    const cluster = new NodeCluster();
    const { leader } = await cluster.elect();
    const first = cluster.sent(leader.ip, 'beat')[0]!;
    await cluster.advance(2 * DEADLINE);
    expect(first.signal.aborted).toBe(false);
    void leader.node.stop();
    await cluster.advance(H);
    expect(first.signal.aborted).toBe(false);
  });

  test('is aborted with NOT_RUNNING when the node stops', async () => {
    const cluster = new NodeCluster();
    const { followers } = await cluster.elect();
    const [follower] = followers;
    cluster.network.isolate(follower.ip);
    await cluster.until(() => cluster.sent(follower.ip, 'preVote').length > 0);
    const { signal } = cluster.sent(follower.ip, 'preVote').at(-1)!;
    await follower.node.stop();
    expect(signal.reason).toMatchObject({ code: 'NOT_RUNNING' });
  });

  test('succeeds if the reply arrives just within the deadline', async () => {
    const cluster = new NodeCluster();
    cluster.network.treat((_from, _to, { type }) =>
      type === 'beat' ? { does: 'carry', replyMs: DEADLINE - 2 * LATENCY } : null,
    );
    await cluster.start();
    await cluster.until(() => cluster.leaders.length === 1);
    expect(cluster.node(cluster.leaders[0]!).metrics().sent.beat).toMatchObject({ answered: 2, timedOut: 0 });
  });
});

describe('a reply', () => {
  test('that arrives after the deadline does not renew the lease', async () => {
    const cluster = new NodeCluster();
    const { leader } = await cluster.elect();
    await cluster.advance(H);
    cluster.network.treat((from, _to, { type }) =>
      from === leader.ip && type === 'beat' ? { does: 'carry', replyMs: DEADLINE } : null,
    );
    const last = cluster.now;
    await cluster.until(() => !leader.node.isLeader(), 2 * L);
    expect(cluster.now - last).toBeLessThan(L);
  });

  test('that arrives after the deadline does not change the term', async () => {
    const cluster = new NodeCluster();
    const { leader } = await cluster.elect();
    await cluster.advance(H);
    let late = 0;
    cluster.network.treat((from, to, { type }) =>
      from === leader.ip &&
      type === 'beat' &&
      to === cluster.peers.find((other) => other !== leader)!.ip &&
      late++ === 0
        ? { does: 'carry', replyMs: DEADLINE, alter: () => ({ ...OUT_OF_DATE, term: 50 }) }
        : null,
    );
    await cluster.advance(2 * L);
    expect(late).toBeGreaterThan(1);
    expect(leader.node.term).toBe(1);
    expect(cluster.leaders).toEqual([leader.ip]);
  });

  test('to a vote request or heartbeat counts for the peer that was asked, whatever id the reply claims', async () => {
    const cluster = new NodeCluster([A, B, C, 'd:1', 'e:1']);
    // Every peer claims the same id, so counting by claimed id would not reach a quorum.
    cluster.network.treat((_from, to) => ({
      does: 'carry',
      alter: (reply) => (to === A ? reply : { ...(reply as PeerSnapshot), ip: 'nobody:1' }),
    }));
    const { leader } = await cluster.elect();
    await cluster.advance(5 * L);
    expect(cluster.leaders).toEqual([leader.ip]);
    expect(leader.node.peers.map(({ ip }) => ip)).toEqual([A, B, C, 'd:1', 'e:1']);
    expect(leader.errors).toEqual([]);
  });

  test('counts as only one vote or acknowledgement even if its sender claims several ids', async () => {
    const cluster = new NodeCluster([A, B, C, 'd:1', 'e:1']);
    const others = [B, C, 'd:1', 'e:1'];
    let turn = 0;
    cluster.network.treat((from, to) => {
      if (from !== A && to !== A) return LOSE;
      if (to !== B && to !== A) return LOSE;
      return {
        does: 'carry',
        times: 3,
        alter: (reply) => ({ ...(reply as PeerSnapshot), ip: others[turn++ % 4]! }),
      };
    });
    await cluster.start();
    await cluster.advance(10 * L);
    expect(cluster.peers.map(({ node }) => node.state)).not.toContain('LEADER');
    expect(cluster.leaders).toEqual([]);
  });

  test('with a higher term deposes the leader, even if it is an error reply', async () => {
    for (const alter of [
      (reply: unknown) => ({ ...(reply as PeerSnapshot), term: 8 }),
      () => ({ ...OUT_OF_DATE, term: 8 }),
    ]) {
      const cluster = new NodeCluster();
      const { leader } = await cluster.elect();
      const heal = cluster.network.treat((from, _to, { type }) =>
        from === leader.ip && type === 'beat' ? { does: 'carry', alter } : null,
      );
      await cluster.until(() => leader.node.term === 8, 2 * H);
      heal();
      expect(leader.node.isLeader()).toBe(false);
      expect(leader.events.at(-1)).toBe(`leaderLost ${leader.ip} 1`);
    }
  });

  test('that is malformed is ignored, including its term', async () => {
    const cluster = new NodeCluster();
    const { leader } = await cluster.elect();
    const beats = (alter: (reply: PeerSnapshot) => unknown): Treatment => ({
      does: 'carry',
      alter: (reply) => alter(reply as PeerSnapshot),
    });
    const treatments = [
      beats((reply) => ({ ...reply, term: 2 ** 53 })),
      beats((reply) => ({ ...reply, term: 9, state: 'KING' })),
      beats((reply) => ({ ...reply, term: 9, ip: '' })),
      beats((reply) => ({ ...reply, term: 9, requestTerm: -1 })),
      beats(() => ({ code: 'OUT_OF_DATE', term: 9 })),
      beats(() => ({ code: 'OUT_OF_DATE', message: 'over', term: '9' })),
      beats(() => ({ code: 'TEAPOT', message: 'short and stout', term: 9 })),
      beats((reply) => [{ ...reply, term: 9 }]),
    ];
    for (const treatment of treatments) {
      const heal = cluster.network.treat((from, to, { type }) =>
        from === leader.ip && type === 'beat' && to !== cluster.peers.find((other) => other !== leader)!.ip
          ? treatment
          : null,
      );
      await cluster.advance(2 * H);
      heal();
      expect([leader.node.term, leader.node.isLeader()]).toEqual([1, true]);
    }
  });
});

describe('an inbound request', () => {
  test('has no further effect if the network duplicates it', async () => {
    const cluster = new NodeCluster();
    cluster.network.treat(() => ({ does: 'carry', times: 3 }));
    const { leader } = await cluster.elect();
    await cluster.advance(5 * L);
    expect(cluster.leaders).toEqual([leader.ip]);
    expect(cluster.peers.map(({ node }) => node.term)).toEqual([1, 1, 1]);
    expect(cluster.peers.map(({ store }) => store.state)).toEqual(
      Array(3).fill({ term: 1, voteFor: leader.ip, promisedMs: expect.any(Number) }),
    );
    expect(cluster.tooEarly).toEqual([]);
  });

  test('changes nothing if it was delayed until after a failover', async () => {
    const cluster = new NodeCluster();
    const { leader, followers } = await cluster.elect();
    const [vote] = cluster.sent(leader.ip, 'vote');
    cluster.network.isolate(leader.ip);
    await cluster.until(() => cluster.leaders.length === 1 && cluster.leaders[0] !== leader.ip);
    for (const { ip, node } of followers) {
      expect(await cluster.network.receive(ip, vote!.request)).toMatchObject({ granted: false, term: 2 });
      expect(node.term).toBe(2);
    }
    expect(await cluster.network.receive(cluster.leaders[0]!, beat(leader.ip, 1))).toMatchObject({
      code: 'OUT_OF_DATE',
      term: 2,
    });
    expect(cluster.leaders).toHaveLength(1);
  });

  test('from an unknown peer is rejected without changing state', async () => {
    const cluster = new NodeCluster();
    const { leader, followers } = await cluster.elect();
    for (const { ip } of [leader, followers[0]]) {
      for (const type of ['vote', 'beat', 'transfer'] as const) {
        const reply = await cluster.network.receive(ip, { ...beat('nobody:1', 9), type });
        expect(reply).toMatchObject({ code: 'UNKNOWN_PEER', message: 'can not find peer: nobody:1' });
      }
      expect(cluster.node(ip).term).toBe(1);
      expect(cluster.node(ip).peers).toHaveLength(3);
    }
    expect(cluster.leaders).toEqual([leader.ip]);
  });
});

test('a cluster on a lossy network has at most one leader and never sends unsaved state', async () => {
  const cluster = new NodeCluster([A, B, C, 'd:1', 'e:1']);
  let draw = 1;
  cluster.network.treat(() => {
    draw = (draw * 48_271) % 2_147_483_647;
    const roll = draw / 2_147_483_647;
    if (roll < 0.1) return LOSE;
    if (roll < 0.2) return { does: 'loseReply' };
    if (roll < 0.3) return { does: 'carry', times: 2, replyMs: 50 };
    return CARRY;
  });
  const seen: number[] = [];
  await cluster.start();
  await cluster.world.until(() => {
    seen.push(cluster.leaders.length);
    return false;
  }, 30 * L);
  expect(Math.max(...seen)).toBe(1);
  expect(cluster.tooEarly).toEqual([]);
  expect(cluster.peers.flatMap(({ errors }) => errors)).toEqual([]);
});
