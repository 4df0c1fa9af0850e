import type { RaftErrorCode } from 'raftbeat';
import { describe, expect, test } from 'vitest';
import type { HealthInput } from '../../../../src/runtime/health/cluster-view.ts';
import { healthOf } from '../../../../src/runtime/health/health.ts';
import type { MemberStatus } from '../../../../src/runtime/health/member-status.ts';
import type { JobFault } from '../../../../src/wire/metrics-reply.ts';
import { A, B, C, L } from '../../../support/constants.ts';
import { forbidUnhandledRejections } from '../../../support/promises.ts';
import {
  NodeCluster,
  type NodeClusterOptions,
  type Peer,
  smallNumbers,
} from '../../../support/virtual/node-cluster.ts';

forbidUnhandledRejections();

const [SECOND, MINUTE, HOUR] = [1_000, 60_000, 3_600_000] as const;

const up = (ip: string, overrides: Partial<MemberStatus> = {}): MemberStatus => ({
  ip,
  priority: 1,
  observer: false,
  silentMs: 10,
  problem: null,
  noVote: null,
  ...overrides,
});
const down = (ip: string, code: RaftErrorCode = 'UNREACHABLE') =>
  up(ip, { problem: { code, message: `reason of ${ip}`, sinceMs: MINUTE } });
const wiped = (ip: string) => up(ip, { noVote: 'lostData' });
const witness = (ip: string) => up(ip, { priority: 0 });

/** Returns the health of node `a` at 09:07 on 5 January 2026. */
const assess = (overrides: Partial<HealthInput>) =>
  healthOf({
    role: 'leader',
    headline: '',
    isHost: false,
    startupWaitMs: 0,
    jobFaults: [],
    self: up('a'),
    peers: [],
    leadingMs: HOUR,
    leaderTimeoutMs: SECOND,
    now: new Date(2026, 0, 5, 9, 7).getTime(),
    ...overrides,
  });

