import { describe, expect, test } from 'vitest';
import {
  A,
  B,
  C,
  CoreCluster,
  CoreNode,
  IN_USE,
  L,
  LEASE,
  peer,
  TIMING,
} from '../../support/core/cluster.ts';
import {
  ack,
  beat,
  candidate,
  leaderOf,
  requests,
  startNode,
  thrownBy,
  winner,
} from '../../support/core/helpers.ts';

describe('the period in which a node withholds votes', () => {
  test('lasts one election timeout after a heartbeat', () => {
    const { core } = startNode();
    core.receivedBeat(beat(B, 5), 2 * L);
    expect(core.receivedVote({ peer: candidate(C, 9) }, 3 * L - 1)).toMatchObject({
      granted: false,
      promiseMs: 1,
      term: 5,
    });
    expect(core.receivedVote({ peer: candidate(C, 9), preVote: true, round: 1 }, 3 * L - 1)).toMatchObject({
      granted: false,
      promiseMs: 1,
    });
    expect(core.receivedVote({ peer: candidate(C, 9), preVote: true, round: 1 }, 3 * L).granted).toBe(true);
    expect(core.receivedVote({ peer: candidate(C, 9) }, 3 * L).granted).toBe(true);
  });

  test("lasts for the leader's or the follower's election timeout, whichever is longer", () => {
    for (const [theirs, lasts] of [
      [4 * L, 4 * L],
      [L / 4, L],
    ] as const) {
      const { core } = startNode();
      core.receivedBeat(beat(B, 5, { leaderTimeoutMs: theirs }), 2 * L);
      expect(core.receivedVote({ peer: candidate(C, 9) }, 2 * L + lasts - 1).granted).toBe(false);
      expect(core.receivedVote({ peer: candidate(C, 9) }, 2 * L + lasts).granted).toBe(true);
    }
  });

  test('does not start when the node grants a vote', () => {
    const { core } = startNode();
    expect(core.receivedVote({ peer: candidate(B, 6) }, L).granted).toBe(true);
    expect(core.receivedVote({ peer: candidate(C, 7) }, L).granted).toBe(true);
  });

  test('does not start when the node rejects a heartbeat', () => {
    const { core } = startNode();
    thrownBy(() => core.receivedBeat(beat(B, 4), L));
    expect(core.receivedVote({ peer: candidate(C, 6) }, L).granted).toBe(true);
  });

  test('applies to both the current leader and the previous leader', () => {
    const { core } = startNode();
    core.receivedBeat(beat(B, 5), 2 * L);
    core.receivedBeat(beat(C, 6), 2 * L + 1);
    expect(core.receivedVote({ peer: candidate(B, 9) }, 2 * L + 2).granted).toBe(false);
    expect(core.receivedVote({ peer: candidate(C, 9) }, 2 * L + 2).granted).toBe(false);
  });

  test('also prevents the node itself from campaigning', () => {
    const node = startNode();
    node.core.receivedBeat(beat(B, 5), 2 * L);
    node.core.tick(3 * L - 0.5);
    expect(requests(node)).toEqual([]);
    node.core.tick(3 * L + 2 * TIMING.staggerMs);
    expect(requests(node)).toMatchObject([{ type: 'vote', preVote: true }]);
  });

  test('prevents the node from campaigning, even after a granted vote has reset the election timer', () => {
    const node = startNode();
    node.core.receivedBeat(beat(B, 5, { leaderTimeoutMs: 5 * L }), 2 * L);
    node.core.receivedVote({ peer: candidate(B, 6) }, 2 * L + 1);
    node.core.tick(3 * L + 4 * TIMING.staggerMs);
    expect(requests(node)).toEqual([]);
  });

  test('continues when the node moves to a higher term or steps down', () => {
    const { core, self } = startNode();
    core.receivedBeat(beat(B, 5), 2 * L);
    core.receivedPeer(C, peer(C, { term: 9 }), 2 * L + 1);
    expect(self.term).toBe(9);
    expect(core.peers.leader).toBeNull();
    expect(core.receivedVote({ peer: candidate(C, 10) }, 3 * L - 1).granted).toBe(false);

    const leader = startNode();
    leader.core.receivedBeat(beat(B, 5), 2 * L);
    leader.core.receivedTransfer({ peer: leaderOf(B, 5) }, 2 * L + 1);
    leader.core.saved({ ...IN_USE, term: 6, voteFor: A }, 2 * L + 1);
    leader.core.receivedVoteReply(B, { ...peer(B, { term: 6, voteFor: A }), granted: true }, 2 * L + 1);
    expect(leader.self.state).toBe('LEADER');
    leader.core.receivedPeer(C, peer(C, { term: 9 }), 2 * L + 2);
    expect(leader.self.state).toBe('FOLLOWER');
    expect(leader.core.receivedVote({ peer: candidate(C, 10) }, 3 * L - 1).granted).toBe(false);
  });

  test('continues when the node wins an election and then resigns', () => {
    const { core, self } = startNode();
    core.receivedBeat(beat(B, 5), 2 * L);
    core.receivedTransfer({ peer: leaderOf(B, 5) }, 2 * L + 1);
    core.saved({ ...IN_USE, term: 6, voteFor: A }, 2 * L + 1);
    core.receivedVoteReply(B, { ...peer(B, { term: 6, voteFor: A }), granted: true }, 2 * L + 1);
    core.resign(2 * L + 2, B);
    expect(self.state).toBe('FOLLOWER');
    expect(core.receivedVote({ peer: candidate(C, 9) }, 3 * L - 1).granted).toBe(false);
    expect(core.receivedVote({ peer: candidate(C, 9) }, 3 * L).granted).toBe(true);
  });

  test('lasts as long as the node holds the leader lease', () => {
    const node = winner(2 * L);
    node.core.receivedBeatReply(B, ack(2 * L), 2 * L);
    for (const more of [{}, { transfer: true }, { preVote: true, round: 1 }]) {
      const reply = node.core.receivedVote({ peer: candidate(C, 9), ...more }, 2 * L + 1);
      expect(reply).toMatchObject({ granted: false, term: 6, promiseMs: Math.ceil(LEASE - 1) });
    }
    expect(node.self).toMatchObject({ state: 'LEADER', term: 6 });
  });

  test('does not apply to a new leader until the leader has acquired its lease', () => {
    const node = winner(2 * L);
    expect(node.core.receivedVote({ peer: candidate(C, 9) }, 2 * L + 1).granted).toBe(true);
    expect(node.self).toMatchObject({ state: 'FOLLOWER', term: 9 });
  });

  test('begins at startup and applies to every candidate', () => {
    const { core } = startNode();
    for (const ip of [B, C]) expect(core.receivedVote({ peer: candidate(ip, 6) }, L - 1).granted).toBe(false);
    for (const ip of [B, C])
      expect(core.receivedVote({ peer: candidate(ip, 6), preVote: true, round: 1 }, L).granted).toBe(true);
  });

  test('starts at the first call to tick(), and lasts one election timeout', () => {
    const node = new CoreNode(A, [A, B, C], IN_USE, {});
    expect(node.core.nextDeadline()).toBe(Number.NEGATIVE_INFINITY);
    node.core.tick(1e9);
    expect(node.core.receivedVote({ peer: candidate(B, 6) }, 1e9 + L - 1).granted).toBe(false);
    expect(node.core.receivedVote({ peer: candidate(B, 6) }, 1e9 + L).granted).toBe(true);
  });

  test('is saved to disk whenever its length reaches a new maximum', () => {
    const node = startNode();
    node.core.receivedBeat(beat(B, 5, { leaderTimeoutMs: 4 * L }), 1);
    expect(node.core.takeOutputs()).toEqual([
      { type: 'save', state: { term: 5, voteFor: B, promisedMs: 4 * L } },
    ]);
    node.core.saved({ term: 5, voteFor: B, promisedMs: 4 * L }, 1);
    node.core.receivedBeat(beat(B, 5, { leaderTimeoutMs: L }), 2);
    expect(node.core.takeOutputs()).toEqual([]);
    node.core.receivedBeat(beat(B, 5, { leaderTimeoutMs: 5 * L }), 2);
    expect(node.core.takeOutputs()).toMatchObject([{ type: 'save', state: { promisedMs: 5 * L } }]);
    node.core.receivedBeat(beat(C, 6, { leaderTimeoutMs: 2 * L }), 3);
    expect(node.core.takeOutputs()).toContainEqual({
      type: 'save',
      state: { term: 6, voteFor: C, promisedMs: 5 * L },
    });
  });

  test('is not shortened by a jump of the wall clock', () => {
    const { core } = startNode();
    core.receivedBeat(beat(B, 5), 2 * L);
    core.wallClockGained(100 * L);
    expect(core.receivedVote({ peer: candidate(C, 9) }, 3 * L - 1).granted).toBe(false);
    const starting = startNode();
    starting.core.wallClockGained(100 * L);
    expect(starting.core.receivedVote({ peer: candidate(C, 9) }, L - 1).granted).toBe(false);
  });
});

