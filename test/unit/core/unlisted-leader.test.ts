import { type Beat, type PeerState, RaftCore, type RaftCoreOptions, RaftPeerSet, Registry } from 'raftbeat';
import { expect, test } from 'vitest';
import { NacosDatums } from '../../../src/core/nacos/datums.ts';
import { A, B, C, IN_USE, L, TIMING } from '../../support/constants.ts';

const X = 'x:1';
/** A time after the startup wait. */
const T = 2 * L;

function peer(ip: string, state: PeerState, term: number = 1): Beat['peer'] {
  return { ip, state, term, voteFor: ip, leaderDueMs: 0, heartbeatDueMs: 0 };
}

function create(members: readonly string[], options: Partial<RaftCoreOptions> = {}): RaftCore {
  const peers = new RaftPeerSet({ local: A, members });
  return new RaftCore({ peers, random: () => 0, timing: TIMING, stored: IN_USE, ...options });
}

function started(members: readonly string[], options: Partial<RaftCoreOptions> = {}): RaftCore {
  const core = create(members, options);
  tick(core, 0);
  return core;
}

/** Runs the timers, completes the saves, and returns the types of the outputs. */
function tick(core: RaftCore, now: number): readonly string[] {
  core.tick(now);
  const outputs = core.takeOutputs();
  for (const output of outputs) if (output.type === 'save') core.saved(output.state, now, output.data);
  return outputs.map(({ type }) => type);
}

function hearUnlisted(core: RaftCore, now: number, beat: Partial<Beat> = {}): void {
  expect(() => core.receivedBeat({ peer: peer(X, 'LEADER', 9), datums: [], ...beat }, now)).toThrow(
    expect.objectContaining({ code: 'UNKNOWN_PEER' }),
  );
}

test.each([
  [1, L],
  [3 * L, 3 * L],
])(
  'the only voter with a stored promise of %i ms waits %i ms, and not at its next start',
  (promisedMs, waitMs) => {
    const core = started([A], { stored: { term: 4, voteFor: B, promisedMs } });
    expect(core.nextDeadline()).toBe(waitMs);
    tick(core, waitMs - 1);
    expect(core.isLeader(waitMs - 1)).toBe(false);
    tick(core, waitMs);
    expect(core.isLeader(waitMs)).toBe(true);
    expect(core.stored).toEqual({ term: 5, voteFor: A, promisedMs: 0 });
    expect(started([A], { stored: core.stored }).isLeader(0)).toBe(true);
  },
);

test('a candidate that has peers keeps its stored promise', () => {
  const core = started([A, B], { stored: { term: 1, voteFor: B, promisedMs: 3 * L } });
  core.receivedTransfer({ peer: peer(B, 'LEADER') }, 0);
  tick(core, 0);
  expect(core.stored).toEqual({ term: 2, voteFor: A, promisedMs: 3 * L });
});

test.each([
  [L / 2, L],
  [3 * L, 3 * L],
])('a leader that hears an unlisted one with a timeout of %i ms yields for %i ms', (leaderTimeoutMs, ms) => {
  const core = started([A]);
  hearUnlisted(core, T, { leaderTimeoutMs });
  expect(core.peers.self).toMatchObject({ state: 'FOLLOWER', term: 1 });
  tick(core, T + ms - 1);
  expect(core.isLeader(T + ms - 1)).toBe(false);
  expect(core.stored?.promisedMs).toBe(L);
  tick(core, T + ms);
  expect(core.isLeader(T + ms)).toBe(true);
});

test.each([{ preVote: true }, {}, { transfer: true }])(
  'a node that yields denies the vote request %j',
  (kind) => {
    const core = started([A, B, C]);
    const vote = { peer: peer(B, 'CANDIDATE'), ...kind };
    hearUnlisted(core, T);
    expect(core.takeOutputs()).toEqual([]);
    expect(core.receivedVote(vote, T + L - 1)).toMatchObject({ granted: false, promiseMs: 1, term: 0 });
    expect(core.receivedVote(vote, T + L)).toMatchObject({ granted: true });
  },
);

test('a follower that yields keeps its leader, but refuses its leadership transfer', () => {
  const core = started([A, B, C]);
  const beat = { peer: peer(B, 'LEADER'), datums: [], sentAt: 7 };
  core.receivedBeat(beat, T);
  hearUnlisted(core, T);
  expect(core.peers.leader?.ip).toBe(B);
  expect(core.receivedBeat(beat, T + 1)).toMatchObject({ sentAt: 7 });
  expect(() => core.receivedTransfer(beat, T + L - 1)).toThrow('rejected a leadership transfer');
  expect(core.receivedTransfer(beat, T + L)).toMatchObject({ state: 'CANDIDATE' });
});

test('a node that yields abandons its pre-vote and its election', () => {
  const asking = started([A, B, C]);
  expect(tick(asking, T)).toEqual(['send']);
  const round = asking.state.roundNumber;
  hearUnlisted(asking, T);
  asking.receivedVoteReply(B, { ...peer(B, 'FOLLOWER', 0), granted: true, round }, T);
  expect(asking.peers.self).toMatchObject({ state: 'FOLLOWER', term: 0 });

  const candidate = started([A, B, C]);
  candidate.receivedTransfer({ peer: peer(B, 'LEADER', 0) }, T);
  tick(candidate, T);
  hearUnlisted(candidate, T);
  candidate.receivedVoteReply(B, { ...peer(B, 'FOLLOWER'), voteFor: A, granted: true }, T);
  expect(candidate.peers.self).toMatchObject({ state: 'FOLLOWER', term: 1 });
});

test('yielding leaves an empty store empty', () => {
  const core = create([A], { stored: null });
  hearUnlisted(core, 0);
  expect(core.takeOutputs()).toEqual([]);
});

test('a heartbeat whose sender does not claim to lead deposes no leader', () => {
  const core = started([A]);
  hearUnlisted(core, T, { peer: peer(X, 'FOLLOWER') });
  expect(core.isLeader(T)).toBe(true);
});

test('a leader with a registry does not yield', () => {
  const core = started([A], { registry: (host) => new Registry(host) });
  hearUnlisted(core, T);
  expect(core.isLeader(T)).toBe(true);
});

test('a leader under the Nacos rules does not yield', () => {
  const core = started([A], {
    peers: new RaftPeerSet({ local: A, members: [A], rules: 'nacos' }),
    nacosDatums: (host) => new NacosDatums(host),
  });
  hearUnlisted(core, T);
  expect(core.isLeader(T)).toBe(true);
});
