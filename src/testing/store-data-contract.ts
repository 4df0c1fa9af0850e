import {
  type Base,
  type Batch,
  type DataChanges,
  NO_DATA,
  type Op,
  type StoredData,
  type StoredDatum,
} from '../core/registry/datum.ts';
import type { Stored } from '../runtime/store/store.ts';
import { check, show } from './contract.ts';
import { HeldData } from './sim/held-data.ts';
import { expectState, IP, LATER, type Rules, STATE, type StoreFixture } from './store-bench.ts';

const MAX = Number.MAX_SAFE_INTEGER;
const ODD_TEXTS = ['', ' ', '"\\\'`', '\r\n\t\0', 'ü名🙂\u2028', '\ud800', '__proto__', 'k'.repeat(5_000)];
const ODD_VALUES = [
  '""',
  ' { "a" : 1.0 } ',
  '"\\ud800\\n\\u0000"',
  '"ü名🙂\u2028\\"\\\\"',
  `"${'v'.repeat(200_000)}"`,
];

/** A save or a commit. */
type Step = DataChanges | { readonly fold: number };

/**
 * A checkpoint in a test case: the steps to run, and the snapshot and log that the store must return after it
 * is reopened. In the log, a number `n` is short for `batch(n)`.
 */
type Point = readonly [steps: readonly Step[], base: Base, tail: readonly (number | Batch)[]];

const NOTHING: Base = NO_DATA.base;
const THREE: readonly Step[] = batches(1, 3).map((each) => ({ append: [each] }));
/** Batches from a later term that replace the batches with sequence numbers 2 and 3. */
const OTHERS: readonly Batch[] = [batch(2, [set('x', 1)], 2), batch(3, [], 2)];

const POINTS: Readonly<Record<string, readonly Point[]>> = {
  'reads batches back in order': [[THREE, NOTHING, [1, 2, 3]]],
  'one save appends several batches': [[[{ append: batches(1, 3) }], NOTHING, [1, 2, 3]]],
  'preserves an empty batch': [[[{ append: [batch(1, [])] }], NOTHING, [batch(1, [])]]],
  'cutFrom truncates the log': [[[...THREE, { cutFrom: 2 }], NOTHING, [1]]],
  'cutFrom beyond the end of the log removes nothing': [[[...THREE, { cutFrom: 9 }], NOTHING, [1, 2, 3]]],
  'truncates before appending within one save': [
    [[...THREE, { cutFrom: 2, append: OTHERS }], NOTHING, [1, ...OTHERS]],
  ],
  'truncation preserves applied batches': [
    [
      [...THREE, { fold: 2 }, { cutFrom: 3, append: [batch(3, [], 2)] }],
      base(2, [datum('k', 2)]),
      [batch(3, [], 2)],
    ],
  ],
  'a snapshot replaces the previous snapshot and the whole log': [
    [
      [
        ...THREE,
        { base: base(10, [datum('a', 9), datum('b', 10)], 5) },
        { append: batches(11, 12) },
        { base: base(20, [datum('b', 15)], 7) },
      ],
      base(20, [datum('b', 15)], 7),
      [],
    ],
  ],
  'installs a snapshot before appending within one save': [
    [
      [...THREE, { base: base(10, [datum('a', 9)]), append: batches(11, 12) }],
      base(10, [datum('a', 9)]),
      [11, 12],
    ],
  ],
  'fold() applies batches to the snapshot with their revisions': [
    [
      [
        { append: [batch(1, [set('a', 1), set('b', 1)]), batch(2, [set('b', 2)]), batch(3, [set('c', 1)])] },
        { fold: 2 },
        { append: [batch(4, [])] },
      ],
      base(2, [datum('a', 1), datum('b', 2)]),
      [batch(3, [set('c', 1)]), batch(4, [])],
    ],
  ],
  'applying a removal deletes the key and raises stampFloor': [
    [
      [
        { base: base(5, [datum('a', 3), datum('b', 4)], 2) },
        { append: [batch(6, [{ key: 'a', value: null, timestamp: 3 }])] },
        { fold: 6 },
        { append: [batch(7, [])] },
      ],
      base(6, [datum('b', 4)], 3),
      [batch(7, [])],
    ],
    [[{ append: [batch(8, [set('a', 4)])] }, { fold: 8 }], base(8, [datum('b', 4), datum('a', 4, 8)], 3), []],
  ],
  'a repeated or outdated fold() changes nothing': [
    [
      [...THREE, { fold: 2 }, { fold: 2 }, { fold: 1 }, { append: batches(4, 4) }, { fold: 2 }],
      base(2, [datum('k', 2)]),
      [3, 4],
    ],
  ],
  'the log is contiguous with the snapshot after every reopen': [
    [[{ append: batches(1, 2) }], NOTHING, [1, 2]],
    [[{ fold: 1 }], base(1, [datum('k', 1)]), [2]],
    [[{ append: batches(3, 4) }], base(1, [datum('k', 1)]), [2, 3, 4]],
    [[{ cutFrom: 4 }], base(1, [datum('k', 1)]), [2, 3]],
    [[{ fold: 3 }], base(3, [datum('k', 3)]), []],
    [[{ append: batches(4, 5) }], base(3, [datum('k', 3)]), [4, 5]],
    [[{ base: base(9, [datum('a', 9)], 4) }], base(9, [datum('a', 9)], 4), []],
    [[{ append: batches(10, 10) }], base(9, [datum('a', 9)], 4), [10]],
    [[{ fold: 10 }], base(10, [datum('a', 9), datum('k', 10)], 4), []],
  ],
  'preserves special characters in keys': oddPoints(ODD_TEXTS.map((key) => [key, `"${key.length}"`])),
  'preserves values verbatim': oddPoints(ODD_VALUES.map((value, at) => [`key ${at}`, value])),
  'preserves the largest safe integers': highPoints(),
  'stores 1,000 keys and 100 batches': manyPoints(),
};

