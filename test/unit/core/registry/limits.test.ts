import { describe, expect, test } from 'vitest';
import { validateWrite } from '../../../../src/core/registry/limits.ts';
import { batch, drop, holding, LIMITS, put, rev } from '../../../support/core/registry.ts';

/**
 * Returns the size that the registry counts for a one-character key with a JSON value of `length` characters.
 */
const sizeWith = (length: number): number => 64 + 1 + length;
const text = (length: number): string => 'x'.repeat(length - 2);
const json = (length: number): string => JSON.stringify(text(length));

/** Returns a registry whose only key, `k`, has a committed value of 20 characters. */
function registry() {
  const datums = holding([batch('1/1', put('k', text(20), 1))]);
  datums.fold(1);
  return datums;
}

/** Returns the error code, if any, for writing a value of `length` characters to `key`. */
function codeOf(key: string, length: number | null, maxDataSize: number, tailSize = 0): string | undefined {
  const write = { id: 1, key, value: length === null ? null : json(length) };
  return validateWrite(write, registry(), { ...LIMITS, maxDataSize }, tailSize)?.code;
}

describe('maxDataSize', () => {
  const max = sizeWith(20) + sizeWith(50);

  test('allows a new key that just fits', () => {
    expect([codeOf('n', 50, max), codeOf('n', 51, max)]).toEqual([undefined, 'TOO_LARGE']);
  });

  test('counts uncommitted writes', () => {
    expect([codeOf('n', 35, max, 15), codeOf('n', 36, max, 15)]).toEqual([undefined, 'TOO_LARGE']);
  });

  test('counts only the size difference when a value is overwritten', () => {
    expect([codeOf('k', 30, sizeWith(30)), codeOf('k', 31, sizeWith(30))]).toEqual([undefined, 'TOO_LARGE']);
  });

  test('still allows removals and same-size overwrites when the data exceeds the limit', () => {
    expect([codeOf('k', null, 10), codeOf('k', 20, 10), codeOf('k', 21, 10)]).toEqual([
      undefined,
      undefined,
      'TOO_LARGE',
    ]);
  });
});

test("each commit updates the registry's total data size", () => {
  const datums = registry();
  datums.append(batch('1/2', put('k', text(30), 2), put('n', text(5), 1)));
  expect(datums.size).toBe(sizeWith(20));
  datums.fold(2);
  expect(datums.size).toBe(sizeWith(30) + sizeWith(5));
  datums.append(batch('1/3', drop('k', 2)));
  datums.fold(3);
  expect(datums.size).toBe(sizeWith(5));
  datums.replace({ revision: rev('2/9'), stampFloor: 3, datums: registry().view().datums });
  expect(datums.size).toBe(sizeWith(20));
});
