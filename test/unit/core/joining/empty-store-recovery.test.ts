import { describe, expect, test } from 'vitest';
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
  LATENCY,
  peer,
  TIMING,
} from '../../../support/core/cluster.ts';
import { beat, candidate, leaderOf, startNode, thrownBy } from '../../../support/core/helpers.ts';

describe('when a node starts with an empty store,', () => {
  test('it rejects vote requests, heartbeats and transfers until it has recovered', () => {
    const node = startNode({}, null);
    const calls = [
      () => node.core.receivedVote({ peer: candidate(B, 9) }, 5 * L),
      () => node.core.receivedVote({ peer: candidate(B, 9), preVote: true, round: 1 }, 5 * L),
      () => node.core.receivedBeat(beat(B, 9), 5 * L),
      () => node.core.receivedTransfer({ peer: leaderOf(B, 0) }, 5 * L),
    ];
    for (const call of calls) expect(thrownBy(call).code).toBe('REJOINING');
    node.core.receivedPeer(B, peer(B, { term: 9 }), 5 * L);
    expect(node.self).toMatchObject({ term: 0, voteFor: null, state: 'FOLLOWER' });
    expect(node.core.takeOutputs().every((output) => output.type === 'fetchPeer')).toBe(true);
    expect(node.core.getPeer(5 * L).empty).toBe(true);
    expect(node.core.stored).toBeNull();
  });

  /** Ends the node's startup wait, and returns the id that the node sends when it queries its peers. */
  function idOf(node: CoreNode): number {
    node.core.tick(L);
    const asked = node.core.takeOutputs().find((output) => output.type === 'fetchPeer');
    if (asked?.type !== 'fetchPeer' || asked.id === undefined) throw new Error('it does not ask');
    return asked.id;
  }
  const five = [A, B, C, D, E];

  test('recovery in a five-node cluster finishes once three peers report non-empty stores', () => {
    const node = startNode({}, null, five);
    const id = idOf(node);
    node.core.receivedPeer(B, { ...peer(B, { term: 7 }), id, empty: false }, L);
    node.core.receivedPeer(C, { ...peer(C, { term: 4 }), id, empty: false }, L);
    node.core.receivedPeer(E, { ...peer(E, { term: 9 }), id, empty: true }, L);
    expect(node.core.rejoining).toBe(true);
    node.core.receivedPeer(D, { ...peer(D, { term: 6 }), id, empty: false }, L);
    expect([node.core.rejoining, node.core.stored]).toEqual([false, expect.anything()]);
    expect(node.core.takeOutputs()).toContainEqual({
      type: 'save',
      state: { term: 9, voteFor: A, promisedMs: 0 },
    });
    expect(node.core.receivedVote({ peer: candidate(B, 9) }, L)).toMatchObject({ granted: false });
    expect(node.core.receivedVote({ peer: candidate(B, 10) }, L)).toMatchObject({ granted: true });
  });

  test('it does not query its peers until the startup wait is over', () => {
    const node = startNode({}, null);
    node.core.tick(L - 1);
    expect(node.core.takeOutputs()).toEqual([]);
    expect(node.core.nextDeadline()).toBe(L);
    node.core.tick(L);
    const asked = { type: 'fetchPeer', id: node.core.getPeer(L).rejoinId };
    expect(node.core.takeOutputs()).toEqual([B, C].map((from) => ({ ...asked, from })));
  });

  test('it ignores stale replies and replies from observers', () => {
    const node = startNode({}, null, [...five, { ip: 'f:1', observer: true }]);
    const id = idOf(node);
    for (const ip of [B, C]) node.core.receivedPeer(ip, { ...peer(ip), id, empty: false }, L);
    node.core.receivedPeer(D, { ...peer(D), id: id + 1, empty: false }, L);
    node.core.receivedPeer(E, { ...peer(E), empty: false }, L);
    node.core.receivedPeer('f:1', { ...peer('f:1'), id, empty: false }, L);
    node.core.tick(2 * L);
    expect(node.core.rejoining).toBe(true);
  });

  test('recovery finishes once all peers have replied, even if most of their stores are empty', () => {
    const node = startNode({}, null, five);
    const id = idOf(node);
    for (const ip of [B, C, D]) node.core.receivedPeer(ip, { ...peer(ip), id, empty: true }, L);
    expect(node.core.rejoining).toBe(true);
    node.core.receivedPeer(E, { ...peer(E, { term: 3 }), id, empty: false }, L);
    expect(node.self.term).toBe(3);
    expect(node.core.rejoining).toBe(false);
  });

  test('`rejoin: "strict"` makes it wait for a reply from every other voter', () => {
    const node = startNode({ rejoin: 'strict' }, null, five);
    const id = idOf(node);
    for (const ip of [B, C, D]) node.core.receivedPeer(ip, { ...peer(ip), id, empty: false }, L);
    expect(node.core.rejoining).toBe(true);
    node.core.receivedPeer(E, { ...peer(E), id, empty: false }, L);
    expect(node.core.rejoining).toBe(false);
  });

  /**
   * The time at which the bootstrap grace period ends, for a node that queried its peers right after its
   * startup wait.
   */
  const ASKED = L + TIMING.requestTimeoutMs;

  test('recovery ends after a grace period if `bootstrap` is set and a quorum of nodes have empty stores', () => {
    const node = startNode({ bootstrap: true }, null, five);
    const id = idOf(node);
    node.core.receivedPeer(B, { ...peer(B), id, empty: true }, L);
    node.core.tick(ASKED);
    expect(node.core.rejoining).toBe(true);
    node.core.receivedPeer(C, { ...peer(C), id, empty: true }, ASKED);
    expect(node.core.rejoining).toBe(true);
    node.core.tick(ASKED + TIMING.requestTimeoutMs);
    expect(node.core.rejoining).toBe(false);
  });

  test('the `bootstrap` grace period does not begin until the node queries its peers', () => {
    const node = startNode({ bootstrap: true }, null, five);
    node.core.tick(0);
    node.core.tick(5 * L);
    const id = node.core.getPeer(5 * L).rejoinId as number;
    for (const ip of [B, C]) node.core.receivedPeer(ip, { ...peer(ip), id, empty: true }, 5 * L);
    expect([node.core.rejoining, node.core.nextDeadline()]).toEqual([true, 5 * L + TIMING.requestTimeoutMs]);
  });

  test('peers that report empty stores during the `bootstrap` grace period count as founding members', () => {
    const node = startNode({ bootstrap: true }, null, five);
    const id = idOf(node);
    for (const [at, ip] of [B, C, D].entries())
      node.core.receivedPeer(ip, { ...peer(ip), id, empty: true, rejoinId: at }, L + at);
    node.core.tick(ASKED);
    expect([0, 1, 2].map((founder) => node.core.getPeer(ASKED, founder).founder)).toEqual([true, true, true]);
  });

  test('`bootstrap` has no effect once any peer reports a non-empty store', () => {
    const node = startNode({ bootstrap: true }, null, five);
    const id = idOf(node);
    for (const ip of [B, C]) node.core.receivedPeer(ip, { ...peer(ip), id, empty: true }, L);
    expect([node.core.rejoining, node.core.nextDeadline()]).toEqual([true, ASKED]);
    node.core.receivedPeer(D, { ...peer(D, { term: 7 }), id, empty: false }, ASKED - 1);
    node.core.tick(9 * L);
    expect(node.core.rejoining).toBe(true);
    node.core.receivedPeer(E, { ...peer(E, { term: 9 }), id, empty: false }, 9 * L);
    expect([node.core.rejoining, node.self.term]).toEqual([false, 9]);
  });

  test('if it bootstraps the cluster with some peers, it keeps reporting an empty store to them until a leader is elected', () => {
    const node = startNode({ bootstrap: true }, null, five);
    const id = idOf(node);
    node.core.receivedPeer(B, { ...peer(B), id, empty: true, rejoinId: 7 }, L);
    node.core.receivedPeer(C, { ...peer(C), id, empty: true, rejoinId: 8 }, L);
    node.core.tick(ASKED);
    expect(node.core.rejoining).toBe(false);
    expect(node.core.getPeer(ASKED, 7)).toMatchObject({ id: 7, empty: true });
    expect(node.core.getPeer(ASKED, 9)).toMatchObject({ id: 9, empty: false });
    expect(node.core.getPeer(L).empty).toBe(false);
    node.core.receivedBeat(beat(B, 1), L);
    expect(node.core.getPeer(L, 7).empty).toBe(false);
    expect(node.core.getPeer(L, 7)).not.toHaveProperty('founder');
  });

  test('it can form a new cluster with peers that start later', () => {
    const cluster = new CoreCluster(five, { bootstrap: true }, null);
    for (const ip of [B, C, D, E]) cluster.kill(ip);
    for (const ip of [B, C]) {
      cluster.run(L / 3);
      cluster.start(ip, null);
    }
    cluster.elect();
    expect([A, B, C].map((ip) => cluster.core(ip).rejoining)).toEqual([false, false, false]);
  });

  test('it stays in recovery despite `bootstrap` if its only reachable peer missed the election', () => {
    const cluster = new CoreCluster([A, { ip: B, priority: 0 }, { ip: C, priority: 2 }], { bootstrap: true });
    cluster.cut(B, C);
    cluster.cut(C, B);
    expect(cluster.elect()).toBe(C);
    cluster.isolate(C);
    cluster.kill(A);
    cluster.start(A, null);
    cluster.run(5 * L);
    expect(cluster.node(B).self.term).toBe(0);
    expect(cluster.core(A).rejoining).toBe(true);
  });

  test('forming a cluster requires all nodes, unless `bootstrap` is set', () => {
    const waiting = new CoreCluster(five, {}, null);
    for (const ip of [D, E]) waiting.kill(ip);
    waiting.run(10 * L);
    expect(waiting.leaders).toEqual([]);
    for (const ip of [D, E]) waiting.start(ip, null);
    waiting.elect();
    const bootstrapped = new CoreCluster(five, { bootstrap: true }, null);
    for (const ip of [D, E]) bootstrapped.kill(ip);
    bootstrapped.elect();
    for (const ip of [D, E]) bootstrapped.start(ip, null);
    bootstrapped.run(5 * L);
    expect(bootstrapped.ips.map((ip) => bootstrapped.core(ip).rejoining)).toEqual([
      false,
      false,
      false,
      false,
      false,
    ]);
  });

  test('it recovers the current term without disrupting the leader', () => {
    const cluster = new CoreCluster([A, B, C]);
    const leader = cluster.elect();
    cluster.run(L);
    const wiped = cluster.ips.find((ip) => ip !== leader) as string;
    cluster.kill(wiped);
    cluster.start(wiped, null);
    cluster.run(3 * L);
    expect(cluster.leaders).toEqual([leader]);
    expect(cluster.node(wiped)).toMatchObject({ leader, disk: { term: 1, voteFor: wiped } });
  });

  test('it becomes the leader immediately in a single-node cluster', () => {
    const cluster = new CoreCluster([A], {}, null);
    cluster.run(0);
    expect(cluster.leaders).toEqual([A]);
  });

  test('it keeps querying each peer until that peer reports a non-empty store', () => {
    const node = startNode({}, null, five);
    const id = idOf(node);
    node.core.receivedPeer(B, { ...peer(B), id, empty: false }, L);
    node.core.receivedPeer(C, { ...peer(C), id, empty: true }, L);
    node.core.tick(L + TIMING.requestTimeoutMs);
    expect(node.core.takeOutputs()).toEqual([C, D, E].map((from) => ({ type: 'fetchPeer', from, id })));
  });

  test.each([
    // A node with an empty store only repeats a term that it has seen in other nodes' messages. The term
    // therefore does not show which of two replies is newer.
    ['both come from an empty store', { term: 3, empty: true }, { term: 7, empty: true }, true],
    [
      'the second has a lower term and an empty store',
      { term: 7, empty: false },
      { term: 3, empty: true },
      false,
    ],
    [
      'the second has a lower term and a non-empty store',
      { term: 7, empty: true },
      { term: 3, empty: false },
      false,
    ],
    [
      'the second has the same term and an empty store',
      { term: 7, empty: false },
      { term: 7, empty: true },
      false,
    ],
    [
      'the second has the same term and a non-empty store',
      { term: 7, empty: true },
      { term: 7, empty: false },
      false,
    ],
    [
      'the second has a higher term and an empty store',
      { term: 3, empty: false },
      { term: 7, empty: true },
      false,
    ],
  ])(
    'it keeps querying a peer unless one of two replies from that peer reports a non-empty store (replies: %s)',
    (_name, first, second, again) => {
      const node = startNode({}, null, five);
      const id = idOf(node);
      for (const { term, empty } of [first, second])
        node.core.receivedPeer(B, { ...peer(B, { term }), id, empty }, L);
      node.core.tick(L + TIMING.requestTimeoutMs);
      const asked = node.core.takeOutputs().flatMap((it) => (it.type === 'fetchPeer' ? [it.from] : []));
      expect(asked).toEqual(again ? [B, C, D, E] : [C, D, E]);
    },
  );

  test('it reports the highest term that a member has sent it, except in pre-vote requests', () => {
    const { core } = startNode({}, null);
    const termAfter = (request: () => unknown): number => {
      expect(request).toThrow();
      return core.getPeer(1).term;
    };
    const from = (ip: string, term: number) => ({ peer: peer(ip, { term, state: 'LEADER' }), datums: [] });
    expect(termAfter(() => core.receivedBeat(from(B, 3), 1))).toBe(3);
    expect(termAfter(() => core.receivedVote(from(C, 4), 1))).toBe(4);
    expect(termAfter(() => core.receivedTransfer(from(C, 5), 1))).toBe(5);
    expect(termAfter(() => core.receivedBeat(from(B, 3), 1))).toBe(5);
    expect(termAfter(() => core.receivedVote({ ...from(B, 9), preVote: true }, 1))).toBe(5);
    expect(termAfter(() => core.receivedBeat(from(E, 9), 1))).toBe(5);
  });

  test('it adopts the highest reported term, even if replies arrive out of order', () => {
    const node = startNode({}, null);
    const id = idOf(node);
    node.core.receivedPeer(B, { ...peer(B, { term: 7 }), id, empty: false }, L);
    node.core.receivedPeer(B, { ...peer(B, { term: 3 }), id, empty: false }, L);
    node.core.receivedPeer(C, { ...peer(C, { term: 2 }), id, empty: false }, L);
    expect(node.core.rejoining).toBe(false);
    expect(node.self.term).toBe(7);
  });

  test('recovery lasts at least as long as the longest `promisedMs` that a peer reports', () => {
    const cluster = new CoreCluster([A, { ip: B, priority: 2 }, C]);
    cluster.start(A, IN_USE, { timing: { ...TIMING, leaderTimeoutMs: 10 * L } });
    expect(cluster.elect()).toBe(B);
    cluster.cut(A, C);
    cluster.cut(C, A);
    cluster.core(B).resign(cluster.now, A);
    cluster.runOutputs(B);
    expect(cluster.elect()).toBe(A);
    cluster.kill(B);
    cluster.start(B, null);
    cluster.run(L + 4 * LATENCY);
    cluster.isolate(A);
    for (let ms = 0; ms < 8 * L; ms += H) {
      cluster.run(H);
      expect(cluster.leaders.length).toBeLessThanOrEqual(1);
    }
    expect(cluster.core(B).rejoining).toBe(true);
    cluster.run(3 * L);
    expect(cluster.core(B).rejoining).toBe(false);
    expect(cluster.leaders).toHaveLength(1);
    expect(cluster.leaders).not.toContain(A);
    expect(cluster.node(B).disk?.promisedMs).toBe(10 * L);
  });
});
