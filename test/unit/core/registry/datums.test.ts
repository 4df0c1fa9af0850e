import { describe, expect, test } from 'vitest';
import { accept } from '../../../../src/core/registry/acceptance.ts';
import { type Datums, sizeOf } from '../../../../src/core/registry/datums.ts';
import { MEMBERS_KEY } from '../../../../src/core/registry/members.ts';
import { thrownBy } from '../../../support/core/helpers.ts';
import { batch, drop, empties, holding, put, rev, seqs, show } from '../../../support/core/registry.ts';

function tailOf(datums: Datums): string {
  const tail = datums.after(datums.base.seq, Number.POSITIVE_INFINITY);
  return tail.map(({ revision }) => show(revision)).join(' ');
}

describe('takeChanges()', () => {
  test('returns null when the log has not changed since the last call', () => {
    const datums = holding('1/1');
    expect(datums.takeChanges()).toBeNull();
    datums.append(batch('1/2'));
    expect(datums.takeChanges()).toEqual({ append: [batch('1/2')] });
    expect(datums.takeChanges()).toBeNull();
  });

  test('omits batches that were truncated before being saved', () => {
    const datums = holding('1/1');
    for (const added of empties('1/2 1/3 1/4')) datums.append(added);
    datums.cut(3);
    datums.append(batch('2/3'));
    expect(datums.takeChanges()).toEqual({ cutFrom: 3, append: empties('1/2 2/3') });
  });

  test('reports only the earlier truncation point if the log was truncated twice', () => {
    const datums = holding('1/1 1/2 1/3');
    datums.cut(2);
    for (const added of empties('2/2 2/3')) datums.append(added);
    datums.cut(3);
    expect(datums.takeChanges()).toEqual({ cutFrom: 2, append: empties('2/2') });
  });

  test('returns a newly installed snapshot, and omits the batches that were appended before it', () => {
    const datums = holding('');
    datums.append(batch('1/1'));
    const base = { revision: rev('2/9'), stampFloor: 3, datums: new Map() };
    datums.replace(base);
    expect(datums.takeChanges()).toEqual({ base });
  });

  test('reports a truncation only if batches conflicted', () => {
    const datums = holding('1/1 1/2');
    accept(datums, { prev: rev('1/1'), batches: empties('1/2 1/3') });
    expect(datums.takeChanges()).toEqual({ append: empties('1/3') });
  });
});

describe('batches in the log', () => {
  test("are not overwritten by a conflicting batch whose position is at or before the message's `prev` revision", () => {
    const datums = holding('1/1 1/2 1/3');
    expect(accept(datums, { prev: rev('1/2'), batches: empties('2/2') })).toEqual(rev('1/2'));
    expect(tailOf(datums)).toBe('1/1 1/2 1/3');
  });

  test('must have consecutive sequence numbers', () => {
    expect(thrownBy(() => holding('1/1').append(batch('1/3'))).code).toBe('INTERNAL');
    expect(thrownBy(() => holding('1/1').append(batch('1/1'))).code).toBe('INTERNAL');
  });

  test('are added to a message as long as they fit within the size limit', () => {
    const datums = holding([batch('1/1', put('k', 'a', 1)), batch('1/2', put('k', 'b', 2))]);
    const both = datums.after(0, Number.POSITIVE_INFINITY).reduce((size, one) => size + sizeOf(one), 0);
    expect(seqs(datums.after(0, both))).toEqual([1, 2]);
    expect(seqs(datums.after(0, both - 1))).toEqual([1]);
    expect(seqs(datums.after(0, 0))).toEqual([1]);
    expect(seqs(datums.after(2, both))).toEqual([]);
  });

  test('the size of a batch is the length of its keys and values, plus a fixed overhead per batch and per key', () => {
    const one = sizeOf(batch('1/1'));
    expect(one).toBeGreaterThan(0);
    expect(sizeOf(batch('1/1', drop('key', 1)))).toBe(2 * one + 3);
    expect(sizeOf(batch('1/1', put('key', 1234, 1), put('k', 1, 1)))).toBe(3 * one + 9);
  });
});

