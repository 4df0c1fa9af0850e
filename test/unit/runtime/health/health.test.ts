import { expect, test } from 'vitest';
import { healthOf, type Seen } from '../../../../src/runtime/health/health.js';
import type { PeerMetrics } from '../../../../src/wire/metrics-reply.js';
import { A, B, C, forbidUnhandledRejections, H, L, Lab } from '../../node/virtual.js';

forbidUnhandledRejections();

const health = (lab: Lab, ip: string) => lab.node(ip).metrics().health;

/** A transport that finds nobody at `ip`. */
const refuse = (lab: Lab, ip: string) =>
  lab.network.treat((_from, to) =>
    to === ip ? { does: 'reject', cause: new Error(`connect ECONNREFUSED ${ip}`) } : null,
  );

const [SECOND, MINUTE, HOUR] = [1_000, 60_000, 3_600_000] as const;

/** A peer that answers, unless told otherwise. */
const peer = (ip: string, differs: Partial<PeerMetrics> = {}): PeerMetrics => ({
  ip,
  roundTripMs: 1,
  smoothedRoundTripMs: 1,
  silentMs: 10,
  problem: null,
  state: 'FOLLOWER',
  term: 1,
  isVoter: true,
  matchSeq: null,
  isLearner: false,
  ...differs,
});

/** A voter with a problem since a minute. */
const failing = (
  ip: string,
  code: 'UNREACHABLE' | 'TIMEOUT' | 'BAD_REPLY' | 'UNSUPPORTED',
  message: string,
) => peer(ip, { problem: { code, message, sinceMs: MINUTE } });

const refused = (ip: string) => failing(ip, 'UNREACHABLE', `refused by ${ip}`);
const observer = (of: PeerMetrics) => ({ ...of, isVoter: false });

/** What `a`, a voter with L = 1 s, says at 09:07 on 5 January. */
const said = (differs: Partial<Seen>) =>
  healthOf({
    ip: 'a',
    isRunning: true,
    isLeader: false,
    leader: null,
    votes: true,
    rejoining: false,
    leaderTimeoutMs: SECOND,
    sinceMs: HOUR,
    peers: [],
    now: new Date(2026, 0, 5, 9, 7).getTime(),
    ...differs,
  });

test.each<[text: string, Partial<Seen>]>([
  ['a leads alone', { isLeader: true }],
  ['a leads; all 3 answer', { isLeader: true, peers: [peer('b'), peer('c')] }],
  ['a leads; all 2 answer', { isLeader: true, peers: [peer('b', { silentMs: SECOND })] }],
  ['a leads; all 2 answer', { isLeader: true, peers: [peer('b', { silentMs: null })], sinceMs: SECOND }],
  ['b leads', { leader: 'b', peers: [refused('c')] }],
])('All is well: %s', (text, seen) => {
  expect(said(seen)).toEqual({ ok: true, text });
});

test.each<[text: string, peers: readonly PeerMetrics[]]>([
  [
    'b has not answered since 09:06: one more loss stops the cluster',
    [peer('b', { silentMs: MINUTE }), peer('c')],
  ],
  [
    'b has not answered since 08:07: one more loss stops the cluster',
    [peer('b', { silentMs: null }), peer('c')],
  ],
  [
    'b has not answered since 2026-01-04 21:07: one more loss stops the cluster',
    [peer('b', { silentMs: 12 * HOUR }), peer('c')],
  ],
  [
    'b has not answered since 09:06 (refused by b): one more loss stops the cluster',
    [refused('b'), peer('c')],
  ],
  [
    'b has not answered since 09:06 (late); c refuses this peer: too old: 1 more may fail',
    [
      failing('b', 'TIMEOUT', 'late'),
      failing('c', 'UNSUPPORTED', 'too old'),
      ...['d', 'e', 'f', 'g'].map((ip) => peer(ip)),
    ],
  ],
  [
    'd has not answered since 09:06 (refused by d): 1 more may fail',
    [peer('b'), peer('c'), observer(refused('d'))],
  ],
])('A leader says who takes no part, and how many more may fail: %s', (text, peers) => {
  expect(said({ isLeader: true, peers })).toEqual({ ok: false, text: `a leads; ${text}` });
});