describe("a leader's health report", () => {
  test.each<[string, readonly MemberStatus[], ok: boolean, tolerated: number]>([
    ['no peers', [], true, 0],
    ['two voters', [up('b')], true, 0],
    ['three voters', [up('b'), up('c', { silentMs: SECOND })], true, 1],
    ['four voters', [up('b'), up('c'), up('d')], true, 1],
    ['five voters', [up('b'), up('c'), up('d'), up('e')], true, 2],
    ['one of five down', [down('b'), up('c'), up('d'), up('e')], false, 1],
    ['one of five down and one wiped', [down('b'), wiped('c'), up('d'), up('e')], false, 0],
    ['one of three wiped', [wiped('b'), up('c')], false, 0],
    ['an observer down', [up('b'), up('c'), { ...down('d'), observer: true }], false, 1],
    ['one witness', [up('b'), witness('c')], true, 1],
    ['no other electable node', [witness('b'), witness('c')], true, 0],
  ])(
    'says how many more node failures the cluster can tolerate (cluster: %s)',
    (_, peers, ok, failuresTolerated) => {
      expect(assess({ peers })).toMatchObject({ ok, failuresTolerated });
    },
  );

  test.each<[string, readonly MemberStatus[]]>([
    ['It is the only voter', [up('b', { observer: true })]],
    ['2 of 3 voters can vote, so the cluster tolerates no more failures', [up('b'), down('c')]],
    ['3 of 3 voters can vote, so the cluster tolerates 1 more failure', [up('b'), up('c')]],
    ['5 of 5 voters can vote, so the cluster tolerates 2 more failures', [...'bcde'].map((ip) => up(ip))],
  ])('ends with "%s"', (sentence, peers) => {
    expect(assess({ peers }).text.split('. ').at(-1)).toBe(sentence);
  });

  test('does not advise readmission for a voter that is still checking its empty store', () => {
    const { text } = assess({ peers: [up('b', { noVote: 'emptyStore' }), up('c')] });
    expect(text).toContain('b has an empty store');
    expect(text).not.toContain('readmission');
  });

  test.each([
    ['has never replied', null, ['b']],
    ['last replied before the election', 300, ['b']],
    ['has replied to this leader', 100, []],
  ])('after one failed heartbeat to a peer that %s (%s ms), lists %j as missing', (_, silentMs, missing) => {
    const peer = up('b', { silentMs, problem: { code: 'UNREACHABLE', message: '', sinceMs: 0 } });
    expect(assess({ peers: [peer, up('c')], leadingMs: 200 }).missing).toEqual(missing);
  });

  test('names the member whose event loop delay needs the longest election timeout', () => {
    const slow = (ip: string, delayMs: number) =>
      up(ip, { eventLoopDelay: { delayMs, suggestedTimeoutMs: 10 * delayMs } });
    expect(assess({ self: slow('a', 200), peers: [slow('b', 900), slow('c', 300)] }).text).toContain(
      '900 ms on b makes leadership unstable: set leaderTimeoutMs to at least 9000',
    );
  });

  const fault = (state: string, more = {}) => ({ state, message: 'hunter2', ...more }) as JobFault;

  test.each([
    ['A job is not running normally on this node (retrying)', [fault('retrying')]],
    [
      'Jobs are not running normally on this node (retrying, failed)',
      [fault('retrying'), fault('failed'), fault('retrying')],
    ],
    ['Jobs are not running normally (failed)', [fault('failed'), fault('failed', { schedule: 'report' })]],
  ])('sums up job faults as "%s"', (sentence, jobFaults) => {
    expect(assess({ headline: 'a leads', jobFaults }).text).toBe(
      `a leads. It is the only voter. ${sentence}`,
    );
  });

  test.each([
    [1, 'then --add, then --promote'],
    [0, 'then --add with its --priority, then --promote'],
  ])('describes the manual readmission of a wiped voter (priority: %i)', (priority, steps) => {
    expect(assess({ peers: [{ ...wiped('b'), priority }, wiped('c')] }).text).toContain(steps);
  });

  test('allows a peer one election timeout to reply before listing it as missing', () => {
    const peers = [up('b', { silentMs: null })];
    expect(assess({ peers, leadingMs: SECOND }).missing).toEqual([]);
    expect(assess({ peers, leadingMs: SECOND + 1 }).missing).toEqual(['b']);
  });

  test.each([
    ['since 09:06', up('b', { silentMs: MINUTE })],
    ['since 08:07', up('b', { silentMs: null })],
    ['since 2026-01-04 21:07', up('b', { silentMs: 12 * HOUR })],
    ['since 09:06 (reason of b)', down('b', 'TIMEOUT')],
    ['rejects requests from this node (reason of b)', down('b', 'UNSUPPORTED')],
    ['Communication with b fails: reason of b', down('b', 'BAD_REQUEST')],
    ['b has different voters: give all members the same list (reason of b)', down('b', 'NOT_A_VOTER')],
    ['b has an empty store and cannot vote', down('b', 'REJOINING')],
  ])('describes a missing peer with the text "%s"', (fact, peer) => {
    expect(assess({ peers: [peer, up('c')] }).text).toContain(fact);
  });

  test('does not suggest editing the member list once the registry stores it', () => {
    const self = up('a', { revision: { term: 1, seq: 1 } });
    expect(assess({ self, peers: [down('b', 'NOT_A_VOTER')] }).text).toContain(
      'b has different voters (reason of b)',
    );
  });
});

test("a wiped follower does not advise readmission while the leader's removal is pending", () => {
  const { text } = assess({ role: 'follower', self: wiped('a'), departingLeader: 'b' });
  expect(text).toMatch(/a lost its data.*b is being removed/);
  expect(text).not.toContain('readmission');
});

