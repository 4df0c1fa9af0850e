import { expect, test } from 'vitest';
import { RpcStats } from '../../../src/runtime/reporting/rpc-stats.ts';
import { B } from '../../support/constants.ts';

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

test.each([
  ['beat', 'BUSY', true],
  ['beat', 'OUT_OF_DATE', false],
  ['read', 'NOT_LEADER', false],
  ['read', 'UNAUTHORIZED', true],
] as const)(
  'a %s request that is rejected with %s marks a problem with the peer: %s',
  (type, code, isProblem) => {
    const stats = new RpcStats();
    stats.answered(B, type, { code, message: 'no' }, 0, 1);
    expect(stats.linkTo(B, 1).problem !== null).toBe(isProblem);
  },
);

test("a peer's error message is truncated", () => {
  const stats = new RpcStats();
  stats.answered(B, 'beat', { code: 'BUSY', message: 'x'.repeat(999) }, 0, 1);
  expect(stats.linkTo(B, 1).problem?.message).toHaveLength(300);
});

test("the round-trip time is measured from the heartbeat's departure", () => {
  const stats = new RpcStats();
  stats.answered(B, 'beat', {}, 10, 40);
  expect(stats.linkTo(B, 40).roundTripMs).toBe(30);
});

test('one slow heartbeat moves the smoothed round-trip time by an eighth of the difference', () => {
  const stats = new RpcStats();
  stats.answered(B, 'beat', {}, 0, 10);
  stats.answered(B, 'beat', {}, 100, 190);
  expect(stats.linkTo(B, 190).smoothedRoundTripMs).toBe(20);
});