test.each<[text: string, Partial<Seen>]>([
  ['a is stopped', { isRunning: false, peers: [refused('b')] }],
  [
    "a knows no members yet: call addPeer('a') on one of them",
    { votes: false, peers: [observer(peer('b'))] },
  ],
  ['No leader yet: an election is due.', {}],
  ['No leader yet: an election is due.', { votes: false, peers: [peer('b'), observer(refused('c'))] }],
  ['No leader yet: an election is due. Start b (refused by b)', { peers: [refused('b'), peer('c')] }],
  ['No majority: 1 of 2 answers. Start b (refused by b)', { peers: [refused('b')] }],
  [
    'No majority: 1 of 4 answers. Start b, c or d (refused by b)',
    { peers: [refused('b'), refused('c'), refused('d')] },
  ],
  [
    'No majority: 2 of 5 answer. b refuses this peer: odd; Start c or d (late)',
    {
      peers: [failing('b', 'BAD_REPLY', 'odd'), failing('c', 'TIMEOUT', 'late'), refused('d'), peer('e')],
    },
  ],
  [
    'The store of a is empty, and it waits for the other members. Start b and c (refused by b)',
    { rejoining: true, votes: false, peers: [refused('b'), refused('c')] },
  ],
  [
    'The store of a is empty, and it waits for the other members. In a new cluster start all of them, or give them bootstrap: true',
    { rejoining: true, votes: false, peers: [peer('b'), peer('c')] },
  ],
])('Without a leader a peer says why, and what to do: %s', (text, seen) => {
  expect(said(seen)).toEqual({ ok: false, text });
});

test('A leader says that all answer, and a follower who leads', async () => {
  const lab = new Lab();
  const { leader, followers } = await lab.elect();
  await lab.advance(H);
  expect(health(lab, leader.ip)).toEqual({ ok: true, text: `${leader.ip} leads; all 3 answer` });
  expect(health(lab, followers[0].ip)).toEqual({ ok: true, text: `${leader.ip} leads` });
});

test('A leader says who does not answer, since when and why, and how many more may fail', async () => {
  const lab = new Lab();
  const { leader, followers } = await lab.elect();
  const { ip } = followers[0];
  refuse(lab, ip);
  await lab.advance(2 * L);
  const { ok, text } = health(lab, leader.ip);
  expect(ok).toBe(false);
  expect(text).toMatch(
    new RegExp(
      `^${leader.ip} leads; ${ip} has not answered since [\\d :-]+ \\(.*ECONNREFUSED.*\\): one more loss stops the cluster$`,
    ),
  );
});

test('One beat that is lost worries no leader', async () => {
  const lab = new Lab();
  const { leader, followers } = await lab.elect();
  const heal = lab.network.isolate(followers[0].ip);
  await lab.advance(H);
  heal();
  await lab.advance(0.7 * L);
  expect(health(lab, leader.ip).ok).toBe(true);
});

test('Without a majority a peer says whom to start, in its health and by one rare warning', async () => {
  const lab = new Lab();
  const warnings: string[] = [];
  lab.node(A).on('warning', ({ code, message }) => void (code === 'NO_LEADER' && warnings.push(message)));
  refuse(lab, B);
  refuse(lab, C);
  await lab.node(A).start();
  await lab.advance(100 * L);
  expect(health(lab, A).text).toMatch(
    /^No majority: 1 of 3 answers\. Start b:1 or c:1 \(.*ECONNREFUSED.*\)$/,
  );
  expect(warnings).toHaveLength(2);
  expect(new Set(warnings)).toEqual(new Set([health(lab, A).text]));
});

test('No warning comes while leaders change as they should', async () => {
  const lab = new Lab();
  const { leader } = await lab.elect();
  void leader.node.stop();
  await lab.advance(20 * L);
  expect(lab.peers.flatMap(({ events }) => events).filter((event) => event.startsWith('warning'))).toEqual(
    [],
  );
});

test.each([
  ['UNAUTHORIZED', 'not signed', 'give all members the same secret'],
  ['UNKNOWN_PEER', 'can not find peer: a:1', 'give all members the same list'],
  ['REJOINING', 'recovers', 'waits with an empty store'],
])('A member that refuses as %s is named with what to do', async (code, message, advice) => {
  const lab = new Lab();
  await lab.node(A).start();
  lab.network.treat(() => ({ does: 'answer', reply: { code, message } }));
  await lab.advance(5 * L);
  expect(health(lab, A).text).toMatch(/^No majority: 1 of 3 answers\. b:1 .*; c:1 /);
  expect(health(lab, A).text).toContain(advice);
});

test('A peer with an empty store says that it waits for all others', async () => {
  const lab = new Lab([A, B, C], { stored: null });
  refuse(lab, B);
  refuse(lab, C);
  await lab.node(A).start();
  await lab.advance(5 * L);
  expect(health(lab, A).text).toMatch(
    /^The store of a:1 is empty, and it waits for the other members\. Start b:1 and c:1 /,
  );
});

test('An observer of a new cluster is no member that lost its data', async () => {
  const lab = new Lab([A, { ip: B, observer: true }], { stored: null, registry: true });
  await lab.start();
  await lab.until(() => lab.node(B).leader !== null, 20 * L);
  await lab.advance(L);
  expect([lab.node(B).metrics().learning, lab.node(A).metrics().peers[0]?.isLearner]).toEqual([false, false]);
});
