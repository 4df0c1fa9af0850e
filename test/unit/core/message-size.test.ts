import { expect, test } from 'vitest';
import { countFitting, wireLength } from '../../../src/core/message-size.ts';

test.each([
  [[4, 6], 2],
  [[4, 6, 1], 2],
  [[4, 7], 1],
  [[11, 1], 1],
  [[], 0],
])('of items with the sizes %j, a message of size 10 takes %i', (sizes, count) => {
  expect(countFitting(sizes, 10, (size) => size)).toBe(count);
});

test('a character that JSON escapes counts twice', () => {
  expect(['ab', 'a\u0001', 'a\ud800', '😀'].map(wireLength)).toEqual([2, 3, 3, 2]);
});
