import { Membership, RaftCore, RaftPeerSet } from 'raftbeat';
import { describe, expect, test } from 'vitest';
import { A, B, C, L, peer } from '../../support/core/cluster.ts';
import { candidate, leaderOf, thrownBy } from '../../support/core/helpers.ts';

describe('RaftPeerSet', () => {
  test("makeLeader emits an event and fetches the former leader's state", () => {
    const peers = new RaftPeerSet({ local: A, members: [A, B, C] });
    const seen: string[] = [];
    peers.on('makeLeader', ({ leader }) => seen.push(leader.ip));
    expect(peers.makeLeader(leaderOf(B, 1))).toBe(peers.get(B));
    peers.makeLeader(leaderOf(B, 1));
    peers.makeLeader(leaderOf(C, 2));
    expect(seen).toEqual([B, C]);
    expect(peers.isLeader(C)).toBe(true);
    expect(peers.takeOutputs()).toEqual([{ type: 'fetchPeer', from: B }]);
    expect(peers.takeOutputs()).toEqual([]);
  });

  test('changePeers() keeps the state of the remaining members, and forgets a removed leader', () => {
    const peers = new RaftPeerSet({ local: A, members: [A, B, C] });
    const lost: string[] = [];
    peers.on('leaderLost', ({ leader }) => lost.push(leader.ip));
    peers.makeLeader(leaderOf(B, 7));
    const known = peers.get(B);
    peers.changePeers([A, B, 'd:1']);
    expect(peers.ips).toEqual([A, B, 'd:1']);
    expect(peers.isLeader(B)).toBe(true);
    expect(peers.get(B)).toBe(known);
    expect(peers.get('d:1')).toMatchObject({ term: 0, state: 'FOLLOWER' });
    expect(peers.contains(C)).toBe(false);
    peers.changePeers([A, C]);
    expect(peers.leader).toBeNull();
    expect(lost).toEqual([B]);
    expect(peers.majorityCount()).toBe(2);
  });

  test.each([
    ['a string instead of an array', 'a:1' as unknown as string[]],
    ['a duplicate id', [A, A]],
    ['an empty ip', [A, '']],
    ['an ip with a space', [A, 'b 1']],
    ['an ip that is too long', [A, 'b'.repeat(301)]],
    ['an ip with a tab', [A, 'b\t1']],
    ['an ip with a control character', [A, 'b\u0000']],
    ['a number for an ip', [A, 7 as unknown as string]],
    ['no ip', [A, {} as { ip: string }]],
    ['null', [A, null as unknown as string]],
    ['a negative priority', [{ ip: A, priority: -1 }]],
    ['a fractional priority', [{ ip: A, priority: 1.5 }]],
    ['a priority above 1000', [{ ip: A, priority: 1001 }]],
    ['a non-boolean observer flag', [{ ip: A, observer: 1 as unknown as boolean }]],
  ])('rejects a member list with %s and keeps the old list', (_name, members) => {
    const peers = new RaftPeerSet({ local: A, members: [A, B] });
    expect(() => peers.changePeers(members)).toThrow(expect.objectContaining({ code: 'BAD_OPTION' }));
    expect(peers.ips).toEqual([A, B]);
  });

  test.each([
    ['members[1].priority', { members: [A, { ip: B, priority: -1 }] }],
    ['members[1].observer', { members: [A, { ip: B, observer: 1 }] }],
    ['members[2].ip', { members: [A, B, ''] }],
    ['members', { members: B }],
    ['rules', { members: [A], rules: 'raft' }],
  ])('names an invalid option in its error (case: %s)', (name, options) => {
    const { message } = thrownBy(() => new RaftPeerSet({ local: A, ...options } as never));
    expect(message.split(': ')[0]).toBe(name);
  });

  test.each([
    ['an ip of the maximum length', { ip: 'b'.repeat(300) }],
    ['an ip of one character', { ip: 'b' }],
    ['the lowest priority', { ip: B, priority: 0 }],
    ['the highest priority', { ip: B, priority: 1_000 }],
    ['the observer flag', { ip: B, observer: true }],
  ])('accepts a member with %s', (_name, member) => {
    const peers = new RaftPeerSet({ local: A, members: [A, member] });
    expect(peers.member(member.ip)).toEqual({ priority: 1, observer: false, ...member });
  });

  test('defaults to the raftbeat rules and rejects unknown rules', () => {
    expect(new RaftPeerSet({ local: A, members: [A] }).rules.leases).toBe(true);
    expect(new RaftPeerSet({ local: A, members: [A], rules: 'nacos' }).rules.leases).toBe(false);
    for (const rules of ['zookeeper', 'toString'])
      expect(thrownBy(() => new RaftPeerSet({ local: A, members: [A], rules: rules as 'nacos' })).code).toBe(
        'BAD_OPTION',
      );
    expect(thrownBy(() => new RaftPeerSet({ local: '', members: [''] })).message).toContain('local');
  });

  test('reports the members, the voters and the leader', () => {
    const peers = new RaftPeerSet({ local: A, members: [A, B, { ip: C, observer: true }] });
    expect([A, B, C, 'x:1'].map((ip) => peers.contains(ip))).toEqual([true, true, true, false]);
    expect([A, B, C, 'x:1'].map((ip) => peers.isVoter(ip))).toEqual([true, true, false, false]);
    expect([peers.get('x:1'), peers.member('x:1')]).toEqual([null, null]);
    expect([peers.others, peers.otherVoters]).toEqual([[B, C], [B]]);
    expect(peers.isLeader(B)).toBe(false);
    peers.makeLeader(leaderOf(B, 1));
    expect([peers.isLeader(B), peers.isLeader(A)]).toEqual([true, false]);
    expect(peers.lastLeader).toMatchObject({ ip: B, term: 1 });
  });

  test('isAlone is true only for a sole voter', () => {
    const observer = { ip: B, observer: true };
    expect(new RaftPeerSet({ local: A, members: [A] }).isAlone).toBe(true);
    expect(new RaftPeerSet({ local: A, members: [A, observer] }).isAlone).toBe(true);
    expect(new RaftPeerSet({ local: A, members: [A, C] }).isAlone).toBe(false);
    expect(new RaftPeerSet({ local: B, members: [observer] }).isAlone).toBe(false);
    expect(new RaftPeerSet({ local: A, members: [observer] }).isAlone).toBe(false);
  });

  test('peer sets that share a Membership keep separate peer state', () => {
    const members = Membership.of([A, B, { ip: C, observer: true }]);
    const [a, b] = [new RaftPeerSet({ local: A, members }), new RaftPeerSet({ local: B, members })];
    expect([a.others, a.otherVoters, b.others, b.otherVoters]).toEqual([[B, C], [B], [A, C], [A]]);
    expect(a.members).toBe(b.members);
    a.update({ ...b.local().snapshot(), ip: C, term: 5 });
    expect([a.get(C)?.term, b.get(C)?.term]).toEqual([5, 0]);
    a.changePeers([A, B]);
    expect([a.ips, b.ips]).toEqual([
      [A, B],
      [A, B, C],
    ]);
  });

  test('the members cannot be changed after the core has started', () => {
    const peers = new RaftPeerSet({ local: A, members: [A, B] });
    const core = new RaftCore({ peers, random: () => 0 });
    peers.changePeers([A, B, C]);
    core.tick(0);
    expect(thrownBy(() => peers.changePeers([A, B])).code).toBe('UNSUPPORTED');
    expect(peers.ips).toEqual([A, B, C]);
  });

  test('a member that is removed and re-added starts with fresh state', () => {
    const peers = new RaftPeerSet({ local: A, members: [A, B, C] });
    peers.makeLeader(leaderOf(B, 1));
    peers.makeLeader(leaderOf(C, 2));
    expect(peers.takeOutputs()).toEqual([{ type: 'fetchPeer', from: B }]);
    peers.changePeers([A, C]);
    peers.changePeers([A, B, C]);
    expect(peers.get(B)).toMatchObject({ state: 'FOLLOWER', term: 0 });
    peers.makeLeader(leaderOf(B, 3));
    peers.makeLeader(leaderOf(C, 4));
    expect(peers.takeOutputs()).toEqual([C, B].map((from) => ({ type: 'fetchPeer', from })));
  });

  test("records a peer's state from its vote reply, and accepts later updates in the same term", () => {
    const peers = new RaftPeerSet({ local: A, members: [A, B, C] });
    peers.campaign();
    peers.decideLeader(peer(B, { term: 1, voteFor: A, leaderDueMs: 7 }));
    expect(peers.get(B)).toMatchObject({ term: 1, voteFor: A, leaderDueMs: 7 });
    peers.update(peer(B, { term: 1, voteFor: A, leaderDueMs: 3 }));
    expect(peers.get(B)).toMatchObject({ leaderDueMs: 3 });
  });

  test('update() ignores the local node and throws for an unknown peer', () => {
    const peers = new RaftPeerSet({ local: A, members: [A, B] });
    expect(peers.update(peer(A, { term: 9, state: 'LEADER' }))).toMatchObject({ term: 0, state: 'FOLLOWER' });
    expect(thrownBy(() => peers.update(peer('x:1', { term: 9 })))).toMatchObject({
      code: 'UNKNOWN_PEER',
      ip: 'x:1',
    });
  });

  test("after a membership change, the node does not request a former leader's state again", () => {
    const peers = new RaftPeerSet({ local: A, members: [A, B, C] });
    for (const leader of [leaderOf(B, 1), leaderOf(C, 2)]) peers.makeLeader(leader);
    peers.changePeers([A, B, C, 'd:1']);
    peers.makeLeader(leaderOf(C, 2));
    expect(peers.takeOutputs()).toEqual([{ type: 'fetchPeer', from: B }]);
  });

  test('when the local node is replaced as leader, it does not send a peer state request to itself', () => {
    const peers = new RaftPeerSet({ local: A, members: [A] });
    peers.campaign();
    peers.decideLeader(peers.self);
    peers.changePeers([A, B]);
    peers.makeLeader(leaderOf(B, 2));
    expect(peers.takeOutputs()).toEqual([]);
  });

  test('admit() keeps the state of a peer that is already known', () => {
    const peers = new RaftPeerSet({ local: A, members: [A, B] });
    for (const ip of [B, C]) {
      peers.admit(ip);
      peers.update(peer(ip, { term: 3 }));
      peers.admit(ip);
      expect(peers.get(ip)?.term).toBe(3);
    }
  });

  test('admit() accepts at most 1,000 peers that are not in the member list', () => {
    const peers = new RaftPeerSet({ local: A, members: [A, B] });
    for (let count = 0; count < 1_001; count++) peers.admit(`stranger:${count}`);
    expect([999, 1_000].map((count) => peers.contains(`stranger:${count}`))).toEqual([true, false]);
  });

  test('discards the vote of a member that is removed and re-added', () => {
    const five = [A, B, C, 'd:1', 'e:1'];
    const peers = new RaftPeerSet({ local: A, members: five });
    peers.campaign();
    const votes = (ip: string) => peers.decideLeader(peer(ip, { term: 1, voteFor: A }));
    expect([votes(A), votes(B)]).toEqual([null, null]);
    peers.changePeers([A, C, 'd:1', 'e:1']);
    peers.changePeers(five);
    expect(votes(C)).toBeNull();
    expect(votes('d:1')).toMatchObject({ ip: A, term: 1 });
  });

  test('takeOutputs returns each output once, in order', () => {
    const peers = new RaftPeerSet({ local: A, members: [A, B] });
    expect(peers.takeOutputs()).toEqual([]);
    peers.output({ type: 'fetchPeer', from: B });
    peers.output({ type: 'fetchPeer', from: B, id: 1 });
    expect(peers.takeOutputs()).toEqual([
      { type: 'fetchPeer', from: B },
      { type: 'fetchPeer', from: B, id: 1 },
    ]);
    expect(peers.takeOutputs()).toEqual([]);
  });

  test('emits stateChange with the old role, the new role and the term', () => {
    const peers = new RaftPeerSet({ local: A, members: [A, B] });
    const seen: unknown[] = [];
    peers.on('stateChange', ({ from, to, term }) => seen.push([from, to, term]));
    peers.become('FOLLOWER');
    peers.campaign();
    peers.campaign();
    peers.adopt(9);
    expect(seen).toEqual([
      ['FOLLOWER', 'CANDIDATE', 1],
      ['CANDIDATE', 'CANDIDATE', 2],
      ['CANDIDATE', 'FOLLOWER', 9],
    ]);
  });

  test('reset forgets the leader and all recorded votes', () => {
    const peers = new RaftPeerSet({ local: A, members: [A, B, C] });
    peers.makeLeader({ ...leaderOf(B, 1) });
    peers.update(peer(C, { term: 1, voteFor: B }));
    peers.reset();
    expect(peers.leader).toBeNull();
    expect(peers.allPeers().map(({ voteFor }) => voteFor)).toEqual([null, null, null]);
  });

  test('after the local node is removed from the member list, the peer set still tracks the current and previous leaders', () => {
    const peers = new RaftPeerSet({ local: A, members: [A, B, C], rules: 'nacos' });
    peers.makeLeader(leaderOf(B, 1));
    peers.changePeers([B, C]);
    peers.update(leaderOf(C, 1));
    expect(peers.makeLeader(leaderOf(B, 2))).toMatchObject({ ip: B, term: 2 });
    expect(peers.takeOutputs()).toEqual([{ type: 'fetchPeer', from: C }]);
    expect(() => peers.makeLeader(leaderOf(C, 3))).toThrow(`unable to find local peer: ${A}`);
  });

  test('rejects requests if the local node is not a member', () => {
    const peers = new RaftPeerSet({ local: A, members: [B, C] });
    for (const call of [() => peers.local(), () => peers.makeLeader(leaderOf(B, 1))])
      expect(call).toThrow(`unable to find local peer: ${A}`);
    expect(peers.leader).toBeNull();
    const core = new RaftCore({ peers, random: Math.random });
    core.tick(0);
    core.tick(100 * L);
    expect(core.takeOutputs()).toEqual([]);
    expect(() => core.receivedVote({ peer: candidate(B, 1) }, 0)).toThrow(
      expect.objectContaining({ code: 'UNKNOWN_PEER' }),
    );
    expect(core.getPeer(0)).toMatchObject({ ip: A, term: 0, state: 'FOLLOWER' });
  });

  test('an event triggered inside a listener is emitted after the current event has finished', () => {
    const peers = new RaftPeerSet({ local: A, members: [A, B, C] });
    const seen: string[] = [];
    peers.on('makeLeader', ({ leader }) => {
      seen.push(`first ${leader.ip} ${peers.get(leader.ip)?.state}`);
      if (leader.ip === B) peers.makeLeader(leaderOf(C, 2));
      throw new Error('broken');
    });
    peers.on('makeLeader', ({ leader }) => seen.push(`second ${leader.ip}`));
    peers.on('leaderLost', ({ leader }) => seen.push(`lost ${leader.ip}`));
    peers.on('error', ({ code }) => seen.push(code));
    peers.makeLeader(leaderOf(B, 1));
    expect(seen).toEqual([
      'first b:1 LEADER',
      'LISTENER_FAILED',
      'second b:1',
      'lost b:1',
      'first c:1 LEADER',
      'LISTENER_FAILED',
      'second c:1',
    ]);
  });

  test('peers with the same id are equal', () => {
    const peers = new RaftPeerSet({ local: A, members: [A, B] });
    expect(peers.local().equals(peer(A, { term: 9 }))).toBe(true);
    expect(peers.local().equals(peer(B))).toBe(false);
  });

  test("after a leader's second heartbeat, noteLeaderTerm() changes only `leader.term`", () => {
    const peers = new RaftPeerSet({ local: A, members: [A, B, C], rules: 'nacos' });
    expect([peers.noteLeaderTerm(5), peers.freshLeader]).toEqual([false, null]);
    peers.makeLeader(leaderOf(B, 1));
    peers.update(peer(C, { term: 1 }));
    expect(peers.freshLeader).toMatchObject({ ip: B, term: 1 });
    expect(peers.noteLeaderTerm(5)).toBe(true);
    expect([peers.leader?.term, peers.get(B)?.term]).toEqual([5, 5]);
    peers.makeLeader(leaderOf(B, 6));
    expect(peers.freshLeader).toBeNull();
    peers.noteLeaderTerm(8);
    expect([peers.leader?.term, peers.get(B)?.term]).toEqual([8, 6]);
  });

  test('noteLeaderTerm() changes nothing when the local node is the leader', () => {
    const peers = new RaftPeerSet({ local: A, members: [A], rules: 'nacos' });
    peers.campaign();
    peers.decideLeader(peers.self);
    expect([peers.noteLeaderTerm(9), peers.leader?.term, peers.freshLeader]).toEqual([true, 1, null]);
  });

  test('makeLeader() can make the local node the leader', () => {
    const peers = new RaftPeerSet({ local: A, members: [A, B] });
    peers.makeLeader(leaderOf(A, 1));
    expect([peers.leader, peers.freshLeader]).toEqual([peers.self, null]);
    expect(peers.leader).toBe(peers.self);
  });

  test("a member's initial timer values come from the `freshDues` option, or default to 0", () => {
    expect(new RaftPeerSet({ local: A, members: [A, B] }).get(B)).toMatchObject({
      leaderDueMs: 0,
      heartbeatDueMs: 0,
    });
    const freshDues = () => ({ leaderDueMs: 7, heartbeatDueMs: 3 });
    const peers = new RaftPeerSet({ local: A, members: [A, B], freshDues });
    expect(peers.get(B)).toMatchObject({ leaderDueMs: 7, heartbeatDueMs: 3 });
  });

  test('ignores a failed state request to a peer that has since been removed', () => {
    const peers = new RaftPeerSet({ local: A, members: [A, B, C] });
    peers.makeLeader(leaderOf(B, 1));
    peers.makeLeader(leaderOf(C, 2));
    peers.changePeers([A, C]);
    peers.fetchFailed(B);
    peers.fetchFailed('x:1');
    expect(peers.get(C)).toMatchObject({ state: 'LEADER' });
  });
});
