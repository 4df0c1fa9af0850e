import { describe, expect, test } from 'vitest';
import { sizeOf } from '../../../../src/core/registry/datums.ts';
import { PinnedBase } from '../../../../src/core/registry/pinned-base.ts';
import { thrownBy } from '../../../support/core/helpers.ts';
import { batch, empties, holding, put, rev } from '../../../support/core/registry.ts';

describe('a pinned snapshot', () => {
  const IDLE = 100;

  function pinned(maxReplySize = 10_000) {
    const datums = holding([batch('1/1', put('aa', 1, 1), put('bb', 1, 1)), ...empties('1/2 1/3')]);
    datums.fold(1);
    return { datums, base: new PinnedBase(datums, { pinned: null, pinnedAskedAt: 0 }, maxReplySize, IDLE) };
  }

  test('prevents later batches from being trimmed until the snapshot is released', () => {
    const { base } = pinned();
    expect(base.keepSince).toBe(Number.POSITIVE_INFINITY);
    base.keys(undefined, 0, 0);
    expect(base.keepSince).toBe(1);
    base.drop();
    expect(base.keepSince).toBe(Number.POSITIVE_INFINITY);
  });

  test('is released exactly at the idle timeout', () => {
    const { base } = pinned();
    base.keys(undefined, 0, 50);
    base.release(50 + IDLE - 1);
    expect(base.keepSince).toBe(1);
    base.datums(rev('1/1'), [], 120);
    base.release(120 + IDLE - 1);
    expect(base.keepSince).toBe(1);
    base.release(120 + IDLE);
    expect(base.keepSince).toBe(Number.POSITIVE_INFINITY);
  });

  test('is released early if the log discards batches that are newer than the snapshot', () => {
    const tail = empties('1/1 1/2 1/3 1/4 1/5 1/6');
    const datums = holding(tail, sizeOf(batch('1/1')));
    datums.fold(2);
    const base = new PinnedBase(datums, { pinned: null, pinnedAskedAt: 0 }, 10_000, IDLE);
    base.keys(undefined, 0, 0);
    datums.trim(2);
    base.release(0);
    expect([datums.since.seq, base.keepSince]).toEqual([2, 2]);
    datums.fold(6);
    datums.trim(6);
    base.release(0);
    expect([datums.since.seq, base.keepSince]).toEqual([6, Number.POSITIVE_INFINITY]);
  });

  test('is no longer available after its release, and the next request gets a fresh snapshot', () => {
    const { datums, base } = pinned();
    const { at } = base.keys(undefined, 0, 0);
    base.drop();
    datums.fold(2);
    expect(base.keys(undefined, 0, 0).at).toEqual(rev('1/2'));
    expect(thrownBy(() => base.keys(at, 0, 0)).code).toBe('GONE');
  });

  test('lists only as many keys per page as fit in a reply', () => {
    expect(pinned(132).base.keys(undefined, 0, 0).keys).toHaveLength(2);
    expect(pinned(131).base.keys(undefined, 0, 0).keys).toHaveLength(1);
  });

  test('returns only as many key-value pairs as fit in a reply', () => {
    for (const [size, count] of [
      [134, 2],
      [133, 1],
      [1, 1],
    ] as const) {
      const { base } = pinned(size);
      const { at, keys } = base.keys(undefined, 0, 0);
      const listed = ['aa', 'bb'].map(
        (key) => keys.find((found) => found.key === key) ?? { key, revision: at },
      );
      expect(base.datums(at, listed, 0).datums).toHaveLength(count);
    }
  });

  test('returns the values of the requested keys and ignores unknown keys', () => {
    const { base } = pinned();
    const { at } = base.keys(undefined, 0, 0);
    const asked = ['none', 'bb'].map((key) => ({ key, revision: at }));
    expect(base.datums(at, asked, 0).datums.map(({ key }) => key)).toEqual(['bb']);
  });
});
