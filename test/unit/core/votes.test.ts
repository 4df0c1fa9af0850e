import type { VoteReply } from 'raftbeat';
import { describe, expect, test } from 'vitest';
import { compareRevisions } from '../../../src/core/revision.js';
import {
  A,
  B,
  C,
  CoreCluster,
  type CoreNode,
  D,
  E,
  IN_USE,
  L,
  peer,
  TIMING,
} from '../../support/core/cluster.js';
import { beat, candidate, leaderOf, one, requests } from '../../support/core/helpers.js';

describe('pre-vote', () => {
  /** A peer of three at term 5 that has just opened a round, and that round's number. */
  function asking(options: ConstructorParameters<typeof CoreNode>[3] = {}): {
    host: CoreNode;
    round: number;
    now: number;
  } {
    const host = one(options);
    const now = L + 2 * TIMING.staggerMs + 20;
    host.core.tick(now);
    const request = requests(host)[0];
    if (request?.type !== 'vote') throw new Error('it does not ask');
    expect(request).toMatchObject({ preVote: true, peer: { term: 6 }, revision: { term: 0, seq: 0 } });
    expect(host.self).toMatchObject({ state: 'FOLLOWER', term: 5, voteFor: null });
    return { host, round: request.round as number, now };
  }
  const granted = (ip: string, round: number, term = 5): VoteReply => ({
    ...peer(ip, { term }),
    granted: true,
    round,
  });

  test('a quorum in the open round starts an election in the next term', () => {
    const { host, round, now } = asking();
    host.core.receivedVoteReply(B, granted(B, round), now);
    expect(host.self).toMatchObject({ state: 'CANDIDATE', term: 6, voteFor: A });
    expect(requests(host)).toEqual([expect.not.objectContaining({ transfer: true })]);
  });

  test('ignores denials and replies from other rounds', () => {
    const { host, round, now } = asking();
    host.core.receivedVoteReply(B, { ...granted(B, round), granted: false }, now);
    host.core.receivedVoteReply(C, granted(C, round - 1), now);
    host.core.receivedVoteReply(C, granted(C, round + 1), now);
    expect(host.self).toMatchObject({ state: 'FOLLOWER', term: 5 });
  });

  test('rounds start at a random number', () => {
    expect(asking().round).not.toBe(asking({ random: () => 0.5 }).round);
  });

  test.each<[string, (host: CoreNode, now: number) => unknown]>([
    ['accepting a heartbeat', (host, now) => host.core.receivedBeat(beat(C, 5), now)],
    ['granting a vote', (host, now) => host.core.receivedVote({ peer: candidate(C, 5) }, now)],
    ['changing the term', (host, now) => host.core.receivedPeer(C, peer(C, { term: 6 }), now)],
    ['a new round', (host, now) => host.core.tick(now + TIMING.requestTimeoutMs)],
  ])('%s closes the round: its late majority does not count', (_name, close) => {
    const { host, round, now } = asking();
    close(host, now);
    host.core.receivedVoteReply(B, granted(B, round), now);
    expect(host.self.state).toBe('FOLLOWER');
  });

  test('adopts a higher term from a reply', () => {
    const { host, round, now } = asking();
    host.core.receivedVoteReply(B, { ...granted(B, round), granted: false, term: 9 }, now);
    expect(host.self).toMatchObject({ term: 9, voteFor: null });
  });

  test('the voter returns its term and the round, without saving or resetting a timer', () => {
    const host = one();
    const due = host.core.nextDeadline();
    const reply = host.core.receivedVote({ peer: candidate(B, 6), preVote: true, round: 77 }, L);
    expect(reply).toMatchObject({ granted: true, round: 77, term: 5, voteFor: null, ip: A });
    expect(host.core.nextDeadline()).toBe(due);
    expect(host.core.takeOutputs()).toEqual([]);
  });

  test('is denied without a higher term, or with older data', () => {
    const host = one({ revision: { term: 3, seq: 7 } });
    const ask = (term: number, revision: { term: number; seq: number }) =>
      host.core.receivedVote({ peer: candidate(B, term), preVote: true, round: 1, revision }, L).granted;
    expect(ask(6, { term: 3, seq: 7 })).toBe(true);
    expect(ask(5, { term: 3, seq: 7 })).toBe(false);
    expect(ask(6, { term: 3, seq: 6 })).toBe(false);
    expect(ask(6, { term: 2, seq: 9 })).toBe(false);
    expect(ask(6, { term: 4, seq: 1 })).toBe(true);
  });

  test('a peer that cannot reach a quorum never raises its term (L2)', () => {
    const cluster = new CoreCluster([A, B, C, D, E]);
    cluster.elect();
    for (const ip of [A, B, C, D, E]) cluster.isolate(ip);
    cluster.run(50 * L);
    expect(cluster.ips.map((ip) => cluster.host(ip).self.term)).toEqual([1, 1, 1, 1, 1]);
  });
});

