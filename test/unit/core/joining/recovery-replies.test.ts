import { type PeerReply, RaftPeerSet } from 'raftbeat';
import { expect, test } from 'vitest';
import { Rejoin } from '../../../../src/core/joining/rejoin.ts';
import { resolveTiming } from '../../../../src/core/timing.ts';
import { A, B, C, D, L, peer, TIMING } from '../../../support/core/cluster.ts';

function recovering(rules = {}, observer = false) {
  const peers = new RaftPeerSet({ local: A, members: [{ ip: A, observer }, B, C] });
  const rejoin = new Rejoin({ peers, timing: resolveTiming(TIMING), random: () => 0, ...rules });
  rejoin.start(0);
  const answer = (from: string, reply: Partial<PeerReply> = {}) =>
    rejoin.answered(from, { ...peer(from), id: rejoin.id, empty: true, ...reply });
  return { rejoin, answer };
}

test.each([
  ['voter', { senderRole: 'voter' }, true],
  ['voter', {}, true],
  ['voter', { senderRole: 'observer' }, false],
  ['voter', { senderRole: 'unlisted' }, false],
  ['observer', { senderRole: 'observer' }, true],
  ['observer', { senderRole: 'unlisted' }, false],
] as const)(
  "a recovering %s counts a peer's reply unless the reply contradicts the node's role (reply: %j, counted: %s)",
  (role, reply, counts) => {
    const { rejoin, answer } = recovering({}, role === 'observer');
    answer(B);
    answer(C, reply);
    expect(rejoin.canFinish(L)).toBe(counts);
  },
);

test("when a peer's replies disagree on whether a recovering node is a member, the latest reply wins", () => {
  const { rejoin, answer } = recovering();
  answer(B);
  for (const from of [B, C, C]) answer(from, { senderRole: 'unlisted' });
  expect(rejoin.state.unlistedBy).toEqual([B, C]);
  answer(C);
  expect([rejoin.state.unlistedBy, rejoin.canFinish(L)]).toEqual([[B], false]);
  answer(B);
  expect(rejoin.canFinish(L)).toBe(true);
});

test("if a recovering node is missing from a peer's member list, `bootstrap` does not let it finish recovery", () => {
  const { rejoin, answer } = recovering({ bootstrap: true });
  answer(B);
  expect(rejoin.canFinish(L)).toBe(true);
  answer(C, { senderRole: 'unlisted' });
  expect(rejoin.canFinish(L)).toBe(false);
});

test('the `bootstrap` option has no effect if `rejoin` is "strict"', () => {
  const { rejoin, answer } = recovering({ bootstrap: true, rejoin: 'strict' });
  answer(B);
  expect(rejoin.canFinish(L)).toBe(false);
});

test("a recovering node keeps the highest `promisedMs` from a peer's replies, even if they arrive out of order", () => {
  const { rejoin, answer } = recovering();
  answer(B, { empty: false, term: 1, promisedMs: L });
  answer(B, { empty: false, term: 2, promisedMs: 3 * L });
  for (const term of [1, 2]) answer(B, { empty: false, term, promisedMs: L });
  expect(rejoin.longestPromiseMs).toBe(3 * L);
});

test('a recovering node ignores the terms that non-members report', () => {
  const { rejoin } = recovering();
  rejoin.noteTerm(peer(B, { term: 4 }));
  rejoin.noteTerm(peer(D, { term: 9 }));
  expect(rejoin.highestTerm).toBe(4);
});
