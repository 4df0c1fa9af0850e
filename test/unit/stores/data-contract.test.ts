import { describe, expect, it } from 'vitest';
import type { StoredState } from '../../../src/core/outputs.ts';
import type { Batch, DataChanges, Op, StoredDatum } from '../../../src/core/registry/datum.ts';
import type { Revision } from '../../../src/core/revision.ts';
import type { RaftStore, Stored } from '../../../src/runtime/store/store.ts';
import type { StoreHarness } from '../../../src/testing/store-bench.ts';
import { storeContract } from '../../../src/testing/store-contract.ts';
import { skippedCases, testAgainstFaultyStores } from '../../support/stores/faulty-stores.ts';

const ORDER = 'reads batches back in order';
const SEVERAL = 'one save appends several batches';
const CUT = 'cutFrom truncates the log';
const REPLACED = 'a snapshot replaces the previous snapshot and the whole log';
const NEW_BASE = 'installs a snapshot before appending within one save';
const FOLDED = 'fold() applies batches to the snapshot with their revisions';
const REMOVAL = 'applying a removal deletes the key and raises stampFloor';
const REOPENED = 'the log is contiguous with the snapshot after every reopen';
const KEYS = 'preserves special characters in keys';
const VALUES = 'preserves values verbatim';
const MANY = 'stores 1,000 keys and 100 batches';

/** Deliberate defects in the handling of registry data, and the contract cases that must detect them. */
const faults = {
  'returns data although none was saved': ['returns no registry data if none was saved'],
  'keeps no registry data': [ORDER, FOLDED, MANY],
  'inserts new batches at the start of the log': [ORDER],
  'appends only the first batch of a save': [SEVERAL, MANY],
  'loses the last save': [ORDER, SEVERAL, REOPENED],
  'drops empty batches': ['preserves an empty batch'],
  'ignores cutFrom': [CUT, 'truncates before appending within one save'],
  'truncates one batch too many': [CUT, REOPENED],
  'clears the log if `cutFrom` is beyond the last batch': [
    'cutFrom beyond the end of the log removes nothing',
  ],
  'truncates after appending': ['truncates before appending within one save'],
  'treats `cutFrom` as an array index instead of a sequence number': [
    'truncation preserves applied batches',
    REOPENED,
  ],
  'keeps the log when the snapshot is replaced': [REPLACED, NEW_BASE],
  'keeps old keys when the snapshot is replaced': [REPLACED],
  'replaces the snapshot after appending': [NEW_BASE],
  'drops committed batches without applying them': [FOLDED, REOPENED],
  'keeps applied batches in the log': [FOLDED, REOPENED],
  'applies one batch too many': [FOLDED, 'a repeated or outdated fold() changes nothing'],
  'treats the argument of fold() as a count instead of a sequence number': [
    'a repeated or outdated fold() changes nothing',
  ],
  'gives every datum the revision of the snapshot': [REPLACED, FOLDED],
  'keeps removed keys': [REMOVAL],
  'forgets the timestamps of removals': [REMOVAL],
  'forgets the stampFloor of a snapshot': [REPLACED],
  'trims keys': [KEYS],
  'corrupts keys that are not valid Unicode': [KEYS],
  'keeps datums in a plain object': [KEYS],
  'reformats the JSON of values': [VALUES],
  'supports only ASCII values': [VALUES],
  'truncates values at 64 KiB': [VALUES],
  'truncates numbers to 32 bits': ['preserves the largest safe integers'],
  'holds at most 100 datums': [MANY],
  'loses the registry data if a save has only the term and vote': [
    'saving only the state preserves the registry data',
  ],
  'loses the term and vote if a save includes registry data': ['saves the state and registry data together'],
  'copies the arguments of save() only after an await': ['copies the snapshot and log passed to save()'],
  'returns its internal map of datums': ['returns a copy of the snapshot and log from open()'],
} as const;
type Fault = keyof typeof faults;

interface Data {
  revision: Revision;
  stampFloor: number;
  datums: readonly StoredDatum[];
  tail: readonly Batch[];
}

/** The contents of a storage location. The data is kept as JSON. */
interface Disk {
  state: StoredState | null;
  data: string | null;
  former: string | null;
  lent: Stored | null;
}

