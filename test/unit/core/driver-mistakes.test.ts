import { NacosDatums, RaftCore, RaftError, RaftPeerSet } from 'raftbeat';
import { describe, expect, test } from 'vitest';
import { A, B, C, L } from '../../support/core/cluster.ts';
import { candidate, leaderOf } from '../../support/core/helpers.ts';

function start(options: object) {
  const peers = new RaftPeerSet({ local: A, members: [A, B, C] });
  const core = new RaftCore({ peers, random: () => 0, timing: { leaderTimeoutMs: L }, ...options });
  const errors: string[] = [];
  peers.on('error', ({ code, message }) => errors.push(`${code}: ${message}`));
  core.tick(0);
  return { core, errors };
}

test.each([
  [undefined, L],
  [null, L],
  [`${2 * L}`, 2 * L],
])('with a stored promise of %j, a core denies votes for %i ms', (promisedMs, waitMs) => {
  const { core } = start({ stored: { term: 7, voteFor: B, promisedMs } });
  const grants = (now: number): boolean => core.receivedVote({ peer: candidate(C, 8) }, now).granted;
  expect([grants(waitMs - 1), grants(waitMs)]).toEqual([false, true]);
});

test.each(['7', 7n])('a stored term of %o is followed by term 8', (term) => {
  const { core } = start({ stored: { term, voteFor: B, learner: null } });
  expect(core.receivedTransfer({ peer: leaderOf(B, 7) }, L).term).toBe(8);
});

describe.each(['5', 5n] as unknown as number[])('a term of %o is read as 5', (term) => {
  const peer = leaderOf(B, term);
  const failure = new RaftError('OUT_OF_DATE', 'the term is old', { term });

  test.each<[string, (core: RaftCore) => unknown]>([
    ['a heartbeat', (core) => core.receivedBeat({ peer, datums: [] }, L)],
    ['a vote request', (core) => core.receivedVote({ peer: candidate(B, term) }, L)],
    ['a vote reply', (core) => core.receivedVoteReply(B, { ...peer, granted: false }, L)],
    ['a heartbeat reply', (core) => core.receivedBeatReply(B, { ...peer, requestTerm: 0 }, L)],
    ["a peer's state", (core) => core.receivedPeer(B, peer, L)],
    ['a rejection', (core) => core.requestFailed(B, { type: 'peer' }, failure, L)],
  ])('in %s', (_message, deliver) => {
    const { core } = start({});
    deliver(core);
    expect(core.peers.self.term).toBe(5);
    expect(core.receivedTransfer({ peer }, L).term).toBe(6);
  });

  test('in the replies that elect a leader', () => {
    const { core } = start({ stored: { term: 4, voteFor: null } });
    core.receivedTransfer({ peer: leaderOf(B, 4) }, L);
    for (const output of core.takeOutputs()) if (output.type === 'save') core.saved(output.state, L);
    const reply = { ...peer, state: 'FOLLOWER', voteFor: A } as const;
    core.receivedVoteReply(B, { ...reply, granted: true }, L);
    core.receivedBeatReply(B, { ...reply, requestTerm: term, sentAt: L }, L);
    expect(core.isLeader(L)).toBe(true);
  });
});

test('a timing option at the top level is reported once, unless the core uses that value anyway', () => {
  const { core, errors } = start({ leaderTimeoutMs: L, heartbeatMs: 7, randomMs: undefined });
  core.tick(1);
  expect(errors).toEqual(['BAD_OPTION: RaftCore ignores heartbeatMs; pass timing: { heartbeatMs }']);
});

test.each([
  ['raftbeat', 'nacos', 1],
  ['raftbeat', 'raftbeat', 0],
  ['nacos', 'raftbeat', 1],
  ['nacos', 'nacos', 0],
  ['nacos', undefined, 0],
] as const)(
  'under the rules %s, a core with the option rules: %s reports %i errors',
  (used, rules, count) => {
    const peers = new RaftPeerSet({ local: A, members: [A, B, C], rules: used });
    const core = new RaftCore({
      ...{ peers, rules, random: () => 0 },
      nacosDatums: used === 'nacos' ? (host) => new NacosDatums(host) : undefined,
    });
    const errors: string[] = [];
    peers.on('error', ({ code, message }) => errors.push(`${code}: ${message}`));
    core.tick(0);
    expect(errors).toEqual(Array(count).fill('BAD_OPTION: RaftCore ignores rules; pass it to RaftPeerSet'));
  },
);

