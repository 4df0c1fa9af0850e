import { expect, test } from 'vitest';
import { RpcStats } from '../../../src/runtime/reporting/rpc-stats.js';
import { B } from '../../support/constants.js';

function afterBadVote(message = 'malformed'): RpcStats {
  const stats = new RpcStats();
  stats.badMessage(B, 'vote', { code: 'BAD_REPLY', message }, 0, 100);
  return stats;
}

test.each([
  ['vote', true],
  ['beat', true],
  ['beats', true],
  ['read', false],
] as const)('a valid reply to %s clears a malformed vote: %s', (type, isCleared) => {
  const stats = afterBadVote();
  stats.validReply(B, type);
  expect(stats.linkTo(B, 1).problem === null).toBe(isCleared);
});

test('a bad message is reported from its first occurrence until its last has expired', () => {
  const stats = afterBadVote();
  stats.badMessage(B, 'vote', { code: 'BAD_REPLY', message: 'again' }, 50, 100);
  expect(stats.linkTo(B, 149).problem).toEqual({ code: 'BAD_REPLY', message: 'again', sinceMs: 149 });
  expect(stats.linkTo(B, 150).problem).toBeNull();
});

test('the description of a bad message is truncated', () => {
  expect(afterBadVote('x'.repeat(999)).linkTo(B, 1).problem?.message).toHaveLength(300);
});

test.each([
  ['TIMEOUT', 'TIMEOUT'],
  ['NOT_RUNNING', 'BAD_REPLY'],
] as const)("after a request fails with %s, the peer's problem is %s", (code, problem) => {
  const stats = afterBadVote();
  stats.unanswered(B, 'vote', { code, message: 'no reply' }, 1);
  expect(stats.linkTo(B, 2).problem?.code).toBe(problem);
});
