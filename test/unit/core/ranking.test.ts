import { RaftPeerSet } from 'raftbeat';
import { describe, expect, test } from 'vitest';
import { ElectionTimeouts, rankOf } from '../../../src/core/ranking.ts';
import { resolveTiming } from '../../../src/core/timing.ts';
import {
  A,
  B,
  C,
  CoreCluster,
  D,
  E,
  IN_USE,
  L,
  LATENCY,
  peer,
  STAGGER,
  TIMING,
} from '../../support/core/cluster.ts';
import { beat, requests, startNode } from '../../support/core/helpers.ts';

describe('the order in which nodes campaign', () => {
  const voters = [A, B, C, D, E].map((ip) => ({ ip, priority: 1 }));
  const order = (lastLeader: string | null, term: number, of = voters) =>
    [...of]
      .sort((a, b) => rankOf(a.ip, of, lastLeader, term) - rankOf(b.ip, of, lastLeader, term))
      .map(({ ip }) => ip);

  test('gives every voter a distinct rank, with the previous leader last', () => {
    for (let term = 0; term < 50; term++) {
      for (const lastLeader of [A, C, E]) {
        const places = voters.map(({ ip }) => rankOf(ip, voters, lastLeader, term));
        expect([...places].sort()).toEqual([0, 1, 2, 3, 4]);
        expect(order(lastLeader, term).at(-1)).toBe(lastLeader);
      }
    }
  });

  test('stays the same across releases, so that mixed-version clusters agree', () => {
    expect(order(null, 1)).toEqual([D, B, C, A, E]);
    expect(order(null, 2)).toEqual([A, E, D, C, B]);
    expect(order(null, 12_345)).toEqual([D, B, A, E, C]);
  });

  test('is decided by node id when two nodes have the same hash', () => {
    const equal = ['azpvj6', '1f3y59v'].map((ip) => ({ ip, priority: 1 }));
    for (const of of [equal, equal.toReversed()]) expect(order(null, 1, of)).toEqual(['1f3y59v', 'azpvj6']);
  });

  test('a non-voter has rank 0', () => {
    expect(rankOf('x:1', voters, A, 1)).toBe(0);
  });

  test('puts the previous leader last, even if it has the highest priority', () => {
    const ranked = [
      { ip: A, priority: 9 },
      { ip: B, priority: 1 },
      { ip: C, priority: 2 },
    ];
    expect(order(A, 1, ranked)).toEqual([C, B, A]);
  });

  test('is recomputed when the leader or the term changes', () => {
    const node = startNode({}, { ...IN_USE, term: 5 }, [A, B, C, D, E]);
    const places = ([leader, term]: readonly [string, number]): number => {
      node.core.receivedPeer(B, peer(B, { term }), L);
      node.core.receivedBeat(beat(leader, term), L);
      return (node.core.getPeer(L).leaderDueMs - L) / STAGGER;
    };
    const leaders = [B, B, B, B, C, D, E, B, C, C].map((ip, at) => [ip, 6 + at] as const);
    expect(leaders.map(places)).toEqual(leaders.map(([ip, term]) => rankOf(A, voters, ip, term)));
  });

  test('is recomputed when priorities change within a term', () => {
    const peers = new RaftPeerSet({ local: A, members: [A, B, C] });
    const timeouts = new ElectionTimeouts(peers, resolveTiming(TIMING), () => 0);
    const placeWith = (own: number, others: number): number => {
      peers.changePeers([A, B, C].map((ip) => ({ ip, priority: ip === A ? own : others })));
      return timeouts.after(0) / STAGGER;
    };
    expect([placeWith(9, 1), placeWith(1, 9)]).toEqual([0, 2]);
  });

  test('after repeated failed elections, a node backs off exponentially before it campaigns again', () => {
    const peers = new RaftPeerSet({ local: A, members: [A, B, C] });
    const timeouts = new ElectionTimeouts(peers, resolveTiming({ ...TIMING, randomMs: 150 }), () => 1);
    const lasts = Array.from({ length: 8 }, () => timeouts.retryAfter(0));
    timeouts.succeeded();
    lasts.push(timeouts.retryAfter(0));
    expect(lasts).toEqual([250, 250, 250, 250, 2 * 200, 2 * 400, L, L, 250]);
  });

  test('varies by term, so that every node is sometimes first', () => {
    const firsts = Array.from({ length: 200 }, (_, term) => order(null, term)[0]);
    for (const { ip } of voters) expect(firsts.filter((first) => first === ip).length).toBeGreaterThan(20);
  });

  test('puts higher priorities first, and skips nodes with priority 0', () => {
    const ranked = [
      { ip: A, priority: 1 },
      { ip: B, priority: 3 },
      { ip: C, priority: 0 },
      { ip: D, priority: 2 },
    ];
    expect(
      order(
        null,
        1,
        ranked.filter(({ priority }) => priority > 0),
      ),
    ).toEqual([B, D, A]);
    expect([A, B, D].map((ip) => rankOf(ip, ranked, null, 1))).toEqual([2, 0, 1]);
    expect(rankOf(A, ranked, A, 1)).toBe(2);
  });

  test('gives the voters with priority 0 distinct ranks after the other voters', () => {
    const ranked = [A, B, C].map((ip) => ({ ip, priority: ip === A ? 1 : 0 }));
    expect([B, C].map((ip) => rankOf(ip, ranked, null, 1)).sort()).toEqual([1, 2]);
  });

  test('includes a random delay of less than a quarter of `staggerMs`', () => {
    const dues = [0, 0.4, 0.8].map((draw) => {
      const node = startNode({ random: () => draw });
      node.core.receivedBeat(beat(B, 5), L);
      return node.core.getPeer(L).leaderDueMs;
    });
    const [first = 0] = dues;
    expect(dues).toEqual([first, first + 0.1 * STAGGER, first + 0.2 * STAGGER]);
  });

  test('does not apply to a sole voter, which campaigns without delay or jitter', () => {
    const alone = startNode({ random: () => 0.9 }, { ...IN_USE, term: 5 }, [A]);
    expect(alone.self).toMatchObject({ state: 'CANDIDATE', term: 6 });
  });

  test('excludes a node with priority 0, although that node still votes', () => {
    const cluster = new CoreCluster([{ ip: A, priority: 0 }, B, C]);
    expect(cluster.elect()).not.toBe(A);
    cluster.kill(cluster.leaders[0] as string);
    expect(cluster.elect()).not.toBe(A);
    const alone = startNode({}, { ...IN_USE, term: 5 }, [{ ip: A, priority: 0 }, B, C]);
    alone.core.tick(100 * L);
    expect(requests(alone)).toEqual([]);
    expect(alone.core.nextDeadline()).toBe(Number.POSITIVE_INFINITY);
  });

  test('lets the node with the highest priority win the first election', () => {
    for (const first of [A, B, C]) {
      const cluster = new CoreCluster([A, B, C].map((ip) => ({ ip, priority: ip === first ? 2 : 1 })));
      expect(cluster.elect()).toBe(first);
    }
  });
});

