import { expect, test } from 'vitest';
import type { Base, Batch, DataChanges, StoredData } from '../../../src/core/registry/datum.ts';
import { Datums } from '../../../src/core/registry/datums.ts';
import { copyIncrementally, RegistryState } from '../../../src/runtime/store/registry-state.ts';

/**
 * Returns a batch with the sequence number `seq`. The batch writes a single key, which is named after that
 * number.
 */
const batch = (seq: number): Batch => ({
  revision: { term: 1, seq },
  ops: [{ key: String(seq), value: '1', timestamp: 1 }],
});

/** Returns an empty snapshot whose revision has the sequence number `seq`. */
function baseAt(seq: number): Base {
  return { revision: { term: 1, seq }, stampFloor: 0, datums: new Map() };
}

/** Returns registry data with four batches of writes, of which the first two are committed. */
function filled(): RegistryState {
  const data = new RegistryState().change({ append: [1, 2, 3, 4].map(batch) });
  data.fold(2);
  return data;
}

/** Returns the keys in the snapshot and the keys in the log. */
function keysIn({ base, tail }: StoredData): readonly [base: string, tail: string] {
  return [[...base.datums.keys()].join(), tail.flatMap(({ ops }) => ops.map(({ key }) => key)).join()];
}

test.each<[DataChanges, tail: string]>([
  [{}, '3,4'],
  [{ append: [batch(5), batch(6)] }, '3,4,5,6'],
  [{ cutFrom: 3 }, ''],
  [{ cutFrom: 4, append: [batch(4)] }, '3,4'],
  [{ base: baseAt(9), append: [batch(10)] }, '10'],
  [{ base: baseAt(9), cutFrom: 10 }, ''],
])('RegistryState can append to the log and truncate uncommitted batches (change: %j)', (changes, tail) => {
  const data = filled();
  data.check(changes);
  expect(keysIn(data.change(changes as object).copy())[1]).toBe(tail);
});

test.each<DataChanges>([
  { cutFrom: 2 },
  { base: baseAt(9), cutFrom: 9 },
  { append: [batch(4)] },
  { append: [batch(6)] },
  { append: [batch(5), batch(7)] },
  { cutFrom: 3, append: [batch(4)] },
  { base: baseAt(9), append: [batch(5)] },
])(
  'RegistryState rejects a change that truncates committed batches or leaves a gap (change: %j)',
  (changes) => {
    expect(() => filled().check(changes)).toThrow(expect.objectContaining({ code: 'INTERNAL' }));
  },
);

test.each([
  [1, '1,2', '3,4'],
  [3, '1,2,3', '4'],
  [9, '1,2,3,4', ''],
])(
  'RegistryState.fold(%i) applies the log to the snapshot up to the given sequence number',
  (seq, base, tail) => {
    const data = filled();
    data.fold(seq);
    expect(keysIn(data.copy())).toEqual([base, tail]);
  },
);

test('RegistryState applies no committed batches to the snapshot between freeze() and thaw()', () => {
  const data = filled();
  const frozen = data.freeze();
  data.fold(3);
  data.change({ append: [batch(5)] });
  expect(keysIn(frozen)).toEqual(['1,2', '3,4']);
  expect(data.committedSeq).toBe(3);
  data.thaw();
  expect(keysIn(data.copy())).toEqual(['1,2,3', '4,5']);
});

test('while a large registry is copied, the event loop gets to run after every 2,000 datums', async () => {
  const datums = new Map(
    Array.from({ length: 5_000 }, (_, at) => {
      const key = String(at);
      return [key, { key, value: '1', timestamp: 1, revision: { term: 1, seq: 1 } }];
    }),
  );
  const data = { base: { ...baseAt(1), datums }, tail: [batch(2)] };
  const copied: number[] = [];
  const { stored, ownSize } = await copyIncrementally(data, async () => copied.push(datums.size));
  expect(copied).toHaveLength(2);
  expect(stored).toEqual(data);
  expect(stored.base.datums).not.toBe(datums);
  expect(ownSize).toBe(new Datums(data, 0).size);
});
