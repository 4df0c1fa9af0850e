import { expect, test } from 'vitest';
import type { RaftRequest } from '../../../src/core/messages.ts';
import { GroupChecker } from '../../../src/testing/sim/group-checker.ts';
import type { Arrival } from '../../../src/testing/sim/network.ts';
import type { GroupMember, SimState } from '../../../src/testing/sim/state.ts';
import type { TermAndVote } from '../../../src/testing/sim/term-checker.ts';
import type { RaftReply } from '../../../src/wire/replies.ts';

const RELAYED = { term: 5, voteFor: null, rejoinId: 1 };

test.each([
  [
    'allows a recovering node to report an unsaved term that it learned from a peer',
    'peer',
    RELAYED,
    null,
    [],
  ],
  [
    'reports a violation if a recovering node relays a term in which no node campaigned',
    'peer',
    { ...RELAYED, term: 6 },
    null,
    ['L2'],
  ],
  [
    'reports a violation if a node sends an unsaved term outside of recovery',
    'peer',
    { term: 5, voteFor: null },
    null,
    ['S4'],
  ],
  ['reports a violation if a vote reply carries an unsaved term', 'vote', RELAYED, null, ['S4']],
  [
    'reports a violation if a node sends a vote before saving it',
    'peer',
    { ...RELAYED, voteFor: 'b' },
    null,
    ['S4'],
  ],
  [
    'reports a violation if the sent vote differs from the saved vote',
    'peer',
    { ...RELAYED, voteFor: 'b' },
    { term: 5, voteFor: 'c' },
    ['S4'],
  ],
])("the simulator's invariant checker %s", (_name, type, reply, stored, expected) => {
  const violations: string[] = [];
  const state = { options: { groups: null }, report: (check: string) => violations.push(check) };
  const groupChecker = new GroupChecker('', state as unknown as SimState);
  groupChecker.elections.recordTerm(5);
  const node = { ip: 'a', name: 'a', stored } as GroupMember;
  groupChecker.onReplySent(node, { type } as RaftRequest, reply as RaftReply & TermAndVote, {} as Arrival);
  expect(violations).toEqual(expected);
});