// These tests cover rule D15 of the protocol specification.
describe('the startup wait', () => {
  test('prevents a node from campaigning or voting for one election timeout', () => {
    const cluster = new CoreCluster([A, B, C]);
    cluster.run(L - 1);
    expect(cluster.sent.filter(({ request }) => request.type === 'vote')).toEqual([]);
    expect(cluster.core(A).receivedVote({ peer: candidate(B, 1) }, L - 1)).toMatchObject({
      granted: false,
      promiseMs: 1,
    });
    expect(
      cluster.core(A).receivedVote({ peer: candidate(B, 1), preVote: true, round: 1 }, L - 1),
    ).toMatchObject({ granted: false, promiseMs: 1 });
  });

  test('lasts as long as the `promisedMs` that the node saved before restarting', () => {
    const node = startNode({}, { term: 5, voteFor: null, promisedMs: 3 * L });
    expect(node.core.receivedVote({ peer: candidate(B, 6) }, 3 * L - 1).granted).toBe(false);
    expect(node.core.receivedVote({ peer: candidate(B, 6) }, 3 * L).granted).toBe(true);
  });

  test('is skipped in a single-node cluster', () => {
    const cluster = new CoreCluster([A]);
    cluster.run(0);
    expect(cluster.leaders).toEqual([A]);
  });

  test('does not prevent a node from accepting heartbeats', () => {
    const { core } = startNode();
    core.receivedBeat({ peer: leaderOf(B, 5), datums: [] }, 1);
    expect(core.peers.leader?.ip).toBe(B);
  });
});
