import { describe, expect, test } from 'vitest';
import { A, B, C, CoreCluster, D, IN_USE, L, peer } from '../../support/core/cluster.ts';
import { candidate, leaderOf, requests, startNode, thrownBy } from '../../support/core/helpers.ts';

describe('observers', () => {
  const members = [A, B, C, { ip: D, observer: true }];

  test('follow the leader, never campaign, and receive no vote requests', () => {
    const cluster = new CoreCluster(members);
    const leader = cluster.elect();
    cluster.run(L);
    expect(cluster.node(D).leader).toBe(leader);
    expect(cluster.node(D).events).toEqual([`makeLeader ${leader} 1`]);
    expect(cluster.sent.some(({ to, request }) => to === D && request.type === 'vote')).toBe(false);
    for (const ip of [A, B, C]) cluster.kill(ip);
    cluster.run(20 * L);
    expect(cluster.node(D).leader).toBeNull();
    expect(cluster.sent.some(({ from }) => from === D)).toBe(false);
  });

  test('cannot vote, and cannot be voted for', () => {
    const cluster = new CoreCluster(members);
    cluster.run(L);
    expect(cluster.core(D).receivedVote({ peer: candidate(A, 9) }, L)).toMatchObject({
      granted: false,
      term: 0,
    });
    expect(cluster.core(D).receivedVote({ peer: candidate(A, 9), preVote: true, round: 1 }, L).granted).toBe(
      false,
    );
    expect(thrownBy(() => cluster.core(A).receivedVote({ peer: candidate(D, 9) }, L)).code).toBe(
      'NOT_A_VOTER',
    );
    expect(cluster.core(A).peers.majorityCount()).toBe(2);
  });

  test('do not count toward a quorum', () => {
    const node = startNode({}, { ...IN_USE, term: 5 }, members);
    node.core.receivedTransfer({ peer: leaderOf(B, 5) }, 1);
    node.core.saved({ ...IN_USE, term: 6, voteFor: A }, 1);
    node.core.receivedVoteReply(D, { ...peer(D, { term: 6, voteFor: A }), granted: true }, 1);
    expect(node.self.state).toBe('CANDIDATE');
    const asking = startNode({}, { ...IN_USE, term: 5 }, members);
    asking.core.tick(2 * L);
    const round = requests(asking).flatMap((request) =>
      request.type === 'vote' ? [request.round as number] : [],
    )[0] as number;
    asking.core.receivedVoteReply(D, { ...peer(D, { term: 5 }), granted: true, round }, 2 * L);
    expect(asking.self.state).toBe('FOLLOWER');
  });
});