describe('memberLists', () => {
  const list = (value: string, timestamp: number) => put(MEMBERS_KEY, value, timestamp);

  test('returns the latest committed member list and all uncommitted member lists', () => {
    const tail = [
      batch('1/1', list('first', 1)),
      batch('1/2', list('second', 2)),
      batch('1/3', put('k', 'no list', 1), list('third', 3)),
    ];
    for (const maxHistorySize of [10_000, 1]) {
      const datums = holding(tail, maxHistorySize);
      datums.fold(2);
      datums.trim(Number.POSITIVE_INFINITY);
      expect(datums.memberLists).toEqual(['"second"', '"third"']);
    }
  });

  test('returns only the uncommitted member lists if none has been committed yet', () => {
    expect(holding([batch('1/1', list('first', 1))]).memberLists).toEqual(['"first"']);
  });
});

describe('truncating the log', () => {
  test('leaves the same state as if the removed batches had never been appended', () => {
    const tail = [batch('1/1', put('a', 1, 7)), batch('1/2', drop('a', 7)), batch('1/3', put('b', 1, 8))];
    const before = holding(tail.slice(0, 2));
    before.fold(1);
    const datums = holding(tail);
    datums.fold(1);
    datums.cut(3);
    expect(['a', 'b'].map((key) => datums.newest(key))).toEqual([null, null]);
    expect([datums.tailSize, datums.stampFloor]).toEqual([before.tailSize, 7]);
  });

  test('resets the uncommitted size to 0 if only committed batches remain', () => {
    const datums = holding([batch('1/1', put('a', 1, 1)), batch('1/2', put('a', 2, 2)), batch('1/3')]);
    datums.fold(2);
    datums.cut(3);
    expect([datums.tailSize, datums.newest('a')?.timestamp]).toEqual([0, 2]);
  });

  test.each([1, 2])(
    'throws INTERNAL if it would remove a committed batch (first batch to remove: %i)',
    (seq) => {
      const datums = holding('1/1 1/2 1/3');
      datums.fold(2);
      expect(thrownBy(() => datums.cut(seq)).code).toBe('INTERNAL');
      expect(tailOf(datums)).toBe('1/3');
    },
  );

  test('still works after old committed batches have been discarded', () => {
    const datums = holding('1/1 1/2 1/3 1/4 1/5', 1);
    datums.fold(3);
    datums.trim(Number.POSITIVE_INFINITY);
    datums.cut(5);
    expect([tailOf(datums), datums.tailSize]).toEqual(['1/4', sizeOf(batch('1/4'))]);
  });
});

describe('applying batches', () => {
  test('returns the new value of each key, and the batch that set it', () => {
    const datums = holding([batch('1/1', put('a', 1, 1)), batch('2/2', drop('a', 1), put('b', 2, 1))]);
    const set = { key: 'a', value: '1', timestamp: 1, revision: rev('1/1') };
    expect(datums.fold(2)).toEqual([
      { key: 'a', datum: set, revision: rev('1/1') },
      { key: 'a', datum: null, revision: rev('2/2') },
      {
        key: 'b',
        datum: { key: 'b', value: '2', timestamp: 1, revision: rev('2/2') },
        revision: rev('2/2'),
      },
    ]);
    expect(datums.fold(1)).toEqual([]);
  });

  test('throws INTERNAL if a batch is missing from the log', () => {
    expect(thrownBy(() => holding('1/1').fold(2)).code).toBe('INTERNAL');
  });

  test('leaves no uncommitted data once all batches are applied', () => {
    const datums = holding([batch('1/1', put('a', 1, 1)), batch('1/2', put('a', 2, 2))]);
    datums.fold(1);
    expect([datums.newest('a')?.timestamp, datums.get('a')?.timestamp]).toEqual([2, 1]);
    datums.fold(2);
    expect([datums.tailSize, datums.get('a')?.timestamp]).toEqual([0, 2]);
  });
});

