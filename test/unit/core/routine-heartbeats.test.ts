import { expect, test } from 'vitest';
import { A, B, C, H, L, peer } from '../../support/core/cluster.ts';
import { ack, beat, leaderOf, save, startNode, thrownBy, winner } from '../../support/core/helpers.ts';

/** Returns a follower of node B in term 5, with no pending outputs. */
function following() {
  const node = startNode();
  node.core.receivedBeat(beat(B, 5), 2 * L);
  save(node, 2 * L);
  return node;
}

test("a heartbeat from the current leader resets the follower's timers without causing a save or a request", () => {
  const { core } = following();
  const reply = core.receivedBeat(beat(B, 5, { sentAt: 7, leaderTimeoutMs: L }), 2.5 * L);
  expect(reply).toMatchObject({ ip: A, state: 'FOLLOWER', term: 5, voteFor: B, requestTerm: 5, sentAt: 7 });
  expect(reply).toMatchObject({ leaderDueMs: core.getPeer(2.5 * L).leaderDueMs, heartbeatDueMs: H });
  expect(core.nextDeadline()).toBe(3.5 * L);
  expect(core.takeOutputs()).toEqual([]);
});

test("after a heartbeat, a follower's next deadline is exactly one election timeout away", () => {
  const dues = [5, 6, 7, 8].map((term) => {
    const { core } = startNode();
    const { leaderDueMs } = core.receivedBeat(beat(B, term), 2 * L);
    expect(core.nextDeadline()).toBe(3 * L);
    return leaderDueMs;
  });
  expect(Math.max(...dues)).toBeGreaterThan(L);
});

test("a heartbeat does not extend the follower's deadlines if the clock went backwards", () => {
  const { core } = following();
  core.receivedBeat(beat(B, 5), 2 * L - 100);
  expect(core.nextDeadline()).toBe(3 * L);
  expect(() => core.receivedBeat(beat(B, 5), Number.NaN)).toThrow(/^now must be .*NaN/);
});

test("a follower updates its copy of the leader's state on every heartbeat", () => {
  const { core } = following();
  core.receivedBeat({ ...beat(B, 5), peer: { ...leaderOf(B, 5), leaderDueMs: 321 } }, 2.5 * L);
  expect(core.peers.get(B)?.leaderDueMs).toBe(321);
});

test('a heartbeat triggers a save if it raises the stored `promisedMs`', () => {
  const { core } = following();
  core.receivedBeat(beat(B, 5, { leaderTimeoutMs: 3 * L }), 2.5 * L);
  expect(core.takeOutputs()).toMatchObject([{ type: 'save', state: { promisedMs: 3 * L } }]);
});

test('when a follower receives a heartbeat, it fetches the state of any other peer that is still marked as LEADER', () => {
  const { core } = following();
  core.peers.update(leaderOf(C, 5));
  core.receivedBeat(beat(B, 5), 2.5 * L);
  expect(core.takeOutputs()).toEqual([{ type: 'fetchPeer', from: C }]);
});

test('a follower rejects a heartbeat from a non-leader, an older term or a conflicting leader', () => {
  const { core } = following();
  const refused = (claim: ReturnType<typeof leaderOf>) =>
    thrownBy(() => core.receivedBeat({ peer: claim, datums: [] }, 2.5 * L)).code;
  expect(refused(peer(B, { state: 'FOLLOWER', term: 5 }) as ReturnType<typeof leaderOf>)).toBe(
    'INVALID_STATE',
  );
  expect(refused(leaderOf(B, 4))).toBe('OUT_OF_DATE');
  expect(refused(leaderOf(C, 5))).toBe('CONFLICTING_LEADER');
  expect(core.nextDeadline()).toBe(3 * L);
});

test('a heartbeat from the same leader with a higher term counts as a leader change', () => {
  const { core } = following();
  core.receivedBeat(beat(B, 6), 2.5 * L);
  expect(core.takeOutputs()).toMatchObject([{ type: 'save', state: { term: 6, voteFor: B } }]);
  expect(core.peers.leader).toMatchObject({ ip: B, term: 6 });
});

test('a follower records a vote for the leader on the first heartbeat, even if makeLeader() was called earlier', () => {
  const { core } = startNode();
  core.peers.makeLeader(leaderOf(B, 5));
  expect(core.receivedBeat(beat(B, 5), 2 * L)).toMatchObject({ voteFor: B });
});

test('when a leader receives a heartbeat sent under its own node id, it rejects the heartbeat with DUPLICATE_PEER', () => {
  const { core } = winner(2 * L);
  core.receivedBeatReply(B, ack(2 * L), 2 * L + 1);
  core.peers.update(leaderOf(C, 6));
  const error = thrownBy(() => core.receivedBeat(beat(A, 6), 2 * L + 2));
  expect(error.code).toBe('DUPLICATE_PEER');
});

test('a RaftCore with the `group` option schedules no periodic heartbeats of its own', () => {
  const { core } = winner(2 * L, [A, B, C], { group: 'g' });
  expect(core.getPeer(2 * L).heartbeatDueMs).toBe(2 ** 31 - 1);
});
