import { expect, test } from 'vitest';
import { LONE_VOTER_SKIPS_WAIT } from '../seeded-bugs/lone-voter.ts';
import { planted } from '../seeded-bugs/wrong.ts';
import { type Bounds, SMALL } from './bounds.ts';
import { explore } from './explore.ts';

const PAIR = { ...SMALL, voters: 2, terms: 3, crashes: 1, transfers: 1 };
const SHORT = { ...SMALL, timeout: 1 };

test.each<[string, Bounds]>([
  ['a ab', PAIR],
  ['ab a', PAIR],
  ['ab abc', SHORT],
  ['abc ab', SHORT],
])('the election invariants hold in a rolling deploy with the lists %s', (lists, bounds) => {
  expect(explore({ ...bounds, lists: lists.split(' ') })).toMatchObject({
    violation: null,
    isExhausted: true,
  });
});

test('the only voter leads beside its former leader if it skips the startup wait', async () => {
  const { violation } = await planted([LONE_VOTER_SKIPS_WAIT], () =>
    explore({ ...PAIR, lists: ['ab', 'a'] }),
  );
  expect(violation).toBe('S2: two peers lead at one instant');
});

test('two removals that overlap can cause split brain', () => {
  expect(explore({ ...SHORT, lists: ['abc', 'ab', 'a'] }).violation).toBe(
    'S2: two peers lead at one instant',
  );
});

test('replacing a member with a node that has a store can give a term two leaders', () => {
  const bounds = { ...SHORT, voters: 4, lists: ['abc', 'abd'], emptyNewcomers: false };
  expect(explore(bounds).violation).toBe('S1: two peers win one term');
});
