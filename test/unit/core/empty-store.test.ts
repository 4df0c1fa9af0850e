import { describe, expect, test } from 'vitest';
import { A, B, C, Cluster, D, E, H, type Host, IN_USE, L, LATENCY, peer, TIMING } from './cluster.js';
import { beat, candidate, leaderOf, one, refusal } from './support.js';

describe('empty store', () => {
  test('a peer that has not recovered takes part in nothing', () => {
    const host = one({}, null);
    const calls = [
      () => host.core.receivedVote({ peer: candidate(B, 9) }, 5 * L),
      () => host.core.receivedVote({ peer: candidate(B, 9), preVote: true, round: 1 }, 5 * L),
      () => host.core.receivedBeat(beat(B, 9), 5 * L),
      () => host.core.receivedTransfer({ peer: leaderOf(B, 0) }, 5 * L),
    ];
    for (const call of calls) expect(refusal(call).code).toBe('REJOINING');
    host.core.receivedPeer(B, peer(B, { term: 9 }), 5 * L);
    expect(host.self).toMatchObject({ term: 0, voteFor: null, state: 'FOLLOWER' });
    expect(host.core.takeOutputs().every((output) => output.type === 'fetchPeer')).toBe(true);
    expect(host.core.getPeer(5 * L).empty).toBe(true);
    expect(host.core.stored).toBeNull();
  });

  /** The id that an empty peer asks with, once its start wait is over. */
  function idOf(host: Host): number {
    host.core.tick(L);
    const asked = host.core.takeOutputs().find((output) => output.type === 'fetchPeer');
    if (asked?.type !== 'fetchPeer' || asked.id === undefined) throw new Error('it does not ask');
    return asked.id;
  }
  const five = [A, B, C, D, E];

  test('it recovers after the start wait when n - majority + 1 others with non-empty stores have answered', () => {
    const host = one({}, null, five);
    const id = idOf(host);
    host.core.receivedPeer(B, { ...peer(B, { term: 7 }), id, empty: false }, L);
    host.core.receivedPeer(C, { ...peer(C, { term: 4 }), id, empty: false }, L);
    host.core.receivedPeer(E, { ...peer(E, { term: 9 }), id, empty: true }, L);
    expect(host.core.rejoining).toBe(true);
    host.core.receivedPeer(D, { ...peer(D, { term: 6 }), id, empty: false }, L);
    expect([host.core.rejoining, host.core.stored]).toEqual([false, expect.anything()]);
    expect(host.core.takeOutputs()).toContainEqual({
      type: 'save',
      state: { term: 9, voteFor: A, promisedMs: 0 },
    });
    expect(host.core.receivedVote({ peer: candidate(B, 9) }, L)).toMatchObject({ granted: false });
    expect(host.core.receivedVote({ peer: candidate(B, 10) }, L)).toMatchObject({ granted: true });
  });

  test('it asks only when its start wait is over: an older answer may come before a vote that is under way', () => {
    const host = one({}, null);
    host.core.tick(L - 1);
    expect(host.core.takeOutputs()).toEqual([]);
    expect(host.core.nextDeadline()).toBe(L);
    host.core.tick(L);
    const asked = { type: 'fetchPeer', id: host.core.getPeer(L).rejoinId };
    expect(host.core.takeOutputs()).toEqual([B, C].map((from) => ({ ...asked, from })));
  });

  test('the word of a plain majority is not enough, nor an answer to an earlier process, nor an observer’s', () => {
    const host = one({}, null, [...five, { ip: 'f:1', observer: true }]);
    const id = idOf(host);
    for (const ip of [B, C]) host.core.receivedPeer(ip, { ...peer(ip), id, empty: false }, L);
    host.core.receivedPeer(D, { ...peer(D), id: id + 1, empty: false }, L);
    host.core.receivedPeer(E, { ...peer(E), empty: false }, L);
    host.core.receivedPeer('f:1', { ...peer('f:1'), id, empty: false }, L);
    host.core.tick(2 * L);
    expect(host.core.rejoining).toBe(true);
  });

  test('all others, empty or not, are enough', () => {
    const host = one({}, null, five);
    const id = idOf(host);
    for (const ip of [B, C, D]) host.core.receivedPeer(ip, { ...peer(ip), id, empty: true }, L);
    expect(host.core.rejoining).toBe(true);
    host.core.receivedPeer(E, { ...peer(E, { term: 3 }), id, empty: false }, L);
    expect(host.self.term).toBe(3);
    expect(host.core.rejoining).toBe(false);
  });

  test('with rejoin strict it waits for all others', () => {
    const host = one({ rejoin: 'strict' }, null, five);
    const id = idOf(host);
    for (const ip of [B, C, D]) host.core.receivedPeer(ip, { ...peer(ip), id, empty: false }, L);
    expect(host.core.rejoining).toBe(true);
    host.core.receivedPeer(E, { ...peer(E), id, empty: false }, L);
    expect(host.core.rejoining).toBe(false);
  });

  /** When an empty peer that asked at L takes the others' silence for an answer. */
  const ASKED = L + TIMING.requestTimeoutMs;

  test('with bootstrap a majority of empty peers may begin when the others had the time to answer', () => {
    const host = one({ bootstrap: true }, null, five);
    const id = idOf(host);
    host.core.receivedPeer(B, { ...peer(B), id, empty: true }, L);
    host.core.tick(ASKED);
    expect(host.core.rejoining).toBe(true);
    host.core.receivedPeer(C, { ...peer(C), id, empty: true }, ASKED);
    expect(host.core.rejoining).toBe(true);
    host.core.tick(ASKED + TIMING.requestTimeoutMs);
    expect(host.core.rejoining).toBe(false);
  });

  test('that time begins with the questions, however late a peer comes to ask them', () => {
    const host = one({ bootstrap: true }, null, five);
    host.core.tick(0);
    host.core.tick(5 * L);
    const id = host.core.getPeer(5 * L).rejoinId as number;
    for (const ip of [B, C]) host.core.receivedPeer(ip, { ...peer(ip), id, empty: true }, 5 * L);
    expect([host.core.rejoining, host.core.nextDeadline()]).toEqual([true, 5 * L + TIMING.requestTimeoutMs]);
  });

  test('all that answer in that time are founders, not only the first majority', () => {
    const host = one({ bootstrap: true }, null, five);
    const id = idOf(host);
    for (const [at, ip] of [B, C, D].entries())
      host.core.receivedPeer(ip, { ...peer(ip), id, empty: true, rejoinId: at }, L + at);
    host.core.tick(ASKED);
    expect([0, 1, 2].map((founder) => host.core.getPeer(ASKED, founder).founder)).toEqual([true, true, true]);
  });

  test('bootstrap has no effect once a peer reports data, even after a majority of empty peers', () => {
    const host = one({ bootstrap: true }, null, five);
    const id = idOf(host);
    for (const ip of [B, C]) host.core.receivedPeer(ip, { ...peer(ip), id, empty: true }, L);
    expect([host.core.rejoining, host.core.nextDeadline()]).toEqual([true, ASKED]);
    host.core.receivedPeer(D, { ...peer(D, { term: 7 }), id, empty: false }, ASKED - 1);
    host.core.tick(9 * L);
    expect(host.core.rejoining).toBe(true);
    host.core.receivedPeer(E, { ...peer(E, { term: 9 }), id, empty: false }, 9 * L);
    expect([host.core.rejoining, host.self.term]).toEqual([false, 9]);
  });

  test('a founder of a new cluster still counts as empty for the other founders, until an election', () => {
    const host = one({ bootstrap: true }, null, five);
    const id = idOf(host);
    host.core.receivedPeer(B, { ...peer(B), id, empty: true, rejoinId: 7 }, L);
    host.core.receivedPeer(C, { ...peer(C), id, empty: true, rejoinId: 8 }, L);
    host.core.tick(ASKED);
    expect(host.core.rejoining).toBe(false);
    expect(host.core.getPeer(ASKED, 7)).toMatchObject({ id: 7, empty: true });
    expect(host.core.getPeer(ASKED, 9)).toMatchObject({ id: 9, empty: false });
    expect(host.core.getPeer(L).empty).toBe(false);
    host.core.receivedBeat(beat(B, 1), L);
    expect(host.core.getPeer(L, 7).empty).toBe(false);
    expect(host.core.getPeer(L, 7)).not.toHaveProperty('founder');
  });

  test('founders that start one after the other all begin', () => {
    const cluster = new Cluster(five, { bootstrap: true }, null);
    for (const ip of [B, C, D, E]) cluster.kill(ip);
    for (const ip of [B, C]) {
      cluster.run(L / 3);
      cluster.start(ip, null);
    }
    cluster.elect();
    expect([A, B, C].map((ip) => cluster.core(ip).rejoining)).toEqual([false, false, false]);
  });

  test('bootstrap left on does not let an emptied peer vote again with a peer that missed the election', () => {
    const cluster = new Cluster([A, { ip: B, priority: 0 }, { ip: C, priority: 2 }], { bootstrap: true });
    cluster.cut(B, C);
    cluster.cut(C, B);
    expect(cluster.elect()).toBe(C);
    cluster.isolate(C);
    cluster.kill(A);
    cluster.start(A, null);
    cluster.run(5 * L);
    expect(cluster.host(B).self.term).toBe(0);
    expect(cluster.core(A).rejoining).toBe(true);
  });

  test('a new cluster begins when all are up; with bootstrap, when a majority is', () => {
    const waiting = new Cluster(five, {}, null);
    for (const ip of [D, E]) waiting.kill(ip);
    waiting.run(10 * L);
    expect(waiting.leaders).toEqual([]);
    for (const ip of [D, E]) waiting.start(ip, null);
    waiting.elect();
    const told = new Cluster(five, { bootstrap: true }, null);
    for (const ip of [D, E]) told.kill(ip);
    told.elect();
    for (const ip of [D, E]) told.start(ip, null);
    told.run(5 * L);
    expect(told.ips.map((ip) => told.core(ip).rejoining)).toEqual([false, false, false, false, false]);
  });

  test('a wiped peer of a running cluster recovers its term, disturbs nobody, and follows', () => {
    const cluster = new Cluster([A, B, C]);
    const leader = cluster.elect();
    cluster.run(L);
    const wiped = cluster.ips.find((ip) => ip !== leader) as string;
    cluster.kill(wiped);
    cluster.start(wiped, null);
    cluster.run(3 * L);
    expect(cluster.leaders).toEqual([leader]);
    expect(cluster.host(wiped)).toMatchObject({ leader, disk: { term: 1, voteFor: wiped } });
  });

  test('an empty cluster of one begins at once', () => {
    const cluster = new Cluster([A], {}, null);
    cluster.run(0);
    expect(cluster.leaders).toEqual([A]);
  });

  test('it asks those peers again that have not reported a store with content', () => {
    const host = one({}, null, five);
    const id = idOf(host);
    host.core.receivedPeer(B, { ...peer(B), id, empty: false }, L);
    host.core.receivedPeer(C, { ...peer(C), id, empty: true }, L);
    host.core.tick(L + TIMING.requestTimeoutMs);
    expect(host.core.takeOutputs()).toEqual([C, D, E].map((from) => ({ type: 'fetchPeer', from, id })));
  });

  test.each([
    // An empty node's term is only one that it has overheard, so it does not order the answers.
    ['that is empty, too', { term: 3, empty: true }, { term: 7, empty: true }, true],
    ['of a lower term', { term: 7, empty: false }, { term: 3, empty: true }, false],
    ['of a lower term that holds something', { term: 7, empty: true }, { term: 3, empty: false }, false],
    ['of the same term that holds nothing', { term: 7, empty: false }, { term: 7, empty: true }, false],
    ['of the same term that holds something', { term: 7, empty: true }, { term: 7, empty: false }, false],
    ['of a higher term that holds nothing', { term: 3, empty: false }, { term: 7, empty: true }, false],
  ])(
    'after an answer one %s tells what is newer: %j, %j, so it is asked again: %s',
    (_name, first, second, again) => {
      const host = one({}, null, five);
      const id = idOf(host);
      for (const { term, empty } of [first, second])
        host.core.receivedPeer(B, { ...peer(B, { term }), id, empty }, L);
      host.core.tick(L + TIMING.requestTimeoutMs);
      const asked = host.core.takeOutputs().flatMap((it) => (it.type === 'fetchPeer' ? [it.from] : []));
      expect(asked).toEqual(again ? [B, C, D, E] : [C, D, E]);
    },
  );

  test('reports the highest term of the requests it rejects, except for pre-votes and unknown peers', () => {
    const { core } = one({}, null);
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

  test('an overtaken answer does not hide a higher term', () => {
    const host = one({}, null);
    const id = idOf(host);
    host.core.receivedPeer(B, { ...peer(B, { term: 7 }), id, empty: false }, L);
    host.core.receivedPeer(B, { ...peer(B, { term: 3 }), id, empty: false }, L);
    host.core.receivedPeer(C, { ...peer(C, { term: 2 }), id, empty: false }, L);
    expect(host.core.rejoining).toBe(false);
    expect(host.self.term).toBe(7);
  });

  test('it waits for the longest promise that the others know of, for a leader of a larger L counts on it', () => {
    const cluster = new Cluster([A, { ip: B, priority: 2 }, C]);
    cluster.start(A, IN_USE, { timing: { ...TIMING, leaderTimeoutMs: 10 * L } });
    expect(cluster.elect()).toBe(B);
    cluster.cut(A, C);
    cluster.cut(C, A);
    cluster.core(B).resign(cluster.now, A);
    cluster.carryOut(B);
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
    expect(cluster.host(B).disk?.promisedMs).toBe(10 * L);
  });
});
