import { expect, test } from 'vitest';
import type { Registration } from '../../../src/schedule/registration.ts';
import { TakeoverWait } from '../../../src/schedule/running/takeover-wait.ts';
import { INITIAL } from '../../../src/schedule/state/state.ts';
import { World } from '../../support/virtual/time.ts';

/** Watches a running attempt with a run lease of 8 s. */
function watch(runTerm: number | null, leaderTerm: number | null, knowledge = {}) {
  const world = new World();
  const state = { run: { result: 'running', term: runTerm }, writeId: 'start' };
  const seen = { state, resetAtMs: null, successOf: () => null, ...knowledge };
  const schedule = {
    runLeaseMs: 8_000,
    seen,
    clock: world.host(),
    leaderTerm: () => leaderTerm,
    leaseTerms: { isOnlyHolder: () => false },
    shared: { silences: new Map() },
  };
  return { world, state, seen, wait: new TakeoverWait(schedule as unknown as Registration) };
}

test.each([
  ['its term is in progress', Infinity, 3, 3, false],
  ['no leader is known', Infinity, 3, null, false],
  ['a later term has a leader', 8_000, 3, 4, false],
  ['its holder has given up the term', 8_000, null, 3, false],
  ['this instance is the leader', 8_000, 3, 3, true],
])('if %s, an attempt is protected for %d ms', (_, ms, runTerm, leaderTerm, isLeader) => {
  expect(watch(runTerm, leaderTerm).wait.check(isLeader)).toBe(ms);
});

test.each([
  ['was restored from a backup', { resetAtMs: 0, beforeReset: { run: null } }],
  ['is known to have succeeded', { successOf: () => ({}) }],
])('an attempt that %s is not protected', (_, knowledge) => {
  expect(watch(3, 4, knowledge).wait.check(true)).toBe(0);
});

test('the wait continues across an election, and restarts with a renewal', async () => {
  const { world, state, wait } = watch(3, 4);
  wait.check(false);
  await world.advance(5_000);
  expect(wait.check(true)).toBe(3_000);
  state.writeId = 'renewal';
  expect(wait.check(true)).toBe(8_000);
  await world.advance(9_000);
  expect(wait.check(true)).toBe(0);
});

test.each([
  ['continues if a new registration has yet to read the state', null, 3_000],
  ['restarts if the state was deleted', 1, 8_000],
])('the wait %s', async (_, resetAtMs, leftMs) => {
  const { world, state, seen, wait } = watch(3, 4);
  wait.check(true);
  await world.advance(5_000);
  Object.assign(seen, { state: INITIAL, resetAtMs, beforeReset: INITIAL });
  wait.check(true);
  Object.assign(seen, { state, resetAtMs: null });
  expect(wait.check(true)).toBe(leftMs);
});
