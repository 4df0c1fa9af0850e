import type { RaftError } from 'raftbeat';
import { describe, expect, test } from 'vitest';
import type { Op } from '../../../src/core/registry/datum.js';
import { Datums } from '../../../src/core/registry/datums.js';
import { type KeyPattern, Watchers } from '../../../src/node/registry/watchers.js';

/** Returns a node's registry data with all of `batches` committed. */
function holding(...batches: readonly (readonly Op[])[]): Datums {
  const base = { revision: { term: 0, seq: 0 }, stampFloor: 0, datums: new Map() };
  const tail = batches.map((ops, at) => ({ revision: { term: 1, seq: at + 1 }, ops }));
  const datums = new Datums({ base, tail }, 1_000);
  datums.fold(batches.length);
  return datums;
}

const put = (key: string, timestamp = 1): Op => ({ key, value: '1', timestamp });

/** Returns a Watchers instance, and a listener that records its calls. */
function noting() {
  const errors: RaftError[] = [];
  const listeners = new Watchers((error) => errors.push(error));
  const heard: string[] = [];
  const note = (datum: unknown, key: string): void => {
    heard.push(datum === null ? `${key} gone` : key);
  };
  return { listeners, heard, note, errors };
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

  test.each(same)('unsubscribes a listener on %j when given %j', (pattern, given) => {
    const { listeners, heard, note } = noting();
    listeners.add(pattern, note);
    expect([listeners.remove(given, note), listeners.remove(given, note)]).toEqual([true, false]);
    listeners.attach(holding([put('a')]));
    expect(heard).toEqual([]);
  });

  test.each(others)('keeps a listener on %j when given %j', (pattern, given) => {
    const { listeners, heard, note } = noting();
    listeners.add(pattern, note);
    expect(listeners.remove(given, note)).toBe(false);
    listeners.attach(holding([put('a')]));
    expect(heard).toEqual(['a']);
  });

  test('keeps other listeners on the same key', () => {
    const { listeners, heard, note } = noting();
    const other = (): void => {};
    for (const each of [note, other]) listeners.add('a', each);
    listeners.remove('a', other);
    listeners.attach(holding([put('a')]));
    expect(heard).toEqual(['a']);
  });

  test('keeps the listener when given a different function', () => {
    const { listeners, heard, note } = noting();
    listeners.add('a', note);
    expect(listeners.remove('a', () => {})).toBe(false);
    listeners.attach(holding([put('a')]));
    expect(heard).toEqual(['a']);
  });

  test('takes effect between two changes of one commit', () => {
    const { listeners, heard } = noting();
    const once = (_: unknown, key: string): void => {
      heard.push(key);
      listeners.remove({ prefix: '' }, once);
    };
    listeners.add({ prefix: '' }, once);
    listeners.attach(holding([put('a'), put('b')]));
    expect(heard).toEqual(['a']);
  });
});

describe('Watchers.attach()', () => {
  test('reports only what has changed since the node last stopped', () => {
    const { listeners, heard, note } = noting();
    listeners.add({ prefix: '' }, note);
    listeners.attach(holding([put('a'), put('b'), put('c')]));
    heard.length = 0;
    listeners.attach(holding([put('a')], [put('b', 2), put('d')]));
    expect(heard.toSorted()).toEqual(['b', 'c gone', 'd']);
  });

  test('reports nothing if the node has no registry', () => {
    const { listeners, heard, note } = noting();
    listeners.add({ prefix: '' }, note);
    listeners.attach(null);
    expect(heard).toEqual([]);
  });
});

describe('the key pattern', () => {
  test.each<[KeyPattern, readonly string[]]>([
    ['a', ['a']],
    [{ prefix: 'a' }, ['a', 'ab']],
    [{ prefix: '' }, ['a', 'ab', 'b']],
    [{ prefix: 'raft' }, []],
    [{ prefix: 'raftbeat:' }, ['raftbeat:members']],
    [{ prefix: 'raftbeat:m' }, ['raftbeat:members']],
    ['raftbeat:members', ['raftbeat:members']],
  ])('%j matches %j, and includes reserved keys only if it asks for them', (pattern, keys) => {
    const { listeners, heard, note } = noting();
    listeners.attach(holding(['a', 'ab', 'b', 'raftbeat:members'].map((key) => put(key))));
    listeners.add(pattern, note);
    expect(heard).toEqual(keys);
  });
});

test.each(['throws', 'rejects'])('a listener that %s is reported, with the cause', async (how) => {
  const { listeners, errors } = noting();
  const cause = new Error('broken');
  listeners.add('a', () => {
    if (how === 'throws') throw cause;
    return Promise.reject(cause) as never;
  });
  listeners.attach(holding([put('a')]));
  await Promise.resolve();
  await new Promise((resolve) => setImmediate(resolve));
  expect(errors).toMatchObject([{ code: 'LISTENER_FAILED', cause }]);
});
