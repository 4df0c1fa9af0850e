import * as fc from 'fast-check';
import { describe, expect, test, vi } from 'vitest';
import { readLongJson } from '../../../src/wire/long-json.ts';
import { FUZZ } from '../../stress/fuzz/hostile.ts';
import { slowTest, sweepOr } from '../../support/sweeps.ts';

/**
 * Padding for short inputs, which is needed because the parser limits the number of arrays relative to the
 * input length.
 */
const ROOM = `"${'x'.repeat(500)}"`;
const withRoom = (json: string): string => `[${ROOM},${json}]`;

/** Parses `text` with `readLongJson`, and returns the value and the number of parts that it was parsed in. */
function read(text: string, partLength: number): readonly [value: unknown, parts: number] {
  const reading = readLongJson(text, partLength);
  let parts = 1;
  let step = reading.next();
  for (; step.done !== true; step = reading.next()) parts++;
  return [step.value, parts];
}

/**
 * Returns the parsed value in serialized form, so that comparisons include the property order. For invalid
 * JSON, it returns the `SyntaxError` class.
 */
function outcome(parse: () => unknown): unknown {
  try {
    return JSON.stringify(parse());
  } catch (error) {
    expect(error).toBeInstanceOf(SyntaxError);
    return SyntaxError;
  }
}

describe('with any chunk size, readLongJson', () => {
  const lengths = sweepOr(
    Array.from({ length: 80 }, (_, at) => at),
    [0, 1, 2, 3, 5, 8, 13, 79],
  );

  test.each([
    '1',
    ' "a\\"b\\\\" ',
    '[1,2,[3,4,5],6,[[7,8],[],9],10]',
    '{"a":1,"b":{"c":[1,2,3],"d":"e,]}"},"f":[{"g":1},{"g":2}]}',
    '{"a":[1,2,3],"a":[4,5,6],"b":1,"b":2}',
    '{"__proto__":{"a":1},"b":{"__proto__":[1,2]}}',
    '[ 1 , [ 2 , 3 ] , { "a" : [ 4 , 5 ] , "b" : 6 } , [ ] , { } ]',
  ])('parses %s like JSON.parse', (json) => {
    const text = withRoom(json);
    for (const length of lengths) expect(read(text, length)[0]).toEqual(JSON.parse(text));
  });

  test.each([
    '',
    '1 2',
    '[1,2',
    '1]',
    '[1,2}',
    '{"a":1]',
    '[1,,2]',
    '[,1,2]',
    '[1,2,]',
    '[[1,2,3],,4]',
    '[[1,2,3],]',
    '[[1,2,3][4,5,6]]',
    '[[1,2,3]4,5]',
    '[4[1,2,3]]',
    '{"a":1,,"b":2}',
    '{"a":1,}',
    '{"a"[1,2,3]}',
    '{[1,2,3]}',
    '{"a":"b":[1,2,3]}',
    '{"a":1 "b":[1,2,3]}',
    '"a',
  ])('rejects %s', (json) => {
    for (const length of lengths) expect(() => read(withRoom(json), length)).toThrow(SyntaxError);
  });
});

test('readLongJson rejects input with no top-level value, or with two', () => {
  for (const text of [`${ROOM},${ROOM}`, `${ROOM} 1`, ' '.repeat(500)])
    for (const length of [1, 100, 10_000]) expect(() => read(text, length)).toThrow(SyntaxError);
});

test('readLongJson yields at regular intervals, even inside a long string or whitespace', () => {
  const many = (count: number, item: string): string => `[${Array(count).fill(item).join()}]`;
  for (const text of [many(5_000, '1'), JSON.stringify('"'.repeat(5_000)), `1${' '.repeat(10_000)}`])
    expect(read(text, 1_000)[1]).toBeOneOf([10, 11]);
});