describe('when there is no leader, the health report', () => {
  const at = (seq: number) => ({ revision: { term: 1, seq } });
  const eventLoopDelay = { delayMs: 300, suggestedTimeoutMs: 5_000 };
  const stored = (ip: string) => ({ ...witness(ip), ...at(2) });
  const departing = { self: up('a', { observer: true }), departingLeader: 'a' };

  test.each<[RegExp, suggestsRecovery: boolean, Partial<HealthInput>]>([
    [/a has not joined a cluster yet\. Call addPeer\('a'\)/, false, { self: up('a', { observer: true }) }],
    [/pending.*reason of b/, false, { peers: [down('b'), up('c')] }],
    [/No quorum: 1 of 2 .*reconnect b\./, true, { peers: [down('b')] }],
    [
      /No quorum: 2 of 5 .*reconnect c, d\./,
      true,
      { peers: [down('b', 'BAD_REPLY'), down('c'), down('d'), up('e')] },
    ],
    [/No quorum: 1 of 3 .*reconnect c\./, true, { peers: [wiped('b'), down('c')] }],
    [/No election can succeed/, true, { peers: [wiped('b'), wiped('c')] }],
    [
      /startup wait for another 400 ms\. The wait is deliberate/,
      false,
      { startupWaitMs: 400, peers: [up('b')] },
    ],
    [
      /^\. The store of a [^.]*\. Until the save ends, this node cannot vote/,
      false,
      { storePendingMs: MINUTE },
    ],
    [/founded a second cluster.*b leads the original.*only in those files$/, false, { supersededBy: 'b' }],
    [/waiting for a successor to take over$/, false, { handover: { awaited: [], handoverMs: SECOND } }],
    [/same secret/, false, { peers: [down('b', 'UNAUTHORIZED')] }],
    [/priority 0/, false, { self: witness('a'), peers: [witness('b'), down('c')] }],
    [
      /a must first receive the newest data from a voter with priority 0\. c has not responded[^.]*$/,
      false,
      { self: up('a', at(1)), peers: [stored('b'), down('c')] },
    ],
    [
      /\. a or d must first receive/,
      false,
      { self: up('a', at(1)), peers: [stored('b'), stored('c'), wiped('d')], readmits: true },
    ],
    [
      /has priority 0\..*above 0\. If there is none, /,
      true,
      { self: wiped('a'), peers: [stored('b'), stored('c')] },
    ],
    [
      /above 0\. If it has lost its store, start it with an empty store and `members: \[\]`\. If there is none, /,
      true,
      { self: stored('a'), peers: [stored('b'), down('c')], readmits: true },
    ],
    [/b has priority 0, and is passing its data/, false, { peers: [stored('b')], interimLeader: 'b' }],
    [/b reports c as the leader/, false, { self: wiped('a'), peers: [up('b', { leader: 'c' }), down('c')] }],
    [
      /waiting for the other voters to catch up$/,
      false,
      { ...departing, peers: [up('b'), up('c'), witness('d')] },
    ],
    [
      /not following it\. If this persists, see the health of b$/,
      false,
      { self: up('a', { observer: true }), peers: [up('b', { leader: 'b' })] },
    ],
    [
      /own member list\. If this persists, see the health of b$/,
      false,
      { peers: [up('b', { leader: 'b', noVote: 'removed' })] },
    ],
    [/not following it$/, false, { peers: [up('b', { leader: 'b' })] }],
    [
      /300 ms on a.*5000.*reason of b\)$/,
      false,
      { self: up('a', { eventLoopDelay }), peers: [down('b', 'TIMEOUT')] },
    ],
    [/300 ms on b.*5000/, false, { peers: [up('b', { eventLoopDelay })] }],
    [/300 ms on a.*Start or reconnect b/, true, { self: up('a', { eventLoopDelay }), peers: [down('b')] }],
    [/Start or reconnect b/, true, { peers: [down('b', 'TIMEOUT')] }],
    [/An election is pending$/, false, { self: up('a', at(1)), peers: [{ ...witness('b'), ...at(1) }] }],
    [/An election is pending$/, false, { self: up('a', at(2)), peers: [{ ...witness('b'), ...at(1) }] }],
    [/No quorum.*its own member list$/, false, { peers: [up('b', { noVote: 'removed' })] }],
    [/above 0, or raise the priority of one$/, false, { self: witness('a'), peers: [witness('b')] }],
  ])('explains the cause (expected text: %s)', (cause, suggestsRecovery, input) => {
    const health = assess({ ...input, role: 'leaderless' });
    expect(health).toMatchObject({ ok: false, failuresTolerated: 0, text: expect.stringMatching(cause) });
    expect(health.text.includes('raftbeat recover')).toBe(suggestsRecovery);
  });

  test('says before anything else that a node that no peer answers may itself be cut off', () => {
    expect(
      assess({ role: 'leaderless', headline: 'There is no leader', peers: [down('b'), down('c')] }).text,
    ).toMatch(
      /^There is no leader\. No peer answers, so this node may be the one that is cut off\. No quorum.*only one node may ever be recovered.*`raftbeat recover a/,
    );
  });

  test('says on each side of a partition that only one node may be recovered', () => {
    const { text } = assess({ role: 'leaderless', peers: [up('b'), down('c'), down('d')] });
    expect(text).toMatch(/only one node may ever be recovered.*`raftbeat recover a/);
    expect(text).not.toContain('cut off');
  });

  const ADD =
    'start it, start the others with empty stores and `members: []`, and add them with `raftbeat members`';
  const UNDO =
    'Recovery gives a priority 1, so it becomes the leader. To undo that, promote a node with a priority above 0, then remove a and add it with `--priority 0`';
  const NO_FOLLOW = 'Keep `follow` off until then, because it adds nodes with priority 1';
  const START = 'and start every member, giving each lost one an empty store';
  const noData = { revision: { term: 0, seq: 0 } };
  const run = (ip: string) => `run \`raftbeat recover ${ip} PATH\` on ${ip}`;

  test.each<[string, MemberStatus, MemberStatus, string]>([
    ['the node with the newest data', up('b', at(1)), up('c', at(2)), `${run('c')}, ${ADD}`],
    [
      'the node with the newest data, even if it is a learner',
      up('b', at(1)),
      { ...wiped('c'), ...at(2) },
      `${run('c')}, ${ADD}`,
    ],
    [
      'the node with an intact store if revisions are equal',
      { ...wiped('b'), ...at(2) },
      up('c', at(2)),
      `${run('c')}, ${ADD}`,
    ],
    [
      'the node with the lowest id if revisions are equal',
      up('c', at(2)),
      up('b', at(2)),
      `${run('b')}, ${ADD}`,
    ],
    [
      'a node with a priority above 0 if revisions are equal',
      { ...witness('b'), ...at(2) },
      up('c', at(2)),
      `${run('c')}, ${ADD}. Add b with \`--priority 0\``,
    ],
    ['a learner if no node has data', up('b', noData), { ...wiped('c'), ...noData }, `${run('c')}, ${ADD}`],
    ['any node if no node has data', up('b', noData), up('c', noData), `${run('b')}, ${START}`],
    [
      'a node with a non-empty store if there is no registry',
      up('b', { noVote: 'emptyStore' }),
      up('c'),
      `${run('c')}, ${START}`,
    ],
  ])('advises running `recover` on %s', (_name, one, other, advice) => {
    for (const [self, peer] of [
      [one, other],
      [other, one],
    ] as const) {
      const { text } = assess({ role: 'leaderless', self, peers: [peer, down('a'), down('d'), down('e')] });
      expect(text).toContain(`stop every node, ${advice}`);
    }
  });

  test.each<[string, MemberStatus, MemberStatus, string]>([
    ['no member has priority 0', up('a', at(1)), down('b'), ADD],
    [
      'a lost voter has priority 0',
      up('a', at(1)),
      { ...down('b'), priority: 0 },
      `${ADD}. Add b with \`--priority 0\`. ${NO_FOLLOW}`,
    ],
    [
      'an observer has priority 0',
      { ...wiped('a'), ...at(1) },
      { ...down('b'), priority: 0, observer: true },
      `${ADD}. Add b with \`--priority 0\`. ${NO_FOLLOW}`,
    ],
    [
      'the recovered node has priority 0',
      { ...witness('a'), ...at(1) },
      down('b'),
      `${ADD}. ${UNDO}. ${NO_FOLLOW}`,
    ],
    [
      'no voter can lead',
      { ...witness('a'), ...at(1) },
      { ...witness('b'), ...at(1) },
      `${ADD}. Add b with \`--priority 0\`. ${UNDO}. ${NO_FOLLOW}`,
    ],
    [
      'this node is being removed',
      up('a', { ...at(1), priority: 0, observer: true, removal: 'pending' }),
      down('b'),
      ADD,
    ],
    ['there is no registry', witness('a'), down('b'), START],
  ])(
    'ends the recovery advice with the steps that restore priority 0 (case: %s)',
    (_, self, peer, ending) => {
      expect(assess({ role: 'leaderless', self, peers: [peer] }).text.slice(-ending.length)).toBe(ending);
    },
  );

  test('never advises running `recover` on an empty store', () => {
    const self = up('a', { noVote: 'emptyStore' });
    const { text } = assess({ role: 'leaderless', self, peers: [witness('b'), down('c')] });
    expect(text).toContain(run('b'));
  });

  test('names every member that must get priority 0 again after a recovery', () => {
    const peers = ['b', 'c'].map((ip) => ({ ...down(ip), priority: 0 }));
    expect(assess({ role: 'leaderless', self: up('a', at(1)), peers }).text).toContain(
      'Add b, c with `--priority 0`',
    );
  });

  test("does not say which node should run `recover` if a peer's data revision is unknown", () => {
    const peers = [up('b'), down('c'), down('d'), down('e')];
    expect(assess({ role: 'leaderless', self: up('a', at(1)), peers }).text).toContain(
      `is permanently lost, stop every node, run \`raftbeat recover ID PATH\` on the one with the newest data, ${ADD}`,
    );
  });

  test.each([
    [false, 'A new cluster needs every member running'],
    [true, 'A new group must be opened on every host'],
  ])('names the stopped voters that delay the first election (isHost: %s)', (isHost, rule) => {
    const awaited = [
      { ip: 'b', isRunning: true },
      { ip: 'c', isRunning: false },
    ];
    const peers = [up('b'), down('c'), { ...down('d'), observer: true }];
    const { text } = assess({ role: 'leaderless', isHost, awaited, peers });
    expect(text).toContain('a is waiting for c. ');
    expect(text).toContain(`Start or reconnect c. ${rule}, unless a quorum of them has bootstrap: true`);
  });

  test.each<[RegExp, isRunning: boolean, readonly MemberStatus[]]>([
    [/waiting for the startup wait of b, c$/, true, [up('b'), up('c')]],
    [
      /a is waiting for a valid reply from b, c\. .*reason of c$/,
      false,
      [down('b', 'BAD_REPLY'), down('c', 'BAD_REQUEST')],
    ],
    [/a is waiting for b, c\. .*Start or reconnect c\./, false, [down('b', 'BAD_REPLY'), down('c')]],
  ])('says what the first election is waiting for (expected text: %s)', (cause, isRunning, peers) => {
    const awaited = peers.map(({ ip }) => ({ ip, isRunning }));
    expect(assess({ role: 'leaderless', awaited, peers }).text).toMatch(cause);
  });

  test('lists a peer with an empty store as unable to vote, but not as missing', () => {
    const peers = [{ ...down('b', 'REJOINING'), noVote: 'emptyStore' as const }, down('c')];
    expect(assess({ role: 'leaderless', peers })).toMatchObject({ missing: ['c'], nonVoting: ['b'] });
  });
});

