import { type PeerState, RaftPeerSet } from 'raftbeat';
import { describe, expect, test } from 'vitest';
import { A, B, C, type CoreNode, H, IN_USE, L, peer, TIMING } from '../../../support/core/cluster.ts';
import { beat, candidate, leaderOf, requests, startNode, thrownBy } from '../../../support/core/helpers.ts';

const KEY = 'com.alibaba.nacos.naming.domains.meta.public##G@@a';

describe('under the Nacos rules,', () => {
  const nacos = { rules: 'nacos', random: () => 0.5 } as const;

  /** Returns the leader of term 6, elected after two election timeouts. */
  function leading(): CoreNode {
    const node = startNode(nacos);
    node.core.tick(2 * L);
    node.core.saved({ ...IN_USE, term: 6, voteFor: A }, 2 * L);
    node.core.receivedVoteReply(B, { ...peer(B, { term: 6, voteFor: A }), granted: true }, 2 * L);
    return node;
  }

  test('an election needs no pre-vote, and the winner leads without waiting for a lease', () => {
    const node = startNode(nacos);
    const at = L + 0.5 * TIMING.randomMs;
    node.core.tick(at);
    const asked = requests(node);
    expect(asked).toMatchObject([{ type: 'vote', peer: { term: 6, state: 'CANDIDATE' } }]);
    expect(asked[0]).not.toHaveProperty('transfer');
    node.core.saved({ ...IN_USE, term: 6, voteFor: A }, at);
    node.core.receivedVoteReply(B, { ...peer(B, { term: 6, voteFor: A }), granted: true }, at);
    expect(node.core.isLeader(at)).toBe(true);
    expect(node.events).toEqual(['leaderElectFinished 6', 'makeLeader a:1 6']);
    node.core.tick(100 * L);
    expect(node.core.isLeader(100 * L)).toBe(true);
    expect(node.core.leaseLeftMs(100 * L)).toBe(Number.POSITIVE_INFINITY);
  });

  test('a heartbeat resets the election timer to the election timeout plus jitter', () => {
    const node = startNode(nacos);
    node.core.receivedBeat(beat(B, 5), 10);
    expect(node.core.nextDeadline()).toBe(10 + L + 0.5 * TIMING.randomMs);
  });

  test('a newly started follower sends nothing when its heartbeat timer fires', () => {
    const node = startNode(nacos);
    const leaderDueMs = L + 0.5 * TIMING.randomMs;
    expect(node.core.getPeer(0)).toMatchObject({ leaderDueMs, heartbeatDueMs: 0.5 * H });
    expect(node.core.nextDeadline()).toBe(leaderDueMs);
    node.core.tick(0.5 * H - 1);
    expect(node.core.getPeer(0.5 * H - 1).heartbeatDueMs).toBe(1);
    node.core.tick(0.5 * H);
    expect(node.core.getPeer(0.5 * H)).toMatchObject({
      leaderDueMs: leaderDueMs - 0.5 * H,
      heartbeatDueMs: H,
    });
    expect(node.core.takeOutputs()).toEqual([]);
  });

  test("sending a heartbeat resets the leader's election timer", () => {
    const node = leading();
    node.core.takeOutputs();
    const due = 2 * L + H;
    node.core.tick(due - 1);
    expect(requests(node)).toEqual([]);
    node.core.tick(due);
    expect(requests(node)).toMatchObject([{ type: 'beat', peer: { ip: A, term: 6 } }]);
    expect(node.core.getPeer(due).leaderDueMs).toBe(L + 0.5 * TIMING.randomMs);
    expect(node.core.receivedBeatReply(B, { ...peer(B, { term: 6 }), requestTerm: 6 }, due)).toBeUndefined();
    expect(node.events.filter((event) => event.startsWith('makeLeader'))).toEqual(['makeLeader a:1 6']);
  });

  test('a follower can vote for another candidate right after accepting a heartbeat', () => {
    const node = startNode(nacos);
    node.core.receivedBeat(beat(B, 5, { leaderTimeoutMs: 4 * L }), 1);
    expect(node.core.takeOutputs()).toEqual([]);
    expect(node.core.receivedVote({ peer: candidate(C, 6) }, 2).granted).toBe(true);
  });

  test('a node with an empty store can vote immediately', () => {
    const node = startNode(nacos, null);
    expect(node.core.rejoining).toBe(false);
    expect(node.core.receivedVote({ peer: candidate(C, 6) }, 2).granted).toBe(true);
  });

  test("a heartbeat never raises the receiver's term", () => {
    const node = startNode(nacos);
    node.core.receivedBeat(beat(B, 9), 1);
    expect(node.self).toMatchObject({ term: 5, voteFor: null });
    node.core.tick(2 * L);
    expect(node.self).toMatchObject({ state: 'CANDIDATE', term: 6, voteFor: A });
    node.core.receivedBeat(beat(C, 6), 2 * L);
    expect(node.self).toMatchObject({ state: 'FOLLOWER', term: 6, voteFor: C });
  });

  test('a node that has not voted answers a same-term vote request by voting for itself', () => {
    const node = startNode(nacos);
    expect(node.core.receivedVote({ peer: candidate(B, 5) }, 1)).toMatchObject({
      granted: false,
      voteFor: A,
      term: 5,
    });
    expect(node.core.receivedVote({ peer: candidate(B, 6) }, 1)).toMatchObject({
      granted: true,
      voteFor: B,
      term: 6,
    });
  });

  test('a node does not adopt a higher term from a heartbeat reply', () => {
    const node = startNode(nacos);
    node.core.receivedBeatReply(B, { ...peer(B, { term: 9 }), requestTerm: 5 }, 1);
    expect(node.self.term).toBe(5);
    expect(node.core.peers.get(B)?.term).toBe(9);
  });

  test('a new term alone does not count as a leader change', () => {
    const node = startNode(nacos);
    for (const term of [5, 105, 205]) node.core.receivedBeat(beat(B, term), term);
    expect(node.events).toEqual(['makeLeader b:1 5']);
  });

  test('a node still saves its votes and rejects unknown peers', () => {
    const node = startNode(nacos);
    node.core.receivedVote({ peer: candidate(B, 6) }, 1);
    expect(node.core.takeOutputs()).toEqual([
      { type: 'save', state: { term: 6, voteFor: B, promisedMs: 0 } },
    ]);
    expect(thrownBy(() => node.core.receivedBeat(beat('x:1', 9), 1)).code).toBe('UNKNOWN_PEER');
  });

  test('a rejected heartbeat gets the same error text as in Nacos', () => {
    const words = (ip: string, term: number, state: PeerState = 'LEADER', members = [A, B, C]) => {
      const node = startNode(nacos, undefined, members);
      return thrownBy(() => node.core.receivedBeat({ peer: peer(ip, { state, term }), datums: [] }, 1))
        .message;
    };
    expect(words('x:1', 5)).toBe('can not find peer: x:1');
    expect(words(B, 4)).toBe('out of date beat, beat-from-term: 4, beat-to-term: 5');
    expect(words(B, 5, 'CANDIDATE')).toBe('invalid state from master, state: CANDIDATE');
    expect(words(B, 5, 'LEADER', [B, C])).toBe('unable to find local peer: a:1, all peers: [b:1,c:1]');
  });

  test('leadership transfer is not supported', () => {
    const node = leading();
    expect(thrownBy(() => node.core.resign(2 * L)).code).toBe('UNSUPPORTED');
    expect(node.core.isLeader(2 * L)).toBe(true);
  });

  test("a write from the leader resets the follower's election timer", () => {
    const node = startNode(nacos);
    node.core.receivedBeat(beat(B, 5), 10);
    const datum = { key: KEY, value: {}, timestamp: 1 };
    node.core.nacosDatums?.receivedCommit({ datum, source: leaderOf(B, 5) }, 50);
    expect(node.core.nextDeadline()).toBe(50 + L + 0.5 * TIMING.randomMs);
  });

  test('a leader rejects an incoming leadership transfer, even after a publish has raised the term', () => {
    const node = leading();
    node.core.nacosDatums?.publish(KEY, { name: 'a' }, 2 * L);
    const { term } = node.self;
    expect(term).toBe(106);
    expect(thrownBy(() => node.core.receivedTransfer({ peer: leaderOf(B, term) }, 2 * L)).code).toBe(
      'REFUSED_TRANSFER',
    );
  });

  test('the core asserts that a leader has voted for itself', () => {
    const node = leading();
    node.self.voteFor = B;
    expect(thrownBy(() => node.core.tick(2 * L)).code).toBe('INTERNAL');
  });

  test('the `freshDues` callback supplies the initial timer values, once for each new peer', () => {
    let draws = 0;
    const freshDues = () => ({ leaderDueMs: ++draws, heartbeatDueMs: ++draws });
    const peers = new RaftPeerSet({ local: A, members: [A, B], rules: 'nacos', freshDues });
    peers.changePeers([C, B, A]);
    expect(peers.get(C)).toMatchObject({ leaderDueMs: 3, heartbeatDueMs: 4 });
    expect(peers.get(B)).toMatchObject({ leaderDueMs: 1, heartbeatDueMs: 2 });
    expect(draws).toBe(4);
  });
});
