import { describe, expect, test } from 'vitest';
import {
  batchesOf,
  briefKey,
  fitsUrl,
  fullKey,
  isInstanceListKey,
  isKnownKey,
  isPersistentKey,
  isServiceMetaKey,
  keyToRemove,
} from '../../../../src/core/nacos/keys.ts';

const META = 'com.alibaba.nacos.naming.domains.meta.';
const LIST = 'com.alibaba.nacos.naming.iplist.';

describe('a Nacos key', () => {
  test.each([
    { key: `${META}a`, kind: 'meta', brief: 'meta.a' },
    { key: 'meta.a', kind: 'meta', brief: 'meta.a' },
    { key: `${LIST}a`, kind: 'list', brief: 'iplist.a' },
    { key: 'iplist.a', kind: 'list', brief: 'iplist.a' },
    { key: 'other.a', kind: 'none', brief: 'other.a' },
    { key: `x${META}a`, kind: 'none', brief: `x${META}a` },
  ])('$key has the kind $kind and is abbreviated as $brief', ({ key, kind, brief }) => {
    expect(isKnownKey(key)).toBe(kind !== 'none');
    expect(isServiceMetaKey(key)).toBe(kind === 'meta');
    expect(isInstanceListKey(key)).toBe(kind === 'list');
    expect(briefKey(key)).toBe(brief);
  });

  test('is expanded from its abbreviated form only if the prefix is known', () => {
    expect(['meta.a', 'iplist.a'].map(fullKey)).toEqual([`${META}a`, `${LIST}a`]);
    expect([fullKey('other.a'), fullKey('')]).toEqual([null, null]);
  });

  test('is persistent unless it names an ephemeral instance list', () => {
    const keys = [
      `${LIST}ephemeral.a`,
      `${LIST}a`,
      `${META}ephemeral.a`,
      `x${LIST}ephemeral.a`,
      `${LIST}ephemeral`,
    ];
    expect(keys.map(isPersistentKey)).toEqual([false, true, true, true, true]);
  });

  test('is URL-decoded when it arrives in a delete request', () => {
    expect(['a+b', 'a%2Bb%40%40c', 'a', '%'].map(keyToRemove)).toEqual(['a b', 'a+b@@c', 'a', null]);
  });
});

describe('a request that fetches Nacos keys', () => {
  const keys = (count: number, name: string) => Array.from({ length: count }, (_, at) => META + name + at);

  test('contains at most 50 keys', () => {
    expect(batchesOf(keys(101, 'a')).map(({ length }) => length)).toEqual([50, 50, 1]);
    expect(batchesOf(keys(101, 'a'), false).map(({ length }) => length)).toEqual([50, 50]);
    expect(batchesOf([])).toEqual([]);
  });

  test.each([['a'.repeat(130)], ['名'.repeat(40)], ['#'.repeat(130)], ['😀'.repeat(40)]])(
    'fits into an 8 KB URL (key name: %s)',
    (name) => {
      const batches = batchesOf(keys(200, name));
      expect(batches.flat()).toEqual(keys(200, name));
      for (const batch of batches) expect(encodeURIComponent(batch.join()).length).toBeLessThan(7_100);
      expect(batches.length).toBeLessThan(50);
    },
  );

  test('cannot carry a key that is too long after URL encoding', () => {
    expect(fitsUrl(META + 'a'.repeat(3_400))).toBe(true);
    expect(fitsUrl(META + '名'.repeat(400))).toBe(false);
  });
});
