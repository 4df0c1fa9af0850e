import { expect, test } from 'vitest';
import type { Op } from '../../../../src/core/registry/datum.ts';
import { Datums } from '../../../../src/core/registry/datums.ts';

/** Appends each operation as a separate batch, and applies that batch to the key-value data. */
function apply(datums: Datums, ...ops: readonly Op[]): void {
  for (const op of ops) {
    const seq = datums.last.seq + 1;
    datums.append({ revision: { term: 1, seq }, ops: [op] });
    datums.fold(seq);
  }
}

const put = (key: string, timestamp: number): Op => ({ key, value: `${timestamp}`, timestamp });
const remove = (key: string, timestamp: number): Op => ({ key, value: null, timestamp });

function abc(): Datums {
  const datums = new Datums(
    { base: { revision: { term: 0, seq: 0 }, stampFloor: 0, datums: new Map() }, tail: [] },
    0,
  );
  apply(datums, put('a', 1), put('b', 1), put('c', 1));
  return datums;
}

const CHANGES: readonly (readonly [string, readonly Op[]])[] = [
  ['was changed', [put('b', 2)]],
  ['was changed twice', [put('b', 2), put('b', 3)]],
  ['was removed', [remove('b', 1)]],
  ['was removed and set again', [remove('b', 1), put('b', 2)]],
  [
    'was removed and set again, along with a second key',
    [remove('b', 1), remove('c', 1), put('b', 2), put('c', 2)],
  ],
  ['was added while another key was removed and set again', [remove('c', 1), put('d', 1), put('c', 2)]],
  ['was added', [put('d', 1)]],
  ['was added and removed', [put('d', 1), remove('d', 1)]],
];

test.each(CHANGES)('if a key %s after a snapshot was pinned, the snapshot stays the same', (_, ops) => {
  for (const listedBefore of [0, 1, 2, 3]) {
    const datums = abc();
    const snapshot = datums.pin();
    const first = snapshot.list(0, listedBefore);
    apply(datums, ...ops);
    expect(snapshot.revision.seq).toBe(3);
    expect(snapshot.total).toBe(3);
    expect(snapshot.get('b')).toMatchObject({ value: '1', revision: { term: 1, seq: 2 } });
    expect(snapshot.get('d')).toBeNull();
    const all = [...first, ...snapshot.list(listedBefore, 10)];
    expect(all.map(({ key }) => key).sort()).toEqual(['a', 'b', 'c']);
    expect(all.every(({ timestamp }) => timestamp === 1)).toBe(true);
    expect(snapshot.list(0, 10)).toEqual(all);
  }
});

test('ordinary reads see new writes while a snapshot is pinned', () => {
  const datums = abc();
  datums.pin();
  apply(datums, put('b', 2), remove('c', 1));
  expect([datums.get('b')?.timestamp, datums.get('c')]).toEqual([2, null]);
});

test('after a pinned snapshot is released, the old values of changed keys are no longer preserved', () => {
  const datums = abc();
  const snapshot = datums.pin();
  datums.unpin();
  apply(datums, put('b', 2));
  expect(snapshot.get('b')?.timestamp).toBe(2);
});
