import type { ErrorReply } from 'raftbeat';
import { describe, expect, test } from 'vitest';
import { B, DEADLINE, H, L, LATENCY } from '../../support/constants.ts';
import { forbidUnhandledRejections, outcome } from '../../support/promises.ts';
import { sweepOr } from '../../support/sweeps.ts';
import { LOSE, type Treatment } from '../../support/virtual/network.ts';
import { NodeCluster } from '../../support/virtual/node-cluster.ts';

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

describe.each([...TIMEOUTS, ...IMMEDIATE_FAILURES])("when the leader's transport %s", (_, treatment) => {
  test('if this happens on every request, the leader steps down but keeps running', async () => {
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

  test('for only one of two followers, the leader keeps its leadership', async () => {
    const cluster = new NodeCluster();
    const { leader, followers } = await cluster.elect();
    cluster.network.treat((from, to) => (from === leader.ip && to === followers[0].ip ? treatment : null));
    await cluster.advance(sweepOr(10, 2) * L);
    expect(cluster.leaders).toEqual([leader.ip]);
    expect(leader.node.term).toBe(1);
    expect(leader.errors).toEqual([]);
  });

  test('if this happens on every request, stop() still finishes on time and leaves no timers behind', async () => {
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
  'if the transport %s, the request is aborted at its deadline and its timer is cleared',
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
    // Each heartbeat goes to two followers, and the two requests share one timer.
    expect(leader.host.timers).toBe(timers + 3);
    await cluster.advance(L);
    expect(signals.map(({ reason }) => reason?.code)).toEqual(Array(6).fill('TIMEOUT'));
    expect(leader.host.timers).toBe(timers);
  },
);

describe('a request to a peer', () => {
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

  test('is never aborted after it has been answered', async () => {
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