export const dataRules: Rules = {
  'returns no registry data if none was saved': async (fixture) => {
    const store = await fixture.opened();
    await store.save(STATE);
    store.fold?.(1);
    const read = await fixture.readAfter(store);
    check(read?.data === undefined, `expected no data where none was saved, read ${show(read?.data)}`);
  },
  ...Object.fromEntries(
    Object.entries(POINTS).map(([name, points]) => [
      name,
      (fixture: StoreFixture) => checkPoints(fixture, points),
    ]),
  ),
  'saving only the state preserves the registry data': async (fixture) => {
    const store = await fixture.opened();
    await store.save(STATE, { append: batches(1, 2) });
    await store.save(LATER);
    const read = await fixture.readAfter(store);
    expectState(read, LATER, 'after saving only the state');
    expectData(read, NOTHING, batches(1, 2), 'after saving only the state');
  },
  'saves the state and registry data together': async (fixture) => {
    const store = await fixture.opened();
    await store.save(STATE);
    await store.save(LATER, { append: batches(1, 2) });
    const read = await fixture.readAfter(store);
    expectState(read, LATER, 'when it was saved with data');
    expectData(read, NOTHING, batches(1, 2), 'when it was saved with a new state');
  },
  'copies the snapshot and log passed to save()': async (fixture) => {
    const store = await fixture.opened();
    const [datums, append] = [new Map([['a', datum('a', 1)]]), [batch(2)]];
    const saving = store.save(STATE, { base: { ...base(1, []), datums }, append });
    datums.clear();
    append.pop();
    await saving;
    const read = await fixture.readAfter(store);
    const when = 'after mutating the arguments of save()';
    expectData(read, base(1, [datum('a', 1)]), [batch(2)], when);
  },
  'returns a copy of the snapshot and log from open()': async (fixture) => {
    const store = await fixture.opened();
    await store.save(STATE, { base: base(1, [datum('a', 1)]), append: [batch(2)] });
    await store.close();
    const read = await store.open(IP);
    (read?.data?.base.datums as Map<string, StoredDatum> | undefined)?.clear();
    (read?.data?.tail as Batch[] | undefined)?.pop();
    await store.close();
    const again = await store.open(IP);
    expectData(again, base(1, [datum('a', 1)]), [batch(2)], 'after mutating the result of open()');
  },
};

