import { RaftPeerSet } from 'raftbeat';
import { describe, expect, test } from 'vitest';
import { A, B, C, D, IN_USE, L, peer } from '../../support/core/cluster.js';
import { ack, beat, candidate, leaderOf, startNode, winner } from '../../support/core/helpers.js';
import { RegistryFixture } from '../../support/core/registry.js';

const upper = (ip: string): string => ip.toUpperCase();

describe('another spelling of a node id', () => {
  test('is not a second vote', () => {
    const peers = new RaftPeerSet({ local: A, members: [A, B, C, D, 'e:1'] });
    peers.campaign();
    const vote = (ip: string) => peers.decideLeader(peer(ip, { term: 1, voteFor: upper(A) }));
    for (const ip of [A, B, upper(B), upper(A)]) expect(vote(ip)).toBeNull();
    expect(vote(upper(C))?.ip).toBe(A);
  });

  test('is not a new leader', () => {
    const peers = new RaftPeerSet({ local: A, members: [A, B, C] });
    const leaders: string[] = [];
    peers.on('makeLeader', ({ leader }) => leaders.push(leader.ip));
    for (const ip of [B, upper(B)]) peers.makeLeader(leaderOf(ip, 1));
    expect(leaders).toEqual([B]);
    expect(peers.isLeader(upper(B))).toBe(true);
  });

  test('counts for the lease, and names a successor', () => {
    const { core } = winner(2 * L);
    core.receivedBeatReply(upper(B), ack(2 * L), 2 * L);
    expect(core.isLeader(2 * L)).toBe(true);
    expect(core.resign(2 * L, upper(C))).toBe(C);
  });

  test('releases a promise on disconnect', () => {
    const { core } = startNode({ releaseOnDisconnect: true });
    core.receivedBeat(beat(B, 5), 2 * L);
    core.disconnected(upper(B), 2 * L);
    expect(core.peers.leader).toBeNull();
  });

  test('in the store is the same vote', () => {
    const { core } = startNode({}, { ...IN_USE, term: 5, voteFor: upper(B) });
    const granted = [C, B].map((ip) => core.receivedVote({ peer: candidate(ip, 5) }, 2 * L).granted);
    expect(granted).toEqual([false, true]);
  });

  test('promotes the observer', () => {
    const fixture = new RegistryFixture({ members: [A, B, C] });
    const { core } = fixture.node;
    fixture.lead();
    for (const ip of [B, C]) fixture.ack(ip, '2/1');
    fixture.input(() =>
      core.changeMembers({ id: 1, change: { action: 'add', ip: D }, term: 2 }, fixture.cluster.now),
    );
    for (const ip of [B, C, D]) fixture.ack(ip, '2/2');
    const change = { action: 'promote', ip: upper(D) } as const;
    fixture.input(() => core.changeMembers({ id: 2, change, term: 2 }, fixture.cluster.now));
    expect(core.peers.isVoter(D)).toBe(true);
  });

  test('in the member list that a joining node receives is not a conflicting leader', () => {
    const { core } = startNode({}, { ...IN_USE, term: 5 }, [{ ip: A, observer: true }]);
    core.peers.admit(upper(B));
    core.receivedBeat(beat(upper(B), 5), 2 * L);
    core.peers.replaceMembers([A, B].map((ip) => ({ ip, priority: 1, observer: false })));
    expect(core.receivedBeat(beat(upper(B), 5), 2 * L)).toMatchObject({ requestTerm: 5 });
  });
});
