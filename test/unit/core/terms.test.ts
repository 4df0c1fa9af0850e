import { describe, expect, test } from 'vitest';
import { A, B, C, CoreCluster, CoreNode, IN_USE, L, peer } from '../../support/core/cluster.ts';
import { candidate, leaderOf, startNode, thrownBy } from '../../support/core/helpers.ts';

// These tests cover rule D1 of the protocol specification.
describe('a node that sees a higher term', () => {
  test('adopts the term of an accepted heartbeat', () => {
    const { core, self } = startNode();
    core.receivedBeat({ peer: leaderOf(B, 9), datums: [] }, 1);
    expect(self.term).toBe(9);
  });

  test('adopts the term of a vote request that it grants', () => {
    const { core, self } = startNode();
    core.receivedVote({ peer: candidate(B, 9) }, L);
    expect(self.term).toBe(9);
  });

  test.each(['vote', 'beat', 'peer'] as const)(
    'gives up leadership if the term arrives in the reply to a `%s` request',
    (kind) => {
      const cluster = new CoreCluster([A, B, C]);
      const leader = cluster.node(cluster.elect());
      const other = cluster.ips.find((ip) => ip !== leader.ip) as string;
      const reply = peer(other, { term: 9 });
      if (kind === 'vote') leader.core.receivedVoteReply(other, { ...reply, granted: false }, cluster.now);
      if (kind === 'beat') leader.core.receivedBeatReply(other, { ...reply, requestTerm: 1 }, cluster.now);
      if (kind === 'peer') leader.core.receivedPeer(other, reply, cluster.now);
      expect(leader.self).toMatchObject({ state: 'FOLLOWER', term: 9, voteFor: null });
      expect(leader.core.isLeader(cluster.now)).toBe(false);
      expect(leader.leader).toBeNull();
    },
  );

  test('adopts the term from an error reply only if the sender is a member', () => {
    const cluster = new CoreCluster([A, B, C]);
    const leader = cluster.node(cluster.elect());
    const other = cluster.ips.find((ip) => ip !== leader.ip) as string;
    const request = { type: 'state' } as const;
    const refused = thrownBy(() =>
      new CoreNode(B, [A, B, C], { ...IN_USE, term: 9 }, {}).core.receivedBeat(
        { peer: leaderOf(A, 1), datums: [] },
        0,
      ),
    );
    expect(refused).toMatchObject({ code: 'OUT_OF_DATE', term: 9 });
    leader.core.requestFailed('stranger:1', request, refused, cluster.now);
    expect(leader.self).toMatchObject({ state: 'LEADER', term: 1 });
    leader.core.requestFailed(other, request, refused, cluster.now);
    expect(leader.self).toMatchObject({ state: 'FOLLOWER', term: 9, voteFor: null });
  });

  test('keeps its own term if the higher term arrives in a vote request during the startup wait', () => {
    const { core, self } = startNode();
    const reply = core.receivedVote({ peer: candidate(B, 9) }, L - 1);
    expect(reply).toMatchObject({ granted: false, term: 5 });
    expect(self.term).toBe(5);
  });

  test('never adopts the term of a pre-vote', () => {
    const { core, self } = startNode();
    expect(core.receivedVote({ peer: candidate(B, 9), preVote: true, round: 1 }, L).granted).toBe(true);
    expect(core.receivedVote({ peer: candidate(B, 5), preVote: true, round: 1 }, L).granted).toBe(false);
    expect(self).toMatchObject({ term: 5, voteFor: null });
  });
});
