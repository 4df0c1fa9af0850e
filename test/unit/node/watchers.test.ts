import type { RaftError } from 'raftbeat';
import { describe, expect, test } from 'vitest';
import type { Op } from '../../../src/core/registry/datum.ts';
import { Datums } from '../../../src/core/registry/datums.ts';
import { type KeyPattern, Watchers } from '../../../src/node/registry/watchers.ts';
import { settle } from '../../support/promises.ts';

/** Returns a node's registry data with all of `batches` committed. */
function committed(...batches: readonly (readonly Op[])[]): Datums {
  const base = { revision: { term: 0, seq: 0 }, stampFloor: 0, datums: new Map() };
  const tail = batches.map((ops, at) => ({ revision: { term: 1, seq: at + 1 }, ops }));
  const datums = new Datums({ base, tail }, 1_000);
  datums.fold(batches.length);
  return datums;
}

const put = (key: string, timestamp = 1): Op => ({ key, value: '1', timestamp });

/** Returns a Watchers instance, and a listener that records its calls. */
function setUp() {
  const errors: RaftError[] = [];
  const listeners = new Watchers((error) => errors.push(error));
  const calls: string[] = [];
  const listener = (datum: unknown, key: string): void => {
    calls.push(datum === null ? `${key} gone` : key);
  };
  return { listeners, calls, listener, errors };
}

describe('Watchers.remove()', () => {
  const same: readonly (readonly [KeyPattern, KeyPattern])[] = [
    ['a', 'a'],
    [{ prefix: 'a' }, { prefix: 'a' }],
  ];
  const others: readonly (readonly [KeyPattern, KeyPattern])[] = [
    ['a', 'b'],
    ['a', { prefix: 'a' }],
    [{ prefix: 'a' }, 'a'],
    [{ prefix: 'a' }, { prefix: 'b' }],
  ];

  test.each(same)(
    'when a listener was added for the pattern %j, passing the equal pattern %j removes it',
    (pattern, given) => {
      const { listeners, calls, listener } = setUp();
      listeners.add(pattern, listener);
      expect([listeners.remove(given, listener), listeners.remove(given, listener)]).toEqual([true, false]);
      listeners.attach(committed([put('a')]));
      expect(calls).toEqual([]);
    },
  );

  test.each(others)(
    'if a listener was added with the pattern %j, removing it with the pattern %j has no effect',
    (pattern, given) => {
      const { listeners, calls, listener } = setUp();
      listeners.add(pattern, listener);
      expect(listeners.remove(given, listener)).toBe(false);
      listeners.attach(committed([put('a')]));
      expect(calls).toEqual(['a']);
    },
  );

  test('keeps other listeners on the same key', () => {
    const { listeners, calls, listener } = setUp();
    const other = (): void => {};
    for (const each of [listener, other]) listeners.add('a', each);
    listeners.remove('a', other);
    listeners.attach(committed([put('a')]));
    expect(calls).toEqual(['a']);
  });

  test('keeps the listener when given a different function', () => {
    const { listeners, calls, listener } = setUp();
    listeners.add('a', listener);
    expect(listeners.remove('a', () => {})).toBe(false);
    listeners.attach(committed([put('a')]));
    expect(calls).toEqual(['a']);
  });

  test('stops notifications immediately, even between two changes in the same commit', () => {
    const { listeners, calls } = setUp();
    const once = (_: unknown, key: string): void => {
      calls.push(key);
      listeners.remove({ prefix: '' }, once);
    };
    listeners.add({ prefix: '' }, once);
    listeners.attach(committed([put('a'), put('b')]));
    expect(calls).toEqual(['a']);
  });
});

describe('Watchers.attach()', () => {
  test('notifies listeners only of the keys that changed since the node last stopped', () => {
    const { listeners, calls, listener } = setUp();
    listeners.add({ prefix: '' }, listener);
    listeners.attach(committed([put('a'), put('b'), put('c')]));
    calls.length = 0;
    listeners.attach(committed([put('a')], [put('b', 2), put('d')]));
    expect(calls.toSorted()).toEqual(['b', 'c gone', 'd']);
  });

  test('keeps the newer data visible while a restarted node catches up in several commits', () => {
    const { listeners } = setUp();
    listeners.attach(committed([put('a', 1)], [put('a', 2)], [put('a', 3)]));
    const behind = new Datums(
      { base: committed().view(), tail: [{ revision: { term: 1, seq: 1 }, ops: [put('a')] }] },
      1_000,
    );
    listeners.attach(behind);
    listeners.changed(behind.fold(1));
    expect(listeners.visible.get('a')?.timestamp).toBe(3);
  });

  test('notifies no listener if the node has no registry', () => {
    const { listeners, calls, listener } = setUp();
    listeners.add({ prefix: '' }, listener);
    listeners.attach(null);
    expect(calls).toEqual([]);
  });
});

describe("a registry listener's key pattern", () => {
  test.each<[KeyPattern, readonly string[]]>([
    ['a', ['a']],
    [{ prefix: 'a' }, ['a', 'ab']],
    [{ prefix: '' }, ['a', 'ab', 'b']],
    [{ prefix: 'raft' }, []],
    [{ prefix: 'raftbeat:' }, ['raftbeat:members']],
    [{ prefix: 'raftbeat:m' }, ['raftbeat:members']],
    ['raftbeat:members', ['raftbeat:members']],
  ])('%j matches exactly the keys %j', (pattern, keys) => {
    const { listeners, calls, listener } = setUp();
    listeners.attach(committed(['a', 'ab', 'b', 'raftbeat:members'].map((key) => put(key))));
    listeners.add(pattern, listener);
    expect(calls).toEqual(keys);
  });
});

test.each(['throws', 'rejects'])(
  'when a registry listener %s, a LISTENER_FAILED error reports the cause',
  async (how) => {
    const { listeners, errors } = setUp();
    const cause = new Error('broken');
    listeners.add('a', () => {
      if (how === 'throws') throw cause;
      return Promise.reject(cause) as never;
    });
    listeners.attach(committed([put('a')]));
    await settle();
    expect(errors).toMatchObject([{ code: 'LISTENER_FAILED', cause }]);
  },
);