test.each([
  [down('b'), true],
  [down('b', 'UNAUTHORIZED'), false],
  [down('b', 'UNKNOWN_PEER'), false],
  [up('b'), false],
])(
  'the health report suggests the `bootstrap` option only if the cluster may be new (case %#)',
  (peer, isSuggested) => {
    const { text } = assess({
      role: 'leaderless',
      self: up('a', { noVote: 'emptyStore' }),
      peers: [peer, down('c')],
    });
    expect(text.includes('bootstrap')).toBe(isSuggested);
  },
);

describe('when the registry is enabled, the health report', () => {
  const health = ({ node }: Peer) => node.metrics().health;

  async function wipe({ node, store }: Peer): Promise<void> {
    await node.stop();
    store.state = null;
    store.kept = null;
    await node.start();
  }

  async function elected(options: NodeClusterOptions = {}) {
    const cluster = new NodeCluster([A, B, C], { registry: true, random: smallNumbers(), ...options });
    const roles = await cluster.elect();
    await cluster.advance(L);
    return { cluster, ...roles };
  }

  test('does not count a wiped voter as available until the voter is readmitted', async () => {
    const { cluster, leader, followers } = await elected();
    const [victim] = followers;
    await wipe(victim);
    await cluster.until(() => victim.node.leader !== null);
    expect(health(leader)).toMatchObject({
      ok: false,
      failuresTolerated: 0,
      missing: [],
      nonVoting: [victim.ip],
    });
    expect(health(victim)).toMatchObject({
      ok: false,
      nonVoting: [victim.ip],
      text: expect.stringContaining('If readmission does not happen'),
    });
    await cluster.until(() => health(leader).failuresTolerated === 1);
    expect(victim.node.metrics().learning).toBe(false);
    cluster.network.isolate(leader.ip);
    await cluster.until(() => followers.some(({ node }) => node.isLeader()));
  });

  test('suggests `raftbeat recover` if a quorum has lost its data', async () => {
    const { cluster, followers } = await elected({ readmit: false });
    for (const follower of followers) await wipe(follower);
    await cluster.advance(6 * L);
    for (const peer of cluster.peers) {
      expect(health(peer).nonVoting.toSorted()).toEqual(followers.map(({ ip }) => ip));
      expect(health(peer).text).toMatch(/No election can succeed.*raftbeat recover/);
    }
  });

  test("does not mistake a new cluster's observer for a node that lost data", async () => {
    const cluster = new NodeCluster([A, { ip: B, observer: true }], { stored: null, registry: true });
    await cluster.start();
    await cluster.until(() => cluster.node(B).leader !== null, 20 * L);
    await cluster.advance(L);
    expect([cluster.node(B).metrics().learning, cluster.node(A).metrics().peers[0]?.isLearner]).toEqual([
      false,
      false,
    ]);
    expect(cluster.peers.map((peer) => health(peer).ok)).toEqual([true, true]);
  });
});
