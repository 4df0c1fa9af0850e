import { describe, expect, test } from 'vitest';
import { Lease } from '../../../src/core/lease.ts';
import { isBoundToAnother, promisedForMs } from '../../../src/core/promise.ts';
import { resolveTiming } from '../../../src/core/timing.ts';
import {
  A,
  B,
  C,
  CoreCluster,
  type CoreNode,
  D,
  E,
  H,
  IN_USE,
  L,
  LEASE,
  peer,
  STAGGER,
  TIMING,
} from '../../support/core/cluster.ts';
import { ack, candidate, leaderOf, requests, startNode, winner } from '../../support/core/helpers.ts';

describe('leases', () => {
  test("a lease lasts one election timeout from the heartbeat's send time, minus a clock drift margin", () => {
    const node = winner(2 * L);
    node.core.receivedBeatReply(B, ack(2 * L), 2 * L + 300);
    expect(node.core.isLeader(2 * L + LEASE - 0.01)).toBe(true);
    expect(node.core.isLeader(2 * L + LEASE)).toBe(false);
  });

  test('the remaining time of a lease does not grow if the clock goes backwards', () => {
    const node = winner(2 * L);
    expect(node.core.leaseLeftMs(2 * L)).toBe(0);
    node.core.receivedBeatReply(B, ack(2 * L), 2 * L + 300);
    expect(node.core.leaseLeftMs(2 * L + 400)).toBeCloseTo(LEASE - 400, 6);
    expect(node.core.leaseLeftMs(2 * L)).toBeCloseTo(LEASE - 300, 6);
    expect(node.core.leaseLeftMs(2 * L + LEASE)).toBe(0);
    expect(node.core.leaseLeftMs(2 * L + 300)).toBe(0);
  });

  test('a lease is measured from the latest heartbeat that a quorum acknowledged', () => {
    const node = winner(2 * L, [A, B, C, D, E]);
    node.core.tick(2 * L + H);
    node.core.tick(2 * L + 2 * H);
    node.core.receivedBeatReply(B, ack(2 * L + 2 * H), 2 * L + 2 * H);
    expect(node.core.isLeader(2 * L + 2 * H)).toBe(false);
    node.core.receivedBeatReply(C, { ...ack(2 * L), ip: C }, 2 * L + 2 * H);
    node.core.receivedBeatReply(D, { ...ack(2 * L + H), ip: D }, 2 * L + 2 * H);
    expect(node.core.isLeader(2 * L + H + LEASE - 0.01)).toBe(true);
    expect(node.core.isLeader(2 * L + H + LEASE)).toBe(false);
  });

  test("if a node's wall clock jumps and the node is then elected, `sentAt` in its heartbeats includes the jump", () => {
    const node = startNode();
    node.core.wallClockGained(70);
    node.core.receivedTransfer({ peer: leaderOf(B, 5) }, 2 * L);
    node.core.saved({ ...IN_USE, term: 6, voteFor: A }, 2 * L);
    node.core.takeOutputs();
    node.core.receivedVoteReply(B, { ...peer(B, { term: 6, voteFor: A }), granted: true }, 2 * L);
    expect(requests(node)).toMatchObject([{ type: 'beat', sentAt: 2 * L + 70 }]);
  });

  test('a late acknowledgement of an earlier heartbeat does not shorten the lease', () => {
    const node = winner(2 * L);
    node.core.tick(2 * L + H);
    node.core.receivedBeatReply(B, ack(2 * L + H), 2 * L + H);
    node.core.receivedBeatReply(B, ack(2 * L), 2 * L + H);
    expect(node.core.isLeader(2 * L + H + LEASE - 0.01)).toBe(true);
  });

  test('a heartbeat acknowledgement is ignored if its term is wrong, or its `sentAt` is missing or in the future', () => {
    const node = winner(2 * L);
    node.core.receivedBeatReply(B, { ...ack(2 * L, 5), term: 6 }, 2 * L);
    node.core.receivedBeatReply(B, ack(2 * L + 50), 2 * L);
    node.core.receivedBeatReply(B, { ...peer(B, { term: 6 }), requestTerm: 6 }, 2 * L);
    expect(node.core.isLeader(2 * L)).toBe(false);
    node.core.receivedBeatReply(B, ack(2 * L), 2 * L);
    expect(node.core.isLeader(2 * L)).toBe(true);
  });

  test('a re-elected leader ignores heartbeat acknowledgements from its previous term', () => {
    const node = winner(2 * L);
    node.core.receivedBeatReply(B, ack(2 * L), 2 * L);
    node.core.receivedPeer(C, peer(C, { term: 8 }), 2 * L + 1);
    node.core.receivedTransfer({ peer: leaderOf(B, 8) }, 2 * L + 2);
    node.core.saved({ ...IN_USE, term: 9, voteFor: A }, 2 * L + 2);
    node.core.receivedVoteReply(C, { ...peer(C, { term: 9, voteFor: A }), granted: true }, 2 * L + 2);
    expect(node.self).toMatchObject({ state: 'LEADER', term: 9 });
    expect(node.core.isLeader(2 * L + 2)).toBe(false);
    node.core.receivedBeatReply(B, ack(2 * L, 6), 2 * L + 3);
    expect(node.core.isLeader(2 * L + 3)).toBe(false);
  });

  test('acknowledgements from an earlier term do not count toward a quorum in the current term', () => {
    const node = winner(2 * L, [A, B, C, D, E]);
    for (const ip of [B, C]) node.core.receivedBeatReply(ip, { ...ack(2 * L), ip }, 2 * L);
    expect(node.core.isLeader(2 * L)).toBe(true);
    node.core.receivedPeer(D, peer(D, { term: 8 }), 2 * L + 1);
    node.core.receivedTransfer({ peer: leaderOf(B, 8) }, 2 * L + 2);
    node.core.saved({ ...IN_USE, term: 9, voteFor: A }, 2 * L + 2);
    for (const ip of [D, E]) {
      node.core.receivedVoteReply(ip, { ...peer(ip, { term: 9, voteFor: A }), granted: true }, 2 * L + 2);
    }
    node.core.receivedBeatReply(D, { ...ack(2 * L + 2, 9), ip: D }, 2 * L + 3);
    expect(node.self).toMatchObject({ state: 'LEADER', term: 9 });
    expect(node.core.isLeader(2 * L + 3)).toBe(false);
  });

  test('acknowledgements from observers are ignored', () => {
    const node = winner(2 * L, [A, B, C, { ip: D, observer: true }]);
    node.core.receivedBeatReply(D, { ...ack(2 * L), ip: D }, 2 * L);
    expect(node.core.isLeader(2 * L)).toBe(false);
  });

  test('a lease ignores acknowledgements and disconnects from a peer that is not yet a member', () => {
    const lease = new Lease(resolveTiming(TIMING));
    lease.begin(0, [B], [B], 1);
    lease.acknowledged(C, 5, 5);
    lease.disconnected(D, 10);
    lease.changeMembers([C, D], [C, D], 1);
    expect(lease.tryAcquire(10)).toBe(false);
    lease.acknowledged(D, 10, 10);
    expect(lease.tryAcquire(10)).toBe(true);
  });

  test('a leader whose lease has expired steps down, even if an acknowledgement arrives afterwards', () => {
    const node = winner(2 * L);
    node.core.receivedBeatReply(B, ack(2 * L), 2 * L);
    expect(node.core.isLeader(3 * L)).toBe(false);
    expect(node.core.isLeader(2 * L + 1)).toBe(false);
    expect(node.self.state).toBe('LEADER');
    node.core.receivedBeatReply(C, { ...ack(2 * L), ip: C }, 2 * L + 1);
    expect(node.self.state).toBe('FOLLOWER');
    expect(node.events.at(-1)).toBe('leaderLost a:1 6');
    expect(node.core.isLeader(2 * L + 1)).toBe(false);
  });

  test('calling isLeader before the first acknowledgement does not prevent the leader from gaining a lease', () => {
    const node = winner(2 * L);
    expect(node.core.isLeader(2 * L + 1)).toBe(false);
    node.core.receivedBeatReply(B, ack(2 * L), 2 * L + 2);
    expect(node.core.isLeader(2 * L + 2)).toBe(true);
  });

  test('an expired lease is not renewed by a queued acknowledgement or by any other input', () => {
    const inputs: ((node: CoreNode, now: number) => unknown)[] = [
      ({ core }, now) => core.receivedBeatReply(B, ack(now - 1), now),
      ({ core }, now) => core.tick(now),
      ({ core }, now) => core.receivedVote({ peer: candidate(C, 5) }, now),
      ({ core }, now) => core.saved({ ...IN_USE, term: 6, voteFor: A }, now),
      ({ core }, now) => core.receivedPeer(B, peer(B), now),
    ];
    for (const input of inputs) {
      const node = winner(2 * L);
      node.core.receivedBeatReply(B, ack(2 * L), 2 * L);
      const now = 2 * L + LEASE;
      input(node, now);
      expect(node.self.state).toBe('FOLLOWER');
      expect(node.core.isLeader(now)).toBe(false);
    }
  });

  test('a leader whose lease has ended sends no more heartbeats', () => {
    const node = winner(2 * L);
    node.core.receivedBeatReply(B, ack(2 * L), 2 * L);
    node.core.takeOutputs();
    node.core.tick(2 * L + LEASE + 1);
    expect(requests(node)).toEqual([]);
  });

  test('if a new leader gets no lease within one election timeout, it steps down', () => {
    const node = winner(2 * L);
    node.core.tick(3 * L - 1);
    expect(node.self.state).toBe('LEADER');
    node.core.tick(3 * L);
    expect(node.self.state).toBe('FOLLOWER');
    expect(node.events).toEqual(['leaderElectFinished 6']);
  });

  test('nextDeadline is no later than the end of the lease', () => {
    const node = winner(2 * L);
    node.core.receivedBeatReply(B, ack(2 * L), 2 * L);
    node.core.tick(2 * L + 9 * H);
    expect(node.core.nextDeadline()).toBe(2 * L + LEASE);
  });

  test('a forward jump of the wall clock makes nextDeadline earlier', () => {
    const node = winner(2 * L);
    node.core.receivedBeatReply(B, ack(2 * L), 2 * L);
    node.core.wallClockGained(LEASE - H / 2);
    expect(node.core.nextDeadline()).toBeCloseTo(2 * L + H / 2, 9);
  });

  test('an acknowledgement grants no lease if it arrives a full lease duration after the heartbeat', () => {
    const late = winner(2 * L);
    late.core.receivedBeatReply(B, ack(2 * L), 2 * L + LEASE);
    expect(late.events).toEqual(['leaderElectFinished 6']);
    const timely = winner(2 * L);
    timely.core.receivedBeatReply(B, ack(2 * L), 2 * L + LEASE - 0.01);
    expect(timely.events).toEqual(['leaderElectFinished 6', 'makeLeader a:1 6']);
  });

  test('if a leader never gains a lease, it waits two election timeouts before campaigning again', () => {
    const heard = winner(2 * L);
    heard.core.receivedBeatReply(B, ack(2 * L), 2 * L);
    heard.core.tick(3 * L);
    heard.core.takeOutputs();
    heard.core.tick(3 * L + 2 * STAGGER);
    expect(requests(heard)).toMatchObject([{ type: 'vote', preVote: true }]);
    const unheard = winner(2 * L);
    unheard.core.tick(3 * L);
    unheard.core.takeOutputs();
    for (let now = 3 * L; now < 5 * L; now += STAGGER) unheard.core.tick(now);
    expect(requests(unheard)).toEqual([]);
    for (let now = 5 * L; now <= 5 * L + 3 * STAGGER; now += STAGGER) unheard.core.tick(now);
    expect(requests(unheard)).toMatchObject([{ type: 'vote', preVote: true }]);
  });

  test('a forward jump of the wall clock shortens the lease', () => {
    const node = winner(2 * L);
    node.core.receivedBeatReply(B, ack(2 * L), 2 * L);
    node.core.wallClockGained(LEASE - 10);
    expect(node.core.isLeader(2 * L + 9)).toBe(true);
    expect(node.core.isLeader(2 * L + 10)).toBe(false);
    const renewed = winner(2 * L);
    renewed.core.wallClockGained(50 * L);
    renewed.core.tick(2 * L + H);
    const sent = requests(renewed).flatMap((request) =>
      request.type === 'beat' ? [request.sentAt as number] : [],
    );
    renewed.core.receivedBeatReply(B, ack(sent.at(-1) as number), 2 * L + H + 1);
    expect(renewed.core.isLeader(2 * L + H + LEASE - 0.01)).toBe(true);
    expect(renewed.core.isLeader(2 * L + H + LEASE)).toBe(false);
  });

  test('the leader sends every member periodic heartbeats that carry the election timeout and the send time', () => {
    const node = winner(2 * L, [A, B, C, { ip: D, observer: true }]);
    node.core.takeOutputs();
    node.core.tick(2 * L + H - 0.1);
    expect(node.core.takeOutputs()).toEqual([]);
    node.core.tick(2 * L + H);
    expect(node.core.takeOutputs()).toMatchObject([
      {
        type: 'send',
        to: [B, C, D],
        request: {
          type: 'beat',
          datums: [],
          leaderTimeoutMs: L,
          sentAt: 2 * L + H,
          peer: { ip: A, state: 'LEADER', term: 6 },
        },
      },
    ]);
  });

  test('a late vote cannot re-elect a leader that has stepped down in the same term', () => {
    const node = winner(2 * L);
    node.core.receivedBeatReply(B, ack(2 * L), 2 * L);
    node.core.tick(3 * L);
    node.core.receivedVoteReply(C, { ...peer(C, { term: 6, voteFor: A }), granted: true }, 3 * L);
    node.core.saved({ ...IN_USE, term: 6, voteFor: A }, 3 * L);
    expect(node.self.state).toBe('FOLLOWER');
  });
});

