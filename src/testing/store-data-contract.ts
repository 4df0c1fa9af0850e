import {
  type Base,
  type Batch,
  type DataChanges,
  NO_DATA,
  type Op,
  type StoredData,
  type StoredDatum,
} from '../core/registry/datum.js';
import type { Stored } from '../runtime/store/store.js';
import { check, show } from './contract.js';
import { HeldData } from './sim/held-data.js';
import { type Bench, expectState, IP, LATER, type Rules, STATE } from './store-bench.js';

const MAX = Number.MAX_SAFE_INTEGER;
const ODD_TEXTS = ['', ' ', '"\\\'`', '\r\n\t\0', 'ü名🙂\u2028', '\ud800', '__proto__', 'k'.repeat(5_000)];
const ODD_VALUES = [
  '""',
  ' { "a" : 1.0 } ',
  '"\\ud800\\n\\u0000"',
  '"ü名🙂\u2028\\"\\\\"',
  `"${'v'.repeat(200_000)}"`,
];

/** What is done to a store: a save of data, or a commit. */
type Step = DataChanges | { readonly fold: number };

/** The steps until a store is opened anew, and what it must hold then: in the tail, numbers stand for plain batches. */
type Point = readonly [steps: readonly Step[], base: Base, tail: readonly (number | Batch)[]];

const NOTHING: Base = NO_DATA.base;
const THREE: readonly Step[] = batches(1, 3).map((each) => ({ append: [each] }));
/** Those of a later term that take the places 2 and 3. */
const OTHERS: readonly Batch[] = [batch(2, [set('x', 1)], 2), batch(3, [], 2)];

