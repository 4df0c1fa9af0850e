import { describe, expect, test } from 'vitest';
import { A, B, C, type CoreNode, IN_USE, L, peer } from '../../support/core/cluster.ts';
import { candidate, leaderOf, startNode, thrownBy } from '../../support/core/helpers.ts';

// These tests cover rule D6 of the protocol specification.
describe('when RaftCore checks the sender of a message,', () => {
  const stranger = 'x:1';

  test.each([
    ['vote', (node: CoreNode) => node.core.receivedVote({ peer: candidate(stranger, 9) }, L)],
    ['beat', (node: CoreNode) => node.core.receivedBeat({ peer: leaderOf(stranger, 9), datums: [] }, L)],
    ['transfer', (node: CoreNode) => node.core.receivedTransfer({ peer: leaderOf(stranger, 5) }, L)],
    ['makeLeader', (node: CoreNode) => node.core.peers.makeLeader(leaderOf(stranger, 9))],
    ['update', (node: CoreNode) => node.core.peers.update(leaderOf(stranger, 9))],
  ])('an unknown peer is rejected and no state changes (input: %s)', (_name, call) => {
    const node = startNode();
    expect(thrownBy(() => call(node))).toMatchObject({
      code: 'UNKNOWN_PEER',
      message: `can not find peer: ${stranger}`,
    });
    expect(node.self).toMatchObject({ state: 'FOLLOWER', term: 5, voteFor: null });
    expect(node.leader).toBeNull();
    expect(node.core.peers.ips).toEqual([A, B, C]);
    expect(node.core.peers.majorityCount()).toBe(2);
  });

  test('replies from unknown peers are ignored', () => {
    const node = startNode();
    node.core.receivedVoteReply(stranger, { ...peer(stranger, { term: 9 }), granted: true }, 1);
    node.core.receivedBeatReply(stranger, { ...peer(stranger, { term: 9 }), requestTerm: 5 }, 1);
    node.core.receivedPeer(stranger, peer(stranger, { term: 9 }), 1);
    expect(node.self.term).toBe(5);
    expect(node.core.peers.contains(stranger)).toBe(false);
  });

  test('a reply is attributed to the peer that was asked, even if the reply names an unlisted id', () => {
    const node = startNode();
    node.core.receivedTransfer({ peer: leaderOf(B, 5) }, 1);
    node.core.saved({ ...IN_USE, term: 6, voteFor: A }, 1);
    node.core.receivedVoteReply(B, { ...peer(stranger, { term: 6, voteFor: A }), granted: true }, 1);
    expect(node.self.state).toBe('LEADER');
    node.core.receivedBeatReply(
      C,
      { ...peer(stranger, { term: 6, voteFor: A }), requestTerm: 6, sentAt: 1 },
      1,
    );
    expect(node.core.peers.get(C)).toMatchObject({ ip: C, term: 6 });
    expect(node.core.isLeader(1)).toBe(true);
  });

  test("a sender that uses the receiver's node id is rejected with DUPLICATE_PEER", () => {
    const node = startNode();
    expect(thrownBy(() => node.core.receivedVote({ peer: candidate(A, 9) }, L)).code).toBe('DUPLICATE_PEER');
    expect(thrownBy(() => node.core.receivedBeat({ peer: leaderOf(A, 9), datums: [] }, L)).code).toBe(
      'DUPLICATE_PEER',
    );
    expect(node.errors.map((error) => error.code)).toEqual(['DUPLICATE_PEER', 'DUPLICATE_PEER']);
    expect(node.self.term).toBe(5);
  });
});