describe('installing a snapshot', () => {
  test.each(['1/2', '1/1'])(
    'fails unless the snapshot is newer than the current snapshot (offered revision: %s)',
    (revision) => {
      const datums = holding('1/1 1/2');
      datums.fold(2);
      const base = { revision: rev(revision), stampFloor: 0, datums: new Map() };
      expect(thrownBy(() => datums.replace(base)).code).toBe('INTERNAL');
    },
  );

  test('clears the history of committed batches', () => {
    const datums = holding('1/1 1/2', 3 * sizeOf(batch('1/1')));
    datums.fold(2);
    datums.replace({ revision: rev('2/9'), stampFloor: 0, datums: new Map() });
    for (const added of empties('2/10 2/11 2/12')) datums.append(added);
    datums.fold(12);
    datums.trim(Number.POSITIVE_INFINITY);
    expect([datums.since, seqs(datums.after(9, 10_000))]).toEqual([rev('2/9'), [10, 11, 12]]);
  });
});

describe('the history of committed batches', () => {
  const SIZE = sizeOf(batch('1/1'));
  const TEN = '1/1 1/2 1/3 1/4 1/5 1/6 1/7 1/8 1/9 1/10';

  /**
   * Returns a log of ten batches, applied up to the sequence number `folded`. The log's size limit allows
   * four committed batches.
   */
  function history(folded: number): Datums {
    const datums = holding(TEN, 4 * SIZE);
    datums.fold(folded);
    return datums;
  }

  test('is not trimmed while it is within its size limit', () => {
    const datums = history(4);
    datums.trim(Number.POSITIVE_INFINITY);
    expect(datums.since).toEqual(rev('0/0'));
  });

  test('is trimmed to half its size limit, oldest batches first, once it exceeds the limit', () => {
    const datums = history(5);
    datums.trim(Number.POSITIVE_INFINITY);
    expect([datums.since, datums.at(3), datums.at(2)]).toEqual([rev('1/3'), rev('1/3'), undefined]);
    expect(seqs(datums.after(3, 10_000))).toEqual([4, 5, 6, 7, 8, 9, 10]);
  });

  test('tracks its size correctly after trimming', () => {
    const datums = history(5);
    datums.trim(Number.POSITIVE_INFINITY);
    datums.fold(7);
    datums.trim(Number.POSITIVE_INFINITY);
    expect(datums.since).toEqual(rev('1/3'));
    datums.fold(8);
    datums.trim(Number.POSITIVE_INFINITY);
    expect(datums.since).toEqual(rev('1/6'));
  });

  test('keeps the batches that a lagging follower still needs', () => {
    const datums = history(8);
    datums.trim(0);
    expect(datums.since).toEqual(rev('0/0'));
    datums.trim(2);
    expect(datums.since).toEqual(rev('1/2'));
    datums.trim(3);
    expect(datums.since).toEqual(rev('1/3'));
  });

  test('grows to four times its size limit while a follower catches up', () => {
    const datums = holding(TEN, 2 * SIZE);
    datums.fold(8);
    datums.trim(0);
    expect(datums.since).toEqual(rev('0/0'));
    datums.fold(9);
    datums.trim(0);
    expect(datums.since).toEqual(rev('1/8'));
  });

  test('grows to the size of the data while a follower catches up, if that is more', () => {
    const large = batch('1/1', put('k', 'x'.repeat(2 * SIZE), 1));
    const datums = holding([large, ...empties('1/2 1/3 1/4 1/5')], 1);
    datums.fold(1);
    datums.trim(Number.POSITIVE_INFINITY);
    datums.fold(4);
    datums.trim(1);
    expect(datums.since).toEqual(rev('1/1'));
    datums.fold(5);
    datums.trim(1);
    expect(datums.since).toEqual(rev('1/5'));
  });

  test('is trimmed without removing uncommitted batches', () => {
    const datums = holding([batch('1/1', put('k', 'x'.repeat(50), 1)), ...empties('1/2 1/3')], 1);
    datums.fold(1);
    datums.trim(9);
    expect([datums.since, tailOf(datums)]).toEqual([rev('1/1'), '1/2 1/3']);
  });
});
