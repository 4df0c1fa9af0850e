import { expect, test, vi } from 'vitest';
import { mapFor } from '../../../src/runtime/store/large-map.js';

const LARGE = 2 ** 18 + 1;
const KEYS = Array.from({ length: 6_400 }, (_, at) => `key/${at}`);

test('a large map does what any map does, in an order of its own', () => {
  const large = mapFor<string>(LARGE);
  const plain = new Map<string, string>();
  for (const map of [large, plain]) {
    for (const key of KEYS) map.set(key, 'first');
    expect([map.delete('other'), map.has('other'), map.get('other')]).toEqual([false, false, undefined]);
    expect([map.set('key/0', 'second').get('key/0'), map.has('key/0')]).toEqual(['second', true]);
    expect([map.delete('key/1'), map.has('key/1')]).toEqual([true, false]);
    expect(map.size).toBe(KEYS.length - 1);
  }
  const seen: [string, string][] = [];
  large.forEach((value, key) => {
    seen.push([key, value]);
  });
  const all = [[...large], [...large.entries()], [...large.keys()].map((key) => [key, large.get(key)]), seen];
  for (const entries of all) expect(entries.toSorted().join()).toBe([...plain].sort().join());
  expect([...large.values()]).toEqual(seen.map(([, value]) => value));
  large.clear();
  expect([large.size, ...large]).toEqual([0]);
});

test('a large map spreads its keys evenly over parts, which V8 rehashes one at a time', () => {
  const large = mapFor<null>(LARGE);
  const set = vi.spyOn(Map.prototype, 'set');
  for (const key of KEYS) large.set(key, null);
  const sizes = (set.mock.contexts as Map<string, null>[]).map(({ size }) => size);
  set.mockRestore();
  expect(sizes).toHaveLength(KEYS.length);
  expect(Math.max(...sizes)).toBeLessThan(KEYS.length / 40);
});

test('up to 262,144 keys are in an ordinary map', () => {
  expect(mapFor(LARGE - 1).constructor).toBe(Map);
});