const NOTHING: Data = { revision: { term: 0, seq: 0 }, stampFloor: 0, datums: [], tail: [] };

/** A store that behaves correctly except for one deliberate defect. It does not implement locking. */
class FaultyStore implements RaftStore {
  readonly durable = true;
  readonly #disk: Disk;
  readonly #fault: Fault | null;

  constructor(disk: Disk, fault: Fault | null) {
    this.#disk = disk;
    this.#fault = fault;
  }

  async open(): Promise<Stored | null> {
    const [disk, fault] = [this.#disk, this.#fault];
    if (disk.state === null) return null;
    if (fault === 'returns data although none was saved') disk.data ??= JSON.stringify(NOTHING);
    const text = fault === 'loses the last save' ? disk.former : disk.data;
    if (text === null || fault === 'keeps no registry data') return { ...disk.state };
    if (fault === 'returns its internal map of datums' && disk.lent !== null) return disk.lent;
    const { revision, stampFloor, datums, tail } = JSON.parse(text) as Data;
    const entries = datums.map((datum) => [datum.key, this.#shown(datum, revision)] as const);
    const map = fault === 'keeps datums in a plain object' ? objectOf(entries) : entries;
    disk.lent = { ...disk.state, data: { base: { revision, stampFloor, datums: new Map(map) }, tail } };
    return disk.lent;
  }

  async save(state: StoredState, changes?: DataChanges): Promise<void> {
    const [disk, fault] = [this.#disk, this.#fault];
    if (fault === 'copies the arguments of save() only after an await') await Promise.resolve();
    if (fault !== 'loses the term and vote if a save includes registry data' || changes === undefined)
      disk.state = { ...state };
    disk.former = disk.data;
    if (changes !== undefined) disk.data = JSON.stringify(this.#changed(changes));
    else if (fault === 'loses the registry data if a save has only the term and vote') disk.data = null;
    disk.state ??= { ...state };
  }

  fold(seq: number): void {
    const [disk, fault] = [this.#disk, this.#fault];
    if (disk.data === null) return;
    const data = JSON.parse(disk.data) as Data;
    const first = data.revision.seq + 1;
    const count =
      fault === 'treats the argument of fold() as a count instead of a sequence number'
        ? seq
        : seq - first + 1;
    const reach = Math.max(0, fault === 'applies one batch too many' ? count + 1 : count);
    const folded = data.tail.slice(0, reach).reduce((former, batch) => this.#folded(former, batch), data);
    const tail = fault === 'keeps applied batches in the log' ? data.tail : data.tail.slice(reach);
    disk.data = JSON.stringify({ ...folded, tail });
  }

  async close(): Promise<void> {}

  #shown(datum: StoredDatum, revision: Revision): StoredDatum {
    return this.#fault === 'gives every datum the revision of the snapshot' ? { ...datum, revision } : datum;
  }

  #changed(changes: DataChanges): Data {
    const fault = this.#fault;
    const { base, cutFrom, append = [] } = changes;
    const former = JSON.parse(this.#disk.data ?? JSON.stringify(NOTHING)) as Data;
    const steps = [
      (data: Data): Data => (base === undefined ? data : this.#replaced(data, base)),
      (data: Data): Data => (cutFrom === undefined ? data : this.#cut(data, cutFrom)),
      (data: Data): Data => this.#appended(data, append),
    ] as const;
    const [replace, cut, add] = steps;
    if (fault === 'truncates after appending') return cut(add(replace(former)));
    if (fault === 'replaces the snapshot after appending') return replace(add(cut(former)));
    return add(cut(replace(former)));
  }

  #replaced(former: Data, { revision, stampFloor, datums }: NonNullable<DataChanges['base']>): Data {
    const fault = this.#fault;
    const kept = fault === 'keeps old keys when the snapshot is replaced' ? former.datums : [];
    const all = new Map([...kept.map((datum) => [datum.key, datum] as const), ...datums]);
    const bent = [...all.values()].map((datum) => ({ ...datum, ...this.#bent(datum) }) as StoredDatum);
    return {
      revision,
      stampFloor: fault === 'forgets the stampFloor of a snapshot' ? 0 : stampFloor,
      datums: fault === 'holds at most 100 datums' ? bent.slice(0, 100) : bent,
      tail: fault === 'keeps the log when the snapshot is replaced' ? former.tail : [],
    };
  }

  #cut(data: Data, cutFrom: number): Data {
    const fault = this.#fault;
    if (fault === 'ignores cutFrom') return data;
    const first =
      fault === 'treats `cutFrom` as an array index instead of a sequence number' ? 1 : data.revision.seq + 1;
    const keep = cutFrom - first - (fault === 'truncates one batch too many' ? 1 : 0);
    const beyond =
      fault === 'clears the log if `cutFrom` is beyond the last batch' && keep > data.tail.length;
    return { ...data, tail: beyond ? [] : data.tail.slice(0, Math.max(0, keep)) };
  }

  #appended(data: Data, append: readonly Batch[]): Data {
    const fault = this.#fault;
    const some = fault === 'appends only the first batch of a save' ? append.slice(0, 1) : append;
    const added = some
      .filter(({ ops }) => fault !== 'drops empty batches' || ops.length > 0)
      .map(({ revision, ops }) => ({ revision, ops: ops.map((op) => this.#bent(op)) }));
    const tail =
      fault === 'inserts new batches at the start of the log'
        ? [...added, ...data.tail]
        : [...data.tail, ...added];
    return { ...data, tail };
  }

  #folded(data: Data, { revision, ops }: Batch): Data {
    const fault = this.#fault;
    const datums = new Map(data.datums.map((datum) => [datum.key, datum]));
    let { stampFloor } = data;
    for (const { key, value, timestamp } of fault === 'drops committed batches without applying them'
      ? []
      : ops) {
      if (value !== null) datums.set(key, { key, value, timestamp, revision });
      else if (fault !== 'keeps removed keys') datums.delete(key);
      if (value === null && fault !== 'forgets the timestamps of removals') {
        stampFloor = Math.max(stampFloor, timestamp);
      }
    }
    return { ...data, revision, stampFloor, datums: [...datums.values()] };
  }

  #bent(op: Op): Op {
    const { key, value, timestamp } = op;
    switch (this.#fault) {
      case 'trims keys':
        return { ...op, key: key.trim() };
      case 'corrupts keys that are not valid Unicode':
        return { ...op, key: Buffer.from(key).toString() };
      case 'reformats the JSON of values':
        return { ...op, value: value === null ? null : JSON.stringify(JSON.parse(value)) };
      case 'supports only ASCII values':
        return { ...op, value: value?.replace(/[^\x20-\x7e]/g, '?') ?? null };
      case 'truncates values at 64 KiB':
        return { ...op, value: value?.slice(0, 65_536) ?? null };
      case 'truncates numbers to 32 bits':
        return { ...op, timestamp: timestamp >>> 0 };
      default:
        return op;
    }
  }
}

/** Passes the entries through a plain object, which reorders numeric keys and loses `__proto__`. */
function objectOf(entries: readonly (readonly [string, StoredDatum])[]): [string, StoredDatum][] {
  const object: Record<string, StoredDatum> = {};
  for (const [key, datum] of entries) object[key] = datum;
  return Object.entries(object);
}

function harnessOf(fault: Fault | null): StoreHarness {
  return {
    create: async () => {
      const disk: Disk = { state: null, data: null, former: null, lent: null };
      return { open: () => new FaultyStore(disk, fault), dispose: async () => {} };
    },
  };
}

/** A harness for a store without registry support. */
const withoutData: StoreHarness = {
  create: async () => ({
    open: () => ({
      durable: false,
      open: async () => null,
      save: async () => {},
      close: async () => {},
    }),
    dispose: async () => {},
  }),
};

describe('the store contract for registry data', async () => {
  const reasons = await skippedCases(storeContract(withoutData));
  const names = new Set(reasons.keys());

  it('is skipped, with an explanation, if the store has no `fold` method', () => {
    expect(new Set(reasons.values())).toEqual(
      new Set(['the store does not support the registry: it has no `fold` method']),
    );
    expect(names.size).toBeGreaterThan(20);
  });

  testAgainstFaultyStores(faults, (fault) =>
    storeContract(harnessOf(fault)).filter(({ name }) => names.has(name)),
  );
});