function batch(seq: number, ops: readonly Op[] = [set('k', seq)], term = 1): Batch {
  return { revision: { term, seq }, ops };
}

function batches(from: number, to: number): readonly Batch[] {
  return Array.from({ length: to - from + 1 }, (_, at) => batch(from + at));
}

function set(key: string, timestamp: number, value = `"${key} ${timestamp}"`): Op {
  return { key, value, timestamp };
}

function datum(
  key: string,
  timestamp: number,
  seq = timestamp,
  value = `"${key} ${timestamp}"`,
): StoredDatum {
  return { key, value, timestamp, revision: { term: 1, seq } };
}

function base(seq: number, datums: readonly StoredDatum[], stampFloor = 0): Base {
  return { revision: { term: 1, seq }, stampFloor, datums: new Map(datums.map((each) => [each.key, each])) };
}

/**
 * Returns checkpoints that verify that the store preserves `entries` in three situations: in a snapshot, in
 * the log, and after the log has been applied to the snapshot.
 */
function oddPoints(entries: readonly (readonly [key: string, value: string])[]): readonly Point[] {
  const held = entries.map(([key, value]) => datum(key, 1, 1, value));
  const added = entries.map(([key, value]) => datum(`${key}+`, 2, 2, value));
  const more = batch(
    2,
    added.map(({ key, value }) => set(key, 2, value)),
  );
  return [
    [[{ base: base(1, held) }, { append: [more] }], base(1, held), [more]],
    [[{ fold: 2 }, { append: [batch(3, [])] }], base(2, [...held, ...added]), [batch(3, [])]],
  ];
}

function highPoints(): readonly Point[] {
  const revision = { term: MAX - 1, seq: MAX - 2 };
  const high: StoredDatum = { key: 'k', value: '0', timestamp: MAX, revision };
  const next: Base = { revision, stampFloor: MAX - 3, datums: new Map([['k', high]]) };
  const last = batch(MAX - 1, [set('k', MAX, '1')], MAX);
  return [[[{ base: next, append: [last] }], next, [last]]];
}

function manyPoints(): readonly Point[] {
  const datums = Array.from({ length: 1_000 }, (_, at) => datum(`key ${at}`, at + 1));
  const next = base(1_000, datums);
  return [[[{ base: next }, { append: batches(1_001, 1_100) }], next, batches(1_001, 1_100)]];
}

async function checkPoints(fixture: StoreFixture, points: readonly Point[]): Promise<void> {
  let store = await fixture.opened();
  for (const [steps, expected, tail] of points) {
    for (const step of steps) {
      if ('fold' in step) store.fold?.(step.fold);
      else await store.save(STATE, step);
    }
    store = await fixture.successorOf(store);
    const list = tail.map((each) => (typeof each === 'number' ? batch(each) : each));
    expectData(await store.open(IP), expected, list, `after ${short(show(steps))}`);
  }
}

/**
 * Checks that the store returned the expected data. Before the comparison, the returned log is applied up to
 * the expected revision.
 */
function expectData(read: Stored | null, expected: Base, tail: readonly Batch[], when: string): void {
  const actual = read?.data;
  check(actual !== undefined, `expected data ${when}, read none`);
  const { seq } = actual.base.revision;
  check(
    seq <= expected.revision.seq,
    `expected a snapshot no later than seq ${expected.revision.seq} ${when}, got seq ${seq}`,
  );
  const isGapless = actual.tail.every(({ revision }, at) => revision.seq === seq + 1 + at);
  check(isGapless, `expected a contiguous log after seq ${seq} ${when}, got ${show(actual.tail)}`);
  const came = show(folded(actual, expected.revision.seq));
  const wanted = show({ base: expected, tail });
  check(came === wanted, `expected ${short(wanted)} ${when}, read ${short(came)}`);
}

/** Applies the log to the snapshot up to `seq`, because a store may apply committed batches lazily. */
function folded({ base, tail }: StoredData, seq: number): StoredData {
  const held = new HeldData({ base, tail });
  held.fold(seq);
  return held.copy();
}

function short(text: string): string {
  return text.length <= 1_000 ? text : `${text.slice(0, 1_000)}...`;
}
