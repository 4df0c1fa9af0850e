import { Membership, RaftPeerSet } from 'raftbeat';
import { describe, expect, test } from 'vitest';
import { isSameNodeId } from '../../../src/core/node-id.ts';
import { A, B, C, D, IN_USE, L, peer } from '../../support/core/cluster.ts';
import { ack, beat, candidate, leaderOf, startNode, winner } from '../../support/core/helpers.ts';
import { RegistryFixture } from '../../support/core/registry.ts';

const upper = (ip: string): string => ip.toUpperCase();

describe('when a node id is written in a different letter case,', () => {
  test("that node's vote still counts only once", () => {
    const peers = new RaftPeerSet({ local: A, members: [A, B, C, D, 'e:1'] });
    peers.campaign();
    const vote = (ip: string) => peers.decideLeader(peer(ip, { term: 1, voteFor: upper(A) }));
    for (const ip of [A, B, upper(B), upper(A)]) expect(vote(ip)).toBeNull();
    expect(vote(upper(C))?.ip).toBe(A);
  });

  test('the same leader is not announced a second time', () => {
    const peers = new RaftPeerSet({ local: A, members: [A, B, C] });
    const leaders: string[] = [];
    peers.on('makeLeader', ({ leader }) => leaders.push(leader.ip));
    for (const ip of [B, upper(B)]) peers.makeLeader(leaderOf(ip, 1));
    expect(leaders).toEqual([B]);
    expect(peers.isLeader(upper(B))).toBe(true);
  });

  test('the id is accepted in a heartbeat acknowledgement and as a transfer target', () => {
    const { core } = winner(2 * L);
    core.receivedBeatReply(upper(B), ack(2 * L), 2 * L);
    expect(core.isLeader(2 * L)).toBe(true);
    expect(core.resign(2 * L, upper(C))).toBe(C);
  });

  test('a follower still recognizes a disconnect from its leader', () => {
    const { core } = startNode({ releaseOnDisconnect: true });
    core.receivedBeat(beat(B, 5), 2 * L);
    core.disconnected(upper(B), 2 * L);
    expect(core.peers.leader).toBeNull();
  });

  test('a stored vote still matches the same candidate', () => {
    const { core } = startNode({}, { ...IN_USE, term: 5, voteFor: upper(B) });
    const granted = [C, B].map((ip) => core.receivedVote({ peer: candidate(ip, 5) }, 2 * L).granted);
    expect(granted).toEqual([false, true]);
  });

  test('an observer can still be promoted', () => {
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

  test('a joining node does not mistake its leader for a second leader', () => {
    const { core } = startNode({}, { ...IN_USE, term: 5 }, [{ ip: A, observer: true }]);
    core.peers.admit(upper(B));
    core.receivedBeat(beat(upper(B), 5), 2 * L);
    core.peers.replaceMembers([A, B].map((ip) => ({ ip, priority: 1, observer: false })));
    expect(core.receivedBeat(beat(upper(B), 5), 2 * L)).toMatchObject({ requestTerm: 5 });
  });
});

describe('two node ids are the same member if they differ only', () => {
  test.each([
    ['in letter case', 'Web-1.Example:7001', 'web-1.example:7001'],
    ['in the case of the first label', 'WEB.b', 'web.b'],
    ['in the case of a letter inside a later label', 'web.aB', 'web.ab'],
    ['in the case of the first letter of a later label', 'web.Ab', 'web.ab'],
    ['in a trailing dot', 'web-1.example.:7001', 'web-1.example:7001'],
    ['in a trailing dot, when there is no port', 'web-1.example.', 'web-1.example'],
    ['in the Unicode form of an accent', 'cafe\u0301:7001', 'caf\u00e9:7001'],
    ['in the brackets of an IPv6 address', '::1:7001', '[::1]:7001'],
    ['in the brackets of an IPv6 address without a port', '::1', '[::1]'],
    ['in the case of an IPv6 address', '[FD00::A]:7001', '[fd00::a]:7001'],
  ])('%s', (_how, one, other) => {
    expect(isSameNodeId(one, other)).toBe(true);
    expect(() => Membership.of([one, other])).toThrow('unique');
    const peers = new RaftPeerSet({ local: one, members: [other, 'b:1'] });
    expect(peers.others).toEqual(['b:1']);
    expect(peers.ips).toEqual([one, 'b:1']);
    expect(peers.member(other)).toEqual(peers.member(one));
  });
});

test.each([
  ['a:1', 'a:11'],
  ['a.b:1', 'ab:1'],
  ['.:1', ':1'],
  ['a.:1/b', 'a:1/b'],
  ['[a]:1/b', 'a:1/b'],
  ['x[a]:1', 'xa:1'],
])('%s and %s are different node ids', (one, other) => {
  expect(isSameNodeId(one, other)).toBe(false);
});