// These tests cover rule D16 of the protocol specification.
describe('campaign order in a cluster', () => {
  test('followers start their campaigns at intervals of `staggerMs`', () => {
    const cluster = new CoreCluster([A, B, C, D, E]);
    const leader = cluster.elect();
    cluster.run(L);
    cluster.isolate(leader);
    for (const ip of cluster.ips) if (ip !== leader) cluster.isolate(ip);
    const beaten = cluster.sent.filter(({ request }) => request.type === 'beat').at(-1)?.at as number;
    cluster.sent.length = 0;
    cluster.run(2 * L);
    const firstAsked = new Map<string, number>();
    for (const { from, at } of cluster.sent)
      if (!firstAsked.has(from) && from !== leader) firstAsked.set(from, at - beaten - LATENCY - L);
    expect([...firstAsked.values()].sort((a, b) => a - b)).toEqual(
      [0, 1, 2, 3].map((rank) => rank * TIMING.staggerMs),
    );
  });

  test('the second-ranked node campaigns if the first-ranked node is down', () => {
    const cluster = new CoreCluster([A, B, C, D, E]);
    const leader = cluster.elect();
    cluster.run(L);
    cluster.kill(leader);
    const second = cluster.elect();
    cluster.run(L);
    cluster.kill(second);
    const took = cluster.runUntil(() => cluster.leaders.length === 1);
    expect(took).toBeLessThanOrEqual(L + TIMING.staggerMs * 4 + 10 * LATENCY);
  });
});
