import { expect, test } from 'vitest';
import { A, B, C, H, L, peer } from './cluster.js';
import { ack, beat, leaderOf, one, refusal, save, winner } from './support.js';

/** One of three that follows B in term 5, and has carried out what came of that. */
function following() {
  const host = one();
  host.core.receivedBeat(beat(B, 5), 2 * L);
  save(host, 2 * L);
  return host;
}

test('a beat of the leader that is followed renews the promise and the dues, and asks for nothing', () => {
  const { core } = following();
  const reply = core.receivedBeat(beat(B, 5, { sentAt: 7, leaderTimeoutMs: L }), 2.5 * L);
  expect(reply).toMatchObject({ ip: A, state: 'FOLLOWER', term: 5, voteFor: B, requestTerm: 5, sentAt: 7 });
  expect(reply).toMatchObject({ leaderDueMs: core.getPeer(2.5 * L).leaderDueMs, heartbeatDueMs: H });
  expect(core.nextDeadline()).toBe(3.5 * L);
  expect(core.takeOutputs()).toEqual([]);
});

test('a follower gives its leader up when its promise ends, even if it is not the first to stand for election', () => {
  const dues = [5, 6, 7, 8].map((term) => {
    const { core } = one();
    const { leaderDueMs } = core.receivedBeat(beat(B, term), 2 * L);
    expect(core.nextDeadline()).toBe(3 * L);
    return leaderDueMs;
  });
  expect(Math.max(...dues)).toBeGreaterThan(L);
});

test('a beat that comes late by a clock that went back renews nothing', () => {
  const { core } = following();
  core.receivedBeat(beat(B, 5), 2 * L - 100);
  expect(core.nextDeadline()).toBe(3 * L);
  expect(() => core.receivedBeat(beat(B, 5), Number.NaN)).toThrow(/^now must be .*NaN/);
});

test('what the leader says of itself is stored with each of its beats', () => {
  const { core } = following();
  core.receivedBeat({ ...beat(B, 5), peer: { ...leaderOf(B, 5), leaderDueMs: 321 } }, 2.5 * L);
  expect(core.peers.get(B)?.leaderDueMs).toBe(321);
});

test('a beat that asks for a longer promise than ever has that saved', () => {
  const { core } = following();
  core.receivedBeat(beat(B, 5, { leaderTimeoutMs: 3 * L }), 2.5 * L);
  expect(core.takeOutputs()).toMatchObject([{ type: 'save', state: { promisedMs: 3 * L } }]);
});

test('a beat of the leader that is followed finds out who else is marked so', () => {
  const { core } = following();
  core.peers.update(leaderOf(C, 5));
  core.receivedBeat(beat(B, 5), 2.5 * L);
  expect(core.takeOutputs()).toEqual([{ type: 'fetchPeer', from: C }]);
});

test('the leader that is followed may not beat as a FOLLOWER, in a former term, nor another in its own', () => {
  const { core } = following();
  const refused = (claim: ReturnType<typeof leaderOf>) =>
    refusal(() => core.receivedBeat({ peer: claim, datums: [] }, 2.5 * L)).code;
  expect(refused(peer(B, { state: 'FOLLOWER', term: 5 }) as ReturnType<typeof leaderOf>)).toBe(
    'INVALID_STATE',
  );
  expect(refused(leaderOf(B, 4))).toBe('OUT_OF_DATE');
  expect(refused(leaderOf(C, 5))).toBe('CONFLICTING_LEADER');
  expect(core.nextDeadline()).toBe(3 * L);
});

test('a beat of the followed leader in a later term is a new leadership', () => {
  const { core } = following();
  core.receivedBeat(beat(B, 6), 2.5 * L);
  expect(core.takeOutputs()).toMatchObject([{ type: 'save', state: { term: 6, voteFor: B } }]);
  expect(core.peers.leader).toMatchObject({ ip: B, term: 6 });
});

test('a leader that only the caller named gets the vote with its first beat', () => {
  const { core } = one();
  core.peers.makeLeader(leaderOf(B, 5));
  expect(core.receivedBeat(beat(B, 5), 2 * L)).toMatchObject({ voteFor: B });
});

test('a leader does not take a beat with its own ip for one of a leader that it follows', () => {
  const { core } = winner(2 * L);
  core.receivedBeatReply(B, ack(2 * L), 2 * L + 1);
  core.peers.update(leaderOf(C, 6));
  const error = refusal(() => core.receivedBeat(beat(A, 6), 2 * L + 2));
  expect(error.code).toBe('DUPLICATE_PEER');
});

test('the core of a group is never due to beat: its host beats for all groups', () => {
  const { core } = winner(2 * L, [A, B, C], { group: 'g' });
  expect(core.getPeer(2 * L).heartbeatDueMs).toBe(2 ** 31 - 1);
});
