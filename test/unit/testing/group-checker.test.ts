import { expect, test } from 'vitest';
import type { RaftRequest } from '../../../src/core/messages.js';
import { GroupChecker } from '../../../src/testing/sim/group-checker.js';
import type { Arrival } from '../../../src/testing/sim/network.js';
import type { GroupMember, SimState } from '../../../src/testing/sim/state.js';
import type { TermAndVote } from '../../../src/testing/sim/term-checker.js';
import type { RaftReply } from '../../../src/wire/replies.js';

const RELAYED = { term: 5, voteFor: null, rejoinId: 1 };

test.each([
  ['a relayed term', 'peer', RELAYED, null, []],
  ['a relayed term that never existed', 'peer', { ...RELAYED, term: 6 }, null, ['L2']],
  ['an unsaved term', 'peer', { term: 5, voteFor: null }, null, ['S4']],
  ['an unsaved term in a vote reply', 'vote', RELAYED, null, ['S4']],
  ['an unsaved vote', 'peer', { ...RELAYED, voteFor: 'b' }, null, ['S4']],
  ['a second vote', 'peer', { ...RELAYED, voteFor: 'b' }, { term: 5, voteFor: 'c' }, ['S4']],
])('exempts only relayed terms from S4: %s', (_name, type, reply, stored, expected) => {
  const violations: string[] = [];
  const state = { options: {}, report: (check: string) => violations.push(check) };
  const groupChecker = new GroupChecker('', state as unknown as SimState);
  groupChecker.elections.recordTerm(5);
  const node = { ip: 'a', name: 'a', stored } as GroupMember;
  groupChecker.onReplySent(node, { type } as RaftRequest, reply as RaftReply & TermAndVote, {} as Arrival);
  expect(violations).toEqual(expected);
});