test('a core with half of the Nacos options names both', () => {
  const peers = new RaftPeerSet({ local: A, members: [A], rules: 'nacos' });
  for (const options of [{ peers }, { rules: 'nacos', nacosDatums: () => null }])
    expect(() => start(options)).toThrow(
      "(host) => new NacosDatums(host) if the RaftPeerSet has rules: 'nacos'",
    );
});

test('votes and acknowledgements count under an alias, but not under the id of another member', () => {
  const { core, errors } = start({});
  core.receivedTransfer({ peer: leaderOf(B, 0) }, L);
  for (const output of core.takeOutputs()) if (output.type === 'save') core.saved(output.state, L);
  const replyOf = (ip: string) =>
    ({
      ...candidate(ip, 1),
      state: 'FOLLOWER',
      voteFor: A,
      granted: true,
      requestTerm: 1,
      sentAt: L,
    }) as const;
  core.receivedVoteReply(B, replyOf(C.toUpperCase()), L);
  expect(core.peers.self.state).toBe('CANDIDATE');
  core.receivedVoteReply(B, replyOf('alias'), L);
  core.receivedBeatReply(B, replyOf(A), L);
  expect(core.isLeader(L)).toBe(false);
  core.receivedBeatReply(B, replyOf('alias'), L);
  expect(core.isLeader(L)).toBe(true);
  expect(errors).toEqual([C, A].map((ip) => expect.stringContaining(`${ip} answered a request for ${B}`)));
});

test("a peer's state is ignored if another member answered the query", () => {
  const { core, errors } = start({});
  core.receivedPeer(B, leaderOf(C, 7), L);
  expect(core.peers.self.term).toBe(0);
  expect(errors).toEqual([expect.stringContaining(`BAD_REPLY: ${C} answered a request for ${B}`)]);
});

test('a heartbeat without a term has term 0', () => {
  const { core } = start({});
  const announced: string[] = [];
  core.peers.on('makeLeader', ({ leader, term }) => announced.push(`${leader.ip} ${term}`));
  const withoutTerm = () => core.receivedBeat({ peer: { ip: C, state: 'LEADER' } as never, datums: [] }, L);
  withoutTerm();
  withoutTerm();
  core.receivedBeat({ peer: leaderOf(B, 5), datums: [] }, L);
  expect(withoutTerm).toThrow(expect.objectContaining({ code: 'OUT_OF_DATE' }));
  expect(announced).toEqual([`${C} 0`, `${B} 5`]);
});

test.each(['{"term":5}', Promise.resolve({ term: 5 }), {}, ''])(
  'a stored state of %o is rejected',
  (stored) => {
    expect(() => start({ stored })).toThrow(
      expect.objectContaining({ code: 'BAD_OPTION', message: expect.stringMatching(/^stored: .*parsed/) }),
    );
  },
);

test.each([null, '', '0'])('a stored term of %o is read as 0', (term) => {
  expect(start({ stored: { term } }).core.peers.self.term).toBe(0);
});

test("a core that gets a node's options points to RaftNode", () => {
  expect(() => new RaftCore({ ip: A, members: [A] } as never)).toThrow(
    expect.objectContaining({
      code: 'BAD_OPTION',
      message: 'peers: expected a RaftPeerSet (or use RaftNode), got undefined',
    }),
  );
});

describe.each([B, { id: B, state: 'LEADER', term: 1 }] as never[])('given the peer %j', (peer) => {
  test.each<[string, (core: RaftCore) => unknown]>([
    ['makeLeader', ({ peers }) => peers.makeLeader(peer)],
    ['decideLeader', ({ peers }) => peers.decideLeader(peer)],
    ['update', ({ peers }) => peers.update(peer)],
    ['receivedBeat', (core) => core.receivedBeat({ peer, datums: [] }, L)],
    ['receivedVote', (core) => core.receivedVote({ peer }, L)],
    ['receivedTransfer', (core) => core.receivedTransfer({ peer }, L)],
  ])('%s names the fields that it expects', (_method, call) => {
    expect(() => call(start({}).core)).toThrow(
      expect.objectContaining({
        code: 'UNKNOWN_PEER',
        message: 'can not find peer: expected { ip, state, term }, got a value without an ip',
      }),
    );
  });
});

describe.each(['receivedBeat', 'receivedVote', 'receivedTransfer'] as const)('%s', (method) => {
  test.each([undefined, null])('says where the sender belongs if peer is %s, and changes nothing', (peer) => {
    const { core } = start({});
    expect(() => core[method]({ ...leaderOf(B, 1), peer } as never, L)).toThrow(
      new TypeError(
        `peer: expected { ip, state, term }, got ${peer}; pass the whole request, with its sender in the peer field`,
      ),
    );
    expect(core.takeOutputs()).toEqual([]);
  });
});
