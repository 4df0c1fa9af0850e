import { expect, test } from 'vitest';
import { HiddenGetter } from '../../../src/runtime/hidden-getter.ts';

test('a hidden getter works on a frozen object behind a proxy that wraps what it reads', () => {
  const getter = new HiddenGetter<number>('answer');
  const owner = {};
  getter.define(owner, () => 42);
  const proxy = new Proxy(Object.freeze(owner), {
    get: (target, key) => new Proxy(Reflect.get(target, key), {}),
  });
  expect(getter.of(proxy)).toBe(42);
});

test('an object without the getter is told apart from one that has it', () => {
  const getter = new HiddenGetter<number>('answer');
  const owner = {};
  getter.define(owner, () => 42);
  expect([owner, {}, undefined].map((target) => getter.of(target))).toEqual([42, undefined, undefined]);
});
