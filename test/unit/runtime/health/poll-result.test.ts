import type { RaftErrorCode } from 'raftbeat';
import { expect, test } from 'vitest';
import { describeMissing, type MemberStatus } from '../../../../src/runtime/health/member-status.ts';
import { withPollResult } from '../../../../src/runtime/health/poll-result.ts';
import { decodeVotingStatus } from '../../../../src/wire/voting-status.ts';

const member = (ip: string) => ({ ip, priority: 1, observer: false });
const statusOf = (ip: string): MemberStatus => ({ ...member(ip), silentMs: 0, problem: null, noVote: null });
const at = (seq: number) => ({ revision: { term: 1, seq } });

/**
 * Returns what node `a`, which holds revision 5, concludes from a `state` reply of node `b`.
 *
 * @param code the error of the last election request to node `b`
 */
function poll(ids: string, reply: object, own: Partial<MemberStatus> = {}, code?: RaftErrorCode) {
  const self = { ...statusOf('a'), ...at(5), ...own };
  const status = decodeVotingStatus({
    ip: 'b',
    rejoining: false,
    votes: true,
    members: [...ids].map(member),
    ...at(5),
    ...reply,
  });
  const problem = code === undefined ? null : { code, message: '', sinceMs: 7 };
  return { self, peer: withPollResult({ ...statusOf('b'), problem }, { status, problem: null }, self) };
}

test.each([
  ['has an empty store', 'abc', { rejoining: true }, 'emptyStore'],
  ['has removed itself', 'ac', { isLearner: false }, 'removed'],
  ['is a learner with an old member list', 'ac', { isLearner: true }, 'lostData'],
  ['does not say whether it is a learner', 'ac', {}, 'lostData'],
  ['has stepped down after founding a second cluster', 'abc', { isLearner: false }, 'lostData'],
])('a poll shows why a peer does not vote if the peer %s', (_, ids, reply, reason) => {
  expect(poll(ids, { votes: false, ...reply }).peer.noVote).toBe(reason);
});

test.each([
  ['holds the same removal', 'bc', at(5), undefined],
  ['has newer data', 'bc', at(6), 'UNKNOWN_PEER'],
  ['lists only itself', 'b', at(1), 'UNKNOWN_PEER'],
])(
  "while a node's removal is pending, a peer that omits the node is a problem only if its list differs (the peer %s)",
  (_, ids, reply, code) => {
    expect(poll(ids, reply, { removal: 'pending' }).peer.problem?.code).toBe(code);
  },
);

test.each([
  ['UNREACHABLE', true, false],
  ['UNREACHABLE', false, false],
  ['UNKNOWN_PEER', true, false],
  ['UNKNOWN_PEER', false, true],
  ['UNSUPPORTED', true, true],
  ['DUPLICATE_PEER', true, true],
] as const)(
  'a successful poll clears an earlier error only if it disproves that error (error: %s, peer votes: %s)',
  (code, votes, isKept) => {
    expect(poll('abc', { votes }, {}, code).peer.problem).toEqual(
      isKept ? { code, message: '', sinceMs: 7 } : null,
    );
  },
);

test('a peer that sent bad messages is reported as down once a poll cannot reach it', () => {
  const peer = { ...statusOf('b'), problem: { code: 'BAD_REPLY', message: '', sinceMs: 7 } as const };
  const problem = { code: 'UNREACHABLE', message: '', sinceMs: 0 } as const;
  expect(withPollResult(peer, { status: null, problem }, statusOf('a')).problem?.code).toBe('UNREACHABLE');
});

test('a voting peer without data that omits this node is not taken for a wiped member', () => {
  expect(poll('bc', at(0)).peer).toMatchObject({ problem: { code: 'UNKNOWN_PEER' }, noVote: null });
});

test('a peer that is still checking its empty store is not reported as a learner', () => {
  expect(poll('abc', { ...at(0), rejoining: true }).peer.noVote).toBe('emptyStore');
});

test('an observer has no problem with a sole voter that lists it as an observer, and learns its revision', () => {
  const members = [{ ...member('a'), observer: true }, member('b')];
  expect(poll('', { members, ...at(6) }, { observer: true }).peer).toMatchObject({ problem: null, ...at(6) });
});

const IF_REMOVED =
  'If this node was removed, add it again with `raftbeat members`. If b is new or has lost its store';

test.each<[string, object, Partial<MemberStatus>, string]>([
  ['has newer data', at(6), {}, 'It has newer data, so this node was probably removed'],
  ['holds the committed removal', at(5), { removal: 'committed' }, "This node's own list omits it too"],
  ['lags', at(4), {}, 'It has older data, which the next leader will update'],
  ['has older data and another leader', { ...at(4), leader: 'c' }, {}, IF_REMOVED],
  ['has other data at the same revision', at(5), {}, IF_REMOVED],
])('health explains why a peer omits this node if the peer %s', (_, reply, own, explanation) => {
  const { self, peer } = poll('bc', reply, own);
  expect(describeMissing(peer, { self, role: 'leaderless', now: 0 })).toContain(
    `(it lists b, c). ${explanation}`,
  );
});

test('a leader that a peer omits does not suggest that it was removed itself', () => {
  const { self, peer } = poll('b', at(1));
  expect(describeMissing(peer, { self, role: 'leader', now: 0 })).toContain('(it lists b). If b is new');
});
