import type { VoteReply } from 'raftbeat';
import { describe, expect, test } from 'vitest';
import { compareRevisions } from '../../../src/core/revision.ts';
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
} from '../../support/core/cluster.ts';
import { beat, candidate, leaderOf, requests, save, startNode } from '../../support/core/helpers.ts';

describe('pre-vote', () => {
  /** Returns a node at term 5 that has just started a pre-vote round, together with the round's number. */
  function asking(options: ConstructorParameters<typeof CoreNode>[3] = {}): {
    node: CoreNode;
    round: number;
    now: number;
  } {
    const node = startNode(options);
    const now = L + 2 * TIMING.staggerMs + 20;
    node.core.tick(now);
    const request = requests(node)[0];
    if (request?.type !== 'vote') throw new Error('it does not ask');
    expect(request).toMatchObject({ preVote: true, peer: { term: 6 }, revision: { term: 0, seq: 0 } });
    expect(node.self).toMatchObject({ state: 'FOLLOWER', term: 5, voteFor: null });
    return { node, round: request.round as number, now };
  }
  const granted = (ip: string, round: number, term = 5): VoteReply => ({
    ...peer(ip, { term }),
    granted: true,
    round,
  });

  test('a node starts an election in the next term once a quorum grants its pre-vote', () => {
    const { node, round, now } = asking();
    node.core.receivedVoteReply(B, granted(B, round), now);
    expect(node.self).toMatchObject({ state: 'CANDIDATE', term: 6, voteFor: A });
    expect(requests(node)).toEqual([expect.not.objectContaining({ transfer: true })]);
  });

  test('does not count a denial, or a grant from another round, toward the quorum', () => {
    const { node, round, now } = asking();
    node.core.receivedVoteReply(B, { ...granted(B, round), granted: false }, now);
    node.core.receivedVoteReply(C, granted(C, round - 1), now);
    node.core.receivedVoteReply(C, granted(C, round + 1), now);
    expect(node.self).toMatchObject({ state: 'FOLLOWER', term: 5 });
  });

  test('the request id (`round`) starts at a random value', () => {
    expect(asking().round).not.toBe(asking({ random: () => 0.5 }).round);
  });

  test.each<[string, (node: CoreNode, now: number) => unknown]>([
    ['accepting a heartbeat', (node, now) => node.core.receivedBeat(beat(C, 5), now)],
    ['granting a vote', (node, now) => node.core.receivedVote({ peer: candidate(C, 5) }, now)],
    ['changing the term', (node, now) => node.core.receivedPeer(C, peer(C, { term: 6 }), now)],
    ['starting a new pre-vote', (node, now) => node.core.tick(now + TIMING.requestTimeoutMs)],
  ])('%s cancels the pending pre-vote, so grants that arrive later do not count', (_name, close) => {
    const { node, round, now } = asking();
    close(node, now);
    node.core.receivedVoteReply(B, granted(B, round), now);
    expect(node.self.state).toBe('FOLLOWER');
  });

  test("a node adopts a higher term from a voter's reply", () => {
    const { node, round, now } = asking();
    node.core.receivedVoteReply(B, { ...granted(B, round), granted: false, term: 9 }, now);
    expect(node.self).toMatchObject({ term: 9, voteFor: null });
  });

  test('granting a pre-vote causes no save and resets no timer', () => {
    const node = startNode();
    const due = node.core.nextDeadline();
    const reply = node.core.receivedVote({ peer: candidate(B, 6), preVote: true, round: 77 }, L);
    expect(reply).toMatchObject({ granted: true, round: 77, term: 5, voteFor: null, ip: A });
    expect(node.core.nextDeadline()).toBe(due);
    expect(node.core.takeOutputs()).toEqual([]);
  });

  test('a voter grants a pre-vote only for a higher term and a candidate with up-to-date data', () => {
    const node = startNode({ revision: { term: 3, seq: 7 } });
    const ask = (term: number, revision: { term: number; seq: number }) =>
      node.core.receivedVote({ peer: candidate(B, term), preVote: true, round: 1, revision }, L).granted;
    expect(ask(6, { term: 3, seq: 7 })).toBe(true);
    expect(ask(5, { term: 3, seq: 7 })).toBe(false);
    expect(ask(6, { term: 3, seq: 6 })).toBe(false);
    expect(ask(6, { term: 2, seq: 9 })).toBe(false);
    expect(ask(6, { term: 4, seq: 1 })).toBe(true);
  });

  test('a peer that cannot reach a quorum never raises its term', () => {
    const cluster = new CoreCluster([A, B, C, D, E]);
    cluster.elect();
    for (const ip of [A, B, C, D, E]) cluster.isolate(ip);
    cluster.run(50 * L);
    expect(cluster.ips.map((ip) => cluster.node(ip).self.term)).toEqual([1, 1, 1, 1, 1]);
  });
});