const POINTS: Readonly<Record<string, readonly Point[]>> = {
  'batches are read back in their order': [[THREE, NOTHING, [1, 2, 3]]],
  'one save appends several batches': [[[{ append: batches(1, 3) }], NOTHING, [1, 2, 3]]],
  'a batch without ops is kept': [[[{ append: [batch(1, [])] }], NOTHING, [batch(1, [])]]],
  'a cut removes the batches from there on': [[[...THREE, { cutFrom: 2 }], NOTHING, [1]]],
  'a cut beyond the end removes nothing': [[[...THREE, { cutFrom: 9 }], NOTHING, [1, 2, 3]]],
  'what is appended takes the place of what the same save cuts': [
    [[...THREE, { cutFrom: 2, append: OTHERS }], NOTHING, [1, ...OTHERS]],
  ],
  'a cut leaves what is folded': [
    [
      [...THREE, { fold: 2 }, { cutFrom: 3, append: [batch(3, [], 2)] }],
      base(2, [datum('k', 2)]),
      [batch(3, [], 2)],
    ],
  ],
  'a base replaces the former base and the whole tail': [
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
  'a base takes its place before what the same save appends': [
    [
      [...THREE, { base: base(10, [datum('a', 9)]), append: batches(11, 12) }],
      base(10, [datum('a', 9)]),
      [11, 12],
    ],
  ],
  'what is folded is in the base, with the batch that set it': [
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
  'a removal that is folded removes the key, and keeps its timestamp from coming back': [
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
  'a fold that comes again, or too late, changes nothing': [
    [
      [...THREE, { fold: 2 }, { fold: 2 }, { fold: 1 }, { append: batches(4, 4) }, { fold: 2 }],
      base(2, [datum('k', 2)]),
      [3, 4],
    ],
  ],
  'the tail goes on from the base without a gap, whenever the store is reopened': [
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
  'keys in any letters are kept': oddPoints(ODD_TEXTS.map((key) => [key, `"${key.length}"`])),
  'values are kept to the letter': oddPoints(ODD_VALUES.map((value, at) => [`key ${at}`, value])),
  'the highest numbers are kept': highPoints(),
  'a thousand datums and a hundred batches are kept': manyPoints(),
};

export const dataRules: Rules = {
  'a store that was given no data has none': async (bench) => {
    const store = await bench.opened();
    await store.save(STATE);
    store.fold?.(1);
    const read = await bench.readAfter(store);
    check(read?.data === undefined, `expected no data where none was saved, read ${show(read?.data)}`);
  },
  ...Object.fromEntries(
    Object.entries(POINTS).map(([name, points]) => [name, (bench: Bench) => passes(bench, points)]),
  ),
  'a save of the state alone leaves the data': async (bench) => {
    const store = await bench.opened();
    await store.save(STATE, { append: batches(1, 2) });
    await store.save(LATER);
    const read = await bench.readAfter(store);
    expectState(read, LATER, 'when it was saved alone');
    expectData(read, NOTHING, batches(1, 2), 'after a save of the state alone');
  },
  'a save of data keeps the state that came with it': async (bench) => {
    const store = await bench.opened();
    await store.save(STATE);
    await store.save(LATER, { append: batches(1, 2) });
    const read = await bench.readAfter(store);
    expectState(read, LATER, 'when it was saved with data');
    expectData(read, NOTHING, batches(1, 2), 'when it was saved with a new state');
  },
  'a map and a list that were changed after the save leave the store unaffected': async (bench) => {
    const store = await bench.opened();
    const [datums, append] = [new Map([['a', datum('a', 1)]]), [batch(2)]];
    const saving = store.save(STATE, { base: { ...base(1, []), datums }, append });
    datums.clear();
    append.pop();
    await saving;
    const read = await bench.readAfter(store);
    const when = 'when what was passed to save was changed afterwards';
    expectData(read, base(1, [datum('a', 1)]), [batch(2)], when);
  },
  'a map and a list that were changed after they were read leave the store unaffected': async (bench) => {
    const store = await bench.opened();
    await store.save(STATE, { base: base(1, [datum('a', 1)]), append: [batch(2)] });
    await store.close();
    const read = await store.open(IP);
    (read?.data?.base.datums as Map<string, StoredDatum> | undefined)?.clear();
    (read?.data?.tail as Batch[] | undefined)?.pop();
    await store.close();
    const again = await store.open(IP);
    expectData(again, base(1, [datum('a', 1)]), [batch(2)], 'when what open returned was changed afterwards');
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

/** Has `entries` in the base, and keys like them in a batch, which is then folded. */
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

async function passes(bench: Bench, points: readonly Point[]): Promise<void> {
  let store = await bench.opened();
  for (const [steps, expected, tail] of points) {
    for (const step of steps) {
      if ('fold' in step) store.fold?.(step.fold);
      else await store.save(STATE, step);
    }
    store = await bench.successorOf(store);
    const list = tail.map((each) => (typeof each === 'number' ? batch(each) : each));
    expectData(await store.open(IP), expected, list, `after ${short(show(steps))}`);
  }
}

/** Folded as far as `expected` is, the data that was read must be the same. */
function expectData(read: Stored | null, expected: Base, tail: readonly Batch[], when: string): void {
  const actual = read?.data;
  check(actual !== undefined, `expected data ${when}, read none`);
  const { seq } = actual.base.revision;
  check(
    seq <= expected.revision.seq,
    `expected a base up to ${expected.revision.seq} ${when}, read one up to ${seq}`,
  );
  const isGapless = actual.tail.every(({ revision }, at) => revision.seq === seq + 1 + at);
  check(isGapless, `expected a tail that goes on from ${seq} ${when}, read ${show(actual.tail)}`);
  const came = show(folded(actual, expected.revision.seq));
  const wanted = show({ base: expected, tail });
  check(came === wanted, `expected ${short(wanted)} ${when}, read ${short(came)}`);
}

/** Commits that the base of a store may still lack are applied here. */
function folded({ base, tail }: StoredData, seq: number): StoredData {
  const held = new HeldData({ base, tail });
  held.fold(seq);
  return held.copy();
}

function short(text: string): string {
  return text.length <= 1_000 ? text : `${text.slice(0, 1_000)}...`;
}
