import { RaftPeerSet } from 'raftbeat';
import { describe, expect, test } from 'vitest';
import { A, B, C, CoreCluster, CoreNode, D, E, IN_USE, L, peer, TIMING } from '../../support/core/cluster.ts';
import { leaderOf, save, startNode, thrownBy } from '../../support/core/helpers.ts';

// These tests cover rule D2 of the protocol specification.
describe('vote counting', () => {
  /**
   * Returns a candidate at term 6 in a five-node cluster. The candidate's vote for itself is already durable.
   */
  function candidateOfFive(): CoreNode {
    const node = new CoreNode(A, [A, B, C, D, E], { ...IN_USE, term: 5 }, {});
    node.core.tick(0);
    node.core.tick(L + 5 * TIMING.staggerMs);
    const round = node.core.takeOutputs().find((output) => output.type === 'send');
    const number = round?.type === 'send' && round.request.type === 'vote' ? round.request.round : -1;
    for (const ip of [B, C]) {
      node.core.receivedVoteReply(
        ip,
        { ...peer(ip, { term: 5 }), granted: true, round: number as number },
        2_000,
      );
    }
    expect(node.self).toMatchObject({ state: 'CANDIDATE', term: 6, voteFor: A });
    node.core.saved({ ...IN_USE, term: 6, voteFor: A }, 2_000);
    return node;
  }
  const grant = (ip: string, term = 6, voteFor = A) => ({ ...peer(ip, { term, voteFor }), granted: true });

  test('a candidate wins with a quorum of votes from its current term', () => {
    const { core, self } = candidateOfFive();
    core.receivedVoteReply(B, grant(B), 2_000);
    expect(self.state).toBe('CANDIDATE');
    core.receivedVoteReply(C, grant(C), 2_000);
    expect(self.state).toBe('LEADER');
  });

  test('a duplicate vote from the same voter counts only once', () => {
    const { core, self } = candidateOfFive();
    for (let i = 0; i < 5; i++) core.receivedVoteReply(B, grant(B), 2_000);
    expect(self.state).toBe('CANDIDATE');
  });

  test('denials, votes from an earlier term and votes for another candidate do not count', () => {
    const { core, self } = candidateOfFive();
    for (const ip of [B, C, D, E]) {
      core.receivedVoteReply(ip, grant(ip, 5), 2_000);
      core.receivedVoteReply(ip, grant(ip, 6, D), 2_000);
      core.receivedVoteReply(ip, { ...grant(ip), granted: false }, 2_000);
    }
    expect(self).toMatchObject({ state: 'CANDIDATE', term: 6 });
  });

  test('a vote that arrives after the candidate has stepped down does not count', () => {
    const { core, self } = candidateOfFive();
    core.receivedVoteReply(B, grant(B), 2_000);
    core.receivedBeat({ peer: leaderOf(D, 6), datums: [] }, 2_000);
    core.receivedVoteReply(C, grant(C), 2_000);
    expect(self).toMatchObject({ state: 'FOLLOWER', term: 6 });
    expect(core.peers.leader?.ip).toBe(D);
  });

  test('votes do not carry over to the next term', () => {
    const { core, self } = candidateOfFive();
    core.receivedVoteReply(B, grant(B), 2_000);
    core.receivedTransfer({ peer: leaderOf(D, 6) }, 2_000);
    core.saved({ ...IN_USE, term: 7, voteFor: A }, 2_000);
    expect(self).toMatchObject({ state: 'CANDIDATE', term: 7 });
    core.receivedVoteReply(C, grant(C, 7), 2_000);
    expect(self.state).toBe('CANDIDATE');
    core.receivedVoteReply(D, grant(D, 7), 2_000);
    expect(self.state).toBe('LEADER');
  });

  test('a node does not infer the leader from votes cast for other nodes', () => {
    const { core } = candidateOfFive();
    for (const ip of [B, C, D, E]) core.receivedVoteReply(ip, { ...grant(ip, 6, D), granted: false }, 2_000);
    expect(core.peers.leader).toBeNull();
    const peers = new RaftPeerSet({ local: A, members: [A, B, C] });
    for (const ip of [B, C]) expect(peers.decideLeader(peer(ip, { voteFor: B, term: 1 }))).toBeNull();
  });
});

