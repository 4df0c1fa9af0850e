import { describe, expect, test } from 'vitest';
import { parseJson, parseJsonIncrementally } from '../../../src/wire/parse-json.js';
import { long, nameOf } from '../../stress/security/long.js';

const LENGTH = 1_000_000;

describe('What peers say to each other is parsed, however long it is', () => {
  test.each([
    ['keys with their times', long(LENGTH, (at) => `{"key":"${at}","timestamp":${at}}`)],
    ['batches without writes', long(LENGTH, (at) => `{"revision":{"term":1,"seq":${at}},"ops":[]}`)],
    ['names of groups', long(LENGTH, (at) => `"${at}"`)],
    ['pairs of numbers', long(LENGTH, () => '[0,1]')],
    ['short texts', long(LENGTH, (at) => `"${nameOf(at)}"`)],
    ['fields with short names', long(4 * LENGTH, (at) => `{"a":${at},"b":0}`)],
    ['one text', JSON.stringify('x'.repeat(LENGTH))],
    ['a text that is JSON itself', JSON.stringify(long(LENGTH, (at) => `{"${nameOf(at)}":[[]]}`))],
    ['a text of quotes and backslashes', JSON.stringify('\\"{[:'.repeat(LENGTH / 5))],
    ['a text that ends in a backslash', JSON.stringify(['x'.repeat(LENGTH), '\\', '[[', '\\\\'])],
  ])('%s', (_, text) => {
    expect(parseJson(text)).toEqual(JSON.parse(text));
  });
});

test('Others have their turn again and again while a long text is parsed', async () => {
  const text = long(LENGTH, (at) => `{"key":"${at}","timestamp":${at}}`);
  let turns = 0;
  const value = await parseJsonIncrementally(text, async () => turns++);
  expect(value).toEqual(JSON.parse(text));
  expect(turns).toBe(Math.floor(LENGTH / 65_536));
});

describe('What would take long is not parsed', () => {
  test.each([
    ['nested lists', '['.repeat(LENGTH / 2) + ']'.repeat(LENGTH / 2), 'nested deeper than 110'],
    ['nested objects', `${'{"a":'.repeat(LENGTH / 6)}1${'}'.repeat(LENGTH / 6)}`, 'nested deeper than 110'],
    ['empty objects', long(LENGTH, () => '{}'), 'too many objects'],
    ['fields of new names each time', long(LENGTH, (at) => `{"${nameOf(at)}":0}`), 'distinct property names'],
    [
      'one object of many names',
      long(LENGTH, (at) => `"${nameOf(at)}" :0`, '{', '}'),
      'distinct property names',
    ],
    [
      'many colons after a long name',
      `{"${'a'.repeat(LENGTH / 2)}"${':'.repeat(LENGTH / 2)}}`,
      'name is too long',
    ],
    [
      'a quarter of a million short texts',
      long(2.5 * LENGTH, (at) => `"${nameOf(at)}"`),
      'too many short strings',
    ],
    [
      'as many behind colons that name nothing',
      `["a"${':'.repeat(LENGTH)},${long(2.5 * LENGTH, (at) => `"${nameOf(at)}"`)}]`,
      'missing property name',
    ],
    ['a text without an end', `"${'\\'.repeat(LENGTH)}`, 'unterminated string'],
  ])('%s', (_, text, reason) => {
    expect(() => parseJson(text)).toThrow(new RegExp(reason));
    expect(() => parseJson(text)).toThrow(SyntaxError);
  });
});

test('Long texts may be nested 110 deep, and no deeper', () => {
  const nested = (depth: number) =>
    `["${'x'.repeat(LENGTH)}",${'['.repeat(depth - 1)}${']'.repeat(depth - 1)}]`;
  expect(parseJson(nested(110))).toEqual(JSON.parse(nested(110)));
  expect(() => parseJson(nested(111))).toThrow('nested deeper than 110');
});

test('Short texts are parsed, whatever they are made of', () => {
  const text = `[${'{},'.repeat(21_000)}{}]`;
  expect(JSON.stringify(parseJson(text))).toBe(text);
});