describe('vote', () => {
  test("adopts a stale candidate's term but denies the vote", () => {
    const host = one({ revision: { term: 3, seq: 7 } });
    expect(host.core.receivedVote({ peer: candidate(B, 9), revision: { term: 3, seq: 6 } }, L)).toMatchObject(
      { granted: false, term: 9, voteFor: null },
    );
    expect(host.core.receivedVote({ peer: candidate(B, 9), revision: { term: 3, seq: 7 } }, L).granted).toBe(
      true,
    );
  });

  test('a request blocked by a promise does not raise the term', () => {
    const host = one();
    host.core.receivedBeat(beat(B, 5), 2 * L);
    host.core.receivedVote({ peer: candidate(C, 9) }, 2 * L + 1);
    expect(host.self.term).toBe(5);
  });

  test('revisions are ordered by term, then by seq', () => {
    expect(compareRevisions({ term: 1, seq: 9 }, { term: 2, seq: 1 })).toBeLessThan(0);
    expect(compareRevisions({ term: 2, seq: 2 }, { term: 2, seq: 1 })).toBeGreaterThan(0);
    expect(compareRevisions({ term: 2, seq: 1 }, { term: 2, seq: 1 })).toBe(0);
  });

  test('granting a vote resets the election timer', () => {
    const host = one();
    host.core.receivedVote({ peer: candidate(B, 6) }, L);
    expect(host.core.nextDeadline()).toBeGreaterThanOrEqual(2 * L);
    host.core.tick(2 * L - 1);
    expect(requests(host)).toEqual([]);
  });

  test('denying a vote does not reset the election timer', () => {
    const host = one();
    const due = host.core.nextDeadline();
    host.core.receivedVote({ peer: candidate(B, 4) }, L);
    expect(host.core.nextDeadline()).toBe(due);
  });

  test('retries a failed election with a pre-vote after a round trip plus jitter', () => {
    const host = one({ random: () => 0.5 });
    const now = L + 3 * TIMING.staggerMs;
    host.core.tick(now);
    expect(requests(host)).toHaveLength(1);
    expect(host.core.nextDeadline()).toBe(now + TIMING.requestTimeoutMs + 0.5 * TIMING.randomMs);
    host.core.tick(host.core.nextDeadline());
    expect(requests(host)).toMatchObject([{ type: 'vote', preVote: true, peer: { term: 6 } }]);
  });

  test('retries sooner if the blocking promise expires first', () => {
    const host = one();
    const now = L + 3 * TIMING.staggerMs;
    host.core.tick(now);
    const due = host.core.nextDeadline();
    host.core.receivedVoteReply(
      B,
      { ...peer(B, { term: 5 }), granted: false, round: 0, promiseMs: 10_000 },
      now,
    );
    expect(host.core.nextDeadline()).toBe(due);
    host.core.receivedVoteReply(B, { ...peer(B, { term: 5 }), granted: false, round: 0, promiseMs: 7 }, now);
    expect(host.core.nextDeadline()).toBe(now + 7);
  });

  test('the earlier retry applies to a candidate, but not after voting for another node', () => {
    const host = one();
    const refused = { ...peer(B, { term: 6 }), granted: false, promiseMs: 7 };
    host.core.receivedTransfer({ peer: leaderOf(B, 5) }, L);
    host.core.receivedVoteReply(B, refused, L);
    expect(host.core.nextDeadline()).toBe(L + 7);
    host.core.receivedVote({ peer: candidate(C, 7) }, L);
    host.core.receivedVoteReply(B, refused, L);
    expect(host.core.nextDeadline()).toBeGreaterThanOrEqual(2 * L);
  });

  test('adopting a term schedules the campaign from now, not from an expired promise', () => {
    const host = one({}, { ...IN_USE, term: 5 }, [A, { ip: B, priority: 2 }, C]);
    host.core.receivedPeer(B, peer(B, { term: 6 }), 5 * L);
    expect(host.core.nextDeadline()).toBeGreaterThanOrEqual(5 * L + TIMING.staggerMs);
  });

  test('never campaigns at the maximum term', () => {
    const host = one({}, { ...IN_USE, term: Number.MAX_SAFE_INTEGER });
    expect(host.core.nextDeadline()).toBe(Number.POSITIVE_INFINITY);
    host.core.tick(100 * L);
    expect(requests(host)).toEqual([]);
  });

  test('a candidate that lost keeps its term until a quorum would elect it', () => {
    const cluster = new CoreCluster([A, B, C]);
    cluster.loses = (_from, _to, request) => request.type === 'vote' && request.preVote !== true;
    cluster.run(L + 3 * TIMING.staggerMs);
    const terms = () => Math.max(...cluster.ips.map((ip) => cluster.host(ip).self.term));
    expect(terms()).toBeGreaterThan(0);
    for (const ip of cluster.ips) cluster.isolate(ip);
    cluster.run(1);
    const before = terms();
    cluster.run(20 * L);
    expect(terms()).toBe(before);
  });
});