slowTest('readLongJson parses even deeply nested input in chunks of about the requested size', () => {
  const fields = (count: number): string => Array.from({ length: count }, (_, at) => `"${at}":${at}`).join();
  const inside = (levels: number): string => `{${fields(100)},"in":`.repeat(levels) + 0 + '}'.repeat(levels);
  const parse = vi.spyOn(JSON, 'parse');
  for (const text of [`[${Array(9_000).fill('[100]').join()}]`, `{${fields(5_000)}}`, inside(50)]) {
    parse.mockClear();
    expect(JSON.stringify(read(text, 1_000)[0])).toBe(text);
    const lengths = parse.mock.calls.map(([part]) => part.length);
    expect(Math.max(...lengths)).toBeLessThan(2_100);
    expect(lengths.length).toBeLessThan((3 * text.length) / 1_000);
  }
  parse.mockRestore();
});

test('readLongJson parses in small chunks even if the input is invalid', () => {
  const long = `[${Array(9_000).fill('100').join()}]`;
  const parse = vi.spyOn(JSON, 'parse');
  for (const text of [`[1,${long}`, `[${long}${long}]`]) expect(() => read(text, 1_000)).toThrow(SyntaxError);
  expect(Math.max(...parse.mock.calls.map(([part]) => part.length))).toBeLessThan(2_100);
});

test('readLongJson treats __proto__ as an ordinary property', () => {
  const text = withRoom('{"__proto__":[1,2,3]}');
  const fields = (value: unknown) => Object.getOwnPropertyDescriptors((value as object[])[1]);
  expect(fields(read(text, 1)[0])).toEqual(fields(JSON.parse(text)));
});

const texts = (count: number, length: number): string => `,"${'x'.repeat(length)}"`.repeat(count).slice(1);
const named = (length: number): string => `{"${'n'.repeat(length)}":0}`;

slowTest.each([
  ['one array per 5 characters', '[123]', '[12]'],
  ['65,536 characters per property name', named(65_536), named(65_537)],
  ['250,000 strings of 10 characters', `[${texts(250_000, 10)}]`, `[${texts(250_001, 10)}]`],
  [
    '250,000 short strings, not counting a short property name',
    `[${named(10)},${texts(250_000, 1)}]`,
    `[${named(10)},${texts(250_001, 1)}]`,
  ],
  [
    '250,000 short strings, not counting a long property name',
    `[${named(11)},${texts(250_000, 1)}]`,
    `[${named(11)},${texts(250_001, 1)}]`,
  ],
])('readLongJson enforces the limit of %s', (_, most, tooMuch) => {
  expect(() => read(most, Infinity)).not.toThrow();
  expect(() => read(tooMuch, Infinity)).toThrow(SyntaxError);
});

slowTest(
  'readLongJson does not count long strings or escaped quotes toward its limit on short strings',
  () => {
    for (const text of [`[${texts(250_001, 11)}]`, JSON.stringify(Array(130_000).fill('""'))])
      expect(() => read(text, Infinity)).not.toThrow();
  },
);

/** JSON with whitespace and tricky property names. */
const json = fc
  .tuple(
    fc.jsonValue({ maxDepth: 4 }),
    fc.constantFrom('', ' ', '\n\t'),
    fc.constantFrom('a', '__proto__', '"[', ''),
  )
  .map(([value, blank, name]) => JSON.stringify([{ [name]: value }, 'x'.repeat(2_000), value], null, blank));

/** The same JSON with one character deleted or replaced. */
const broken = fc
  .tuple(json, fc.nat(), fc.constantFrom('', ',', '[', ']', '{', '}', '"', ':', ' ', '0'))
  .map(([text, at, letter]) => text.slice(0, at % text.length) + letter + text.slice((at % text.length) + 1));

test('readLongJson agrees with JSON.parse on valid and invalid input', async () => {
  await fc.assert(
    fc.property(fc.oneof(json, broken), fc.nat(60), (text, partLength) => {
      expect(outcome(() => read(text, partLength)[0])).toEqual(outcome(() => JSON.parse(text)));
    }),
    FUZZ,
  );
});
