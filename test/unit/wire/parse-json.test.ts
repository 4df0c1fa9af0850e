import { isDeepStrictEqual } from 'node:util';
import { describe, expect, test } from 'vitest';
import { parseJson, parseJsonIncrementally } from '../../../src/wire/parse-json.ts';
import { long, nameOf } from '../../stress/security/long.ts';
import { sweepOr } from '../../support/sweeps.ts';

const LENGTH = 1_000_000;

describe('parseJson accepts large input that consists of', () => {
  const length = sweepOr(LENGTH, LENGTH / 10);

  test.each([
    ['keys with their timestamps', long(length, (at) => `{"key":"${at}","timestamp":${at}}`)],
    ['batches without writes', long(length, (at) => `{"revision":{"term":1,"seq":${at}},"ops":[]}`)],
    ['names of groups', long(length, (at) => `"${at}"`)],
    ['pairs of numbers', long(length, () => '[0,1]')],
    ['short strings', long(length, (at) => `"${nameOf(at)}"`)],
    ['fields with short names', long(4 * length, (at) => `{"a":${at},"b":0}`)],
    ['one long string', JSON.stringify('x'.repeat(length))],
    ['a string that is JSON itself', JSON.stringify(long(length, (at) => `{"${nameOf(at)}":[[]]}`))],
    ['a string of quotes and backslashes', JSON.stringify('\\"{[:'.repeat(length / 5))],
    ['a string that ends in a backslash', JSON.stringify(['x'.repeat(length), '\\', '[[', '\\\\'])],
  ])('%s', (_, text) => {
    expect(isDeepStrictEqual(parseJson(text), JSON.parse(text))).toBe(true);
  });
});

test('parseJsonIncrementally yields repeatedly while parsing large input', async () => {
  const text = long(LENGTH, (at) => `{"key":"${at}","timestamp":${at}}`);
  let turns = 0;
  const value = await parseJsonIncrementally(text, async () => turns++);
  expect(isDeepStrictEqual(value, JSON.parse(text))).toBe(true);
  expect(turns).toBe(Math.floor(LENGTH / 65_536));
});

describe('parseJson rejects large input that is expensive to parse:', () => {
  test.each([
    ['nested lists', '['.repeat(LENGTH / 2) + ']'.repeat(LENGTH / 2), 'nested deeper than 110'],
    ['nested objects', `${'{"a":'.repeat(LENGTH / 6)}1${'}'.repeat(LENGTH / 6)}`, 'nested deeper than 110'],
    ['empty objects', long(LENGTH, () => '{}'), 'too many objects'],
    [
      'objects with unique property names',
      long(LENGTH, (at) => `{"${nameOf(at)}":0}`),
      'distinct property names',
    ],
    [
      'one object with many property names',
      long(LENGTH, (at) => `"${nameOf(at)}" :0`, '{', '}'),
      'distinct property names',
    ],
    [
      'many colons after a long property name',
      `{"${'a'.repeat(LENGTH / 2)}"${':'.repeat(LENGTH / 2)}}`,
      'name is too long',
    ],
    [
      'a quarter of a million short strings',
      long(2.5 * LENGTH, (at) => `"${nameOf(at)}"`),
      'too many short strings',
    ],
    [
      'short strings followed by stray colons',
      `["a"${':'.repeat(LENGTH)},${long(2.5 * LENGTH, (at) => `"${nameOf(at)}"`)}]`,
      'missing property name',
    ],
    ['an unterminated string', `"${'\\'.repeat(LENGTH)}`, 'unterminated string'],
  ])('%s', (_, text, reason) => {
    expect(() => parseJson(text)).toThrow(new RegExp(reason));
    expect(() => parseJson(text)).toThrow(SyntaxError);
  });
});

test('parseJson limits large input to 110 levels of nesting', () => {
  const nested = (depth: number) =>
    `["${'x'.repeat(LENGTH)}",${'['.repeat(depth - 1)}${']'.repeat(depth - 1)}]`;
  expect(parseJson(nested(110))).toEqual(JSON.parse(nested(110)));
  expect(() => parseJson(nested(111))).toThrow('nested deeper than 110');
});

test('parseJson applies no complexity limits to short input', () => {
  const text = `[${'{},'.repeat(21_000)}{}]`;
  expect(JSON.stringify(parseJson(text))).toBe(text);
});