describe('voting', () => {
  test('a voter adopts the term of a candidate with older data, but denies the vote', () => {
    const node = startNode({ revision: { term: 3, seq: 7 } });
    expect(node.core.receivedVote({ peer: candidate(B, 9), revision: { term: 3, seq: 6 } }, L)).toMatchObject(
      { granted: false, term: 9, voteFor: null },
    );
    expect(node.core.receivedVote({ peer: candidate(B, 9), revision: { term: 3, seq: 7 } }, L).granted).toBe(
      true,
    );
  });

  test('a follower with a live leader does not adopt the higher term of a vote request', () => {
    const node = startNode();
    node.core.receivedBeat(beat(B, 5), 2 * L);
    node.core.receivedVote({ peer: candidate(C, 9) }, 2 * L + 1);
    expect(node.self.term).toBe(5);
  });

  test('revisions are ordered by term, then by seq', () => {
    expect(compareRevisions({ term: 1, seq: 9 }, { term: 2, seq: 1 })).toBeLessThan(0);
    expect(compareRevisions({ term: 2, seq: 2 }, { term: 2, seq: 1 })).toBeGreaterThan(0);
    expect(compareRevisions({ term: 2, seq: 1 }, { term: 2, seq: 1 })).toBe(0);
  });

  test('granting a vote resets the election timer', () => {
    const node = startNode();
    node.core.receivedVote({ peer: candidate(B, 6) }, L);
    expect(node.core.nextDeadline()).toBeGreaterThanOrEqual(2 * L);
    node.core.tick(2 * L - 1);
    expect(requests(node)).toEqual([]);
  });

  test('denying a vote does not reset the election timer', () => {
    const node = startNode();
    const due = node.core.nextDeadline();
    node.core.receivedVote({ peer: candidate(B, 4) }, L);
    expect(node.core.nextDeadline()).toBe(due);
  });

  test('when a pre-vote gets no replies, the node retries after `requestTimeoutMs` plus jitter', () => {
    const node = startNode({ random: () => 0.5 });
    const now = L + 3 * TIMING.staggerMs;
    node.core.tick(now);
    expect(requests(node)).toHaveLength(1);
    expect(node.core.nextDeadline()).toBe(now + TIMING.requestTimeoutMs + 0.5 * TIMING.randomMs);
    node.core.tick(node.core.nextDeadline());
    expect(requests(node)).toMatchObject([{ type: 'vote', preVote: true, peer: { term: 6 } }]);
  });

  test('a denied pre-vote is retried early if the voter reports a short wait (`promiseMs`)', () => {
    const node = startNode();
    const now = L + 3 * TIMING.staggerMs;
    node.core.tick(now);
    const due = node.core.nextDeadline();
    node.core.receivedVoteReply(
      B,
      { ...peer(B, { term: 5 }), granted: false, round: 0, promiseMs: 10_000 },
      now,
    );
    expect(node.core.nextDeadline()).toBe(due);
    node.core.receivedVoteReply(B, { ...peer(B, { term: 5 }), granted: false, round: 0, promiseMs: 7 }, now);
    expect(node.core.nextDeadline()).toBe(now + 7);
  });

  test('a denied candidate retries after the wait that the voter reports (`promiseMs`)', () => {
    const node = startNode();
    const refused = { ...peer(B, { term: 6 }), granted: false, promiseMs: 7 };
    node.core.receivedTransfer({ peer: leaderOf(B, 5) }, L);
    node.core.receivedVoteReply(B, refused, L);
    expect(node.core.nextDeadline()).toBe(L + 7);
    node.core.receivedVote({ peer: candidate(C, 7) }, L);
    node.core.receivedVoteReply(B, refused, L);
    expect(node.core.nextDeadline()).toBeGreaterThanOrEqual(2 * L);
  });

  test('a node that adopts a higher term restarts its election timer', () => {
    const node = startNode({}, { ...IN_USE, term: 5 }, [A, { ip: B, priority: 2 }, C]);
    node.core.receivedPeer(B, peer(B, { term: 6 }), 5 * L);
    expect(node.core.nextDeadline()).toBeGreaterThanOrEqual(5 * L + TIMING.staggerMs);
  });

  test('a node never campaigns once its term has reached Number.MAX_SAFE_INTEGER', () => {
    const node = startNode({}, { ...IN_USE, term: Number.MAX_SAFE_INTEGER });
    expect(node.core.nextDeadline()).toBe(Number.POSITIVE_INFINITY);
    node.core.tick(100 * L);
    expect(requests(node)).toEqual([]);
  });

  test('a candidate that lost an election does not raise its term again until it wins a pre-vote', () => {
    const cluster = new CoreCluster([A, B, C]);
    cluster.drops = (_from, _to, request) => request.type === 'vote' && request.preVote !== true;
    cluster.run(L + 3 * TIMING.staggerMs);
    const terms = () => Math.max(...cluster.ips.map((ip) => cluster.node(ip).self.term));
    expect(terms()).toBeGreaterThan(0);
    for (const ip of cluster.ips) cluster.isolate(ip);
    cluster.run(1);
    const before = terms();
    cluster.run(20 * L);
    expect(terms()).toBe(before);
  });
});

// These tests cover rule D7 of the protocol specification.
describe('a vote request in the current term', () => {
  test('is granted if the node has not voted yet', () => {
    const { core } = startNode();
    expect(core.receivedVote({ peer: candidate(B, 5) }, L)).toMatchObject({
      granted: true,
      voteFor: B,
    });
  });

  test('is granted again when repeated, and the vote is saved only once', () => {
    const { core } = startNode();
    core.receivedVote({ peer: candidate(B, 5) }, L);
    expect(core.receivedVote({ peer: candidate(B, 5) }, L)).toMatchObject({
      granted: true,
      voteFor: B,
    });
    expect(core.takeOutputs()).toHaveLength(1);
  });

  test("leaves the voter's term and vote unchanged if it is denied", () => {
    const node = startNode();
    const { core, self } = node;
    expect(core.receivedVote({ peer: candidate(B, 4) }, L)).toMatchObject({
      granted: false,
      term: 5,
      voteFor: null,
    });
    core.receivedVote({ peer: candidate(B, 5) }, L);
    save(node, L);
    expect(core.receivedVote({ peer: candidate(C, 5) }, L)).toMatchObject({
      granted: false,
      term: 5,
      voteFor: B,
    });
    expect(self.voteFor).toBe(B);
    expect(core.takeOutputs()).toEqual([]);
  });
});