// These tests cover rule D5 of the protocol specification.
describe('one vote and one leader per term', () => {
  test('a heartbeat does not overwrite the vote that a follower has already cast', () => {
    const { core, self } = startNode({}, { term: 5, voteFor: C, promisedMs: 0 });
    core.receivedBeat({ peer: leaderOf(B, 5), datums: [] }, 1);
    expect(self).toMatchObject({ voteFor: C, state: 'FOLLOWER' });
    expect(core.peers.leader?.ip).toBe(B);
  });

  test('if a follower has not voted, it records a vote for the leader when it receives a heartbeat', () => {
    const { core, self } = startNode();
    core.receivedBeat({ peer: leaderOf(B, 5), datums: [] }, 1);
    expect(self.voteFor).toBe(B);
  });

  test('a follower rejects and reports a second leader in the same term', () => {
    const node = startNode();
    const { core, self, errors } = node;
    core.receivedBeat({ peer: leaderOf(B, 5), datums: [] }, 1);
    save(node, 1);
    const before = self.snapshot();
    const error = thrownBy(() => core.receivedBeat({ peer: leaderOf(C, 5), datums: [] }, 2));
    expect(error).toMatchObject({ code: 'CONFLICTING_LEADER', term: 5 });
    expect(errors).toEqual([error]);
    expect({ ...self.snapshot(), leaderDueMs: 0 }).toEqual({ ...before, leaderDueMs: 0 });
    expect(core.peers.leader?.ip).toBe(B);
    expect(core.takeOutputs()).toEqual([]);
  });

  test('after a follower loses contact with its leader, it still rejects a second leader in the same term', () => {
    const { core } = startNode();
    core.receivedBeat({ peer: leaderOf(B, 5), datums: [] }, 1);
    core.tick(1 + L);
    expect(core.peers.leader).toBeNull();
    expect(thrownBy(() => core.receivedBeat({ peer: leaderOf(C, 5), datums: [] }, 2 + L)).code).toBe(
      'CONFLICTING_LEADER',
    );
    const cluster = new CoreCluster([A, B, C]);
    const leader = cluster.node(cluster.elect());
    const other = cluster.ips.find((ip) => ip !== leader.ip) as string;
    const claim = () => leader.core.receivedBeat({ peer: leaderOf(other, 1), datums: [] }, cluster.now);
    expect(thrownBy(claim).code).toBe('CONFLICTING_LEADER');
  });

  test('a leader emits an error when a peer rejects its request with CONFLICTING_LEADER', () => {
    const cluster = new CoreCluster([A, B, C]);
    const leader = cluster.node(cluster.elect());
    const error = thrownBy(() =>
      leader.core.receivedBeat({ peer: leaderOf(leader.ip === A ? B : A, 1), datums: [] }, cluster.now),
    );
    leader.errors.length = 0;
    leader.core.requestFailed(B, { type: 'state' }, error, cluster.now);
    expect(leader.errors).toEqual([error]);
  });
});

// These tests cover rule D10 of the protocol specification.
describe('when a follower can send messages but misses heartbeats,', () => {
  test('the leader and the term stay the same', () => {
    const cluster = new CoreCluster([A, B, C]);
    const leader = cluster.elect();
    const [deaf, other] = cluster.ips.filter((ip) => ip !== leader) as [string, string];
    cluster.cut(leader, deaf);
    cluster.run(50 * L);
    expect(cluster.leaders).toEqual([leader]);
    expect(cluster.node(deaf).self.term).toBe(1);
    cluster.cut(deaf, leader);
    cluster.cut(deaf, other);
    cluster.cut(other, deaf);
    cluster.run(50 * L);
    cluster.heal();
    cluster.run(5 * L);
    expect(cluster.leaders).toEqual([leader]);
    expect(cluster.ips.map((ip) => cluster.node(ip).self.term)).toEqual([1, 1, 1]);
  });
});

// These tests cover rule D18 of the protocol specification.
describe('in a cluster with a single voter,', () => {
  test('the node elects itself and remains the leader indefinitely', () => {
    const cluster = new CoreCluster([A]);
    cluster.run(100 * L);
    expect(cluster.leaders).toEqual([A]);
    expect(cluster.node(A).events).toEqual(['leaderElectFinished 1', 'makeLeader a:1 1']);
    expect(cluster.node(A).disk).toEqual({ term: 1, voteFor: A, promisedMs: 0 });
  });

  test('the only voter becomes the leader and sends heartbeats to the observers', () => {
    const cluster = new CoreCluster([A, { ip: B, observer: true }]);
    cluster.run(2 * L);
    expect(cluster.leaders).toEqual([A]);
    expect(cluster.node(B).leader).toBe(A);
  });
});