describe('a promise', () => {
  /** Returns a core at time `now`, with a promise to leader B until time 10. */
  function promised(now: number) {
    const { core } = startNode();
    Object.assign(core.state.promise, { holder: B, until: 10 });
    core.state.now = now;
    return core;
  }

  test('withholds the vote until it expires', () => {
    expect([9, 10, 11].map((now) => promisedForMs(promised(now)))).toEqual([1, 0, 0]);
  });

  test('does not apply to a leadership transfer', () => {
    expect(promisedForMs(promised(9), true)).toBe(0);
  });

  test.each([true, false])("denies a vote to the leader's own id (preVote: %s)", (preVote) => {
    const core = promised(9);
    const { term } = core.self;
    const peer = { ...core.self.snapshot(), ip: B, voteFor: B, term: term + 1 };
    expect(core.receivedVote({ peer, preVote }, 9)).toMatchObject({ granted: false, promiseMs: 1, term });
    expect(core.receivedVote({ peer, preVote }, 10)).toMatchObject({ granted: true });
  });

  test('binds the node against every leader except its holder', () => {
    expect([B, C].map((ip) => isBoundToAnother(promised(9), ip))).toEqual([false, true]);
    expect(isBoundToAnother(promised(10), C)).toBe(false);
  });

  test('is implied by a lease, even for a leadership transfer', () => {
    const { core } = winner(2 * L);
    expect(promisedForMs(core)).toBe(0);
    core.receivedBeatReply(B, ack(2 * L), 2 * L + 1);
    for (const transfer of [false, true]) expect(promisedForMs(core, transfer)).toBeCloseTo(LEASE - 1, 6);
  });
});

// These tests cover rule D3 of the protocol specification.
describe('lease expiry in a cluster', () => {
  test('a partitioned leader steps down', () => {
    const cluster = new CoreCluster([A, B, C]);
    const leader = cluster.node(cluster.elect());
    cluster.isolate(leader.ip);
    cluster.run(L);
    expect(leader.self.state).toBe('FOLLOWER');
    expect(leader.events.at(-1)).toBe(`leaderLost ${leader.ip} 1`);
  });
});
