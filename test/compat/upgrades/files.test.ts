import { createHash } from 'node:crypto';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { open as openDatabase } from 'lmdb';
import type { RaftStore } from 'raftbeat';
import * as file from 'raftbeat/file';
import * as lmdb from 'raftbeat/lmdb';
import * as nacos from 'raftbeat/nacos';
import { afterAll, afterEach, beforeEach, describe, expect, test } from 'vitest';
import type { DataChanges } from '../../../src/core/registry/datum.ts';
import { encodeLine, LineReader } from '../../../src/stores/file/lines.ts';
import { Previous } from '../../support/previous-release.ts';
import { makeDirectory } from '../../support/temp-directory.ts';

const previous = new Previous();
afterAll(() => previous[Symbol.dispose]());

/** The stores of one version. */
type Stores = Pick<typeof file, 'FileStore' | 'FileGroupStore'> &
  Pick<typeof lmdb, 'LmdbStore'> &
  Pick<typeof nacos, 'NacosDatumFiles'>;

const NEW: Stores = { ...file, ...lmdb, ...nacos };
const OLD: Stores = {
  ...(await previous.import<typeof file>('./file')),
  ...(await previous.import<typeof lmdb>('./lmdb')),
  ...(await previous.import<typeof nacos>('./nacos')),
};

const IP = 'a:1';

let directory: string;
let removeDirectory: () => Promise<void>;
beforeEach(async () => {
  [directory, removeDirectory] = await makeDirectory();
});
afterEach(() => removeDirectory());

/**
 * Opens a store with one version's classes, saves `term`, and resolves with the terms that were stored
 * before.
 */
type Use = (stores: Stores, term: number) => Promise<readonly number[]>;

const stateOf = (term: number) => ({ term, voteFor: IP, promisedMs: 500 });
const opOf = (seq: number) => ({ key: `${seq}`, value: `${seq}`, timestamp: 1 });
const upTo = (last: number): readonly number[] => Array.from({ length: last }, (_, at) => at + 1);

/**
 * Returns changes that append batch `seq`. For every third `seq`, the changes also replace the earlier
 * batches with a snapshot.
 */
function dataOf(seq: number): DataChanges {
  const append = [{ revision: { term: 1, seq }, ops: [opOf(seq)] }];
  if (seq % 3 !== 0) return { append };
  const datums = upTo(seq - 1).map((each) => ({ ...opOf(each), revision: { term: 1, seq: each } }));
  const base = {
    revision: { term: 1, seq: seq - 1 },
    stampFloor: 1,
    datums: new Map(datums.map((it) => [it.key, it])),
  };
  return { base, append };
}

async function useData(store: RaftStore, term: number): Promise<readonly number[]> {
  const data = (await store.open(IP))?.data;
  await store.save(stateOf(term), dataOf(term));
  await store.close();
  const keys = [
    ...(data?.base.datums.keys() ?? []),
    ...(data?.tail ?? []).flatMap(({ ops }) => ops.map(({ key }) => key)),
  ];
  return keys.map(Number).toSorted((a, b) => a - b);
}

const USES: Readonly<Record<string, Use>> = {
  'a state file': async ({ FileStore }, term) => {
    const store = new FileStore(join(directory, 'state'));
    const stored = await store.open(IP);
    await store.save(stateOf(term));
    await store.close();
    return upTo(stored?.term ?? 0);
  },
  'a state file with data': ({ FileStore }, term) => useData(new FileStore(join(directory, 'state')), term),
  'an LMDB database': ({ LmdbStore }, term) => useData(new LmdbStore(join(directory, 'state')), term),
  'the log of many groups': async ({ FileGroupStore }, term) => {
    const store = new FileGroupStore(directory);
    const stored = await store.open(IP);
    await store.save(new Map([[`${term}`, stateOf(term)]]));
    await store.close();
    return [...stored.values()].map((state) => state.term);
  },
  'a Nacos datum store': async ({ NacosDatumFiles }, term) => {
    const store = new NacosDatumFiles(directory);
    const stored = await store.open();
    await store.write({ key: `${term}`, value: { term }, timestamp: term });
    return stored.map(({ timestamp }) => timestamp).toSorted((a, b) => a - b);
  },
};

describe('this version and the previous release', () => {
  test.each(Object.keys(USES))('can take turns reading and writing %s', async (name) => {
    const use = USES[name] as Use;
    for (const [at, stores] of [OLD, OLD, OLD, NEW, NEW, NEW, OLD, NEW].entries())
      expect(await use(stores, at + 1)).toEqual(upTo(at));
  });

  test.each(['FileStore', 'LmdbStore'] as const)('share a %s that has kept results', async (name) => {
    const path = join(directory, 'state');
    const results = [['report', {}]] as const;
    const store = new NEW[name](path);
    await useData(store, 1);
    await store.open(IP);
    await store.internalResults.replace(results);
    await store.close();
    expect(await useData(new OLD[name](path), 2)).toEqual([1]);
    await store.open(IP);
    const kept = await store.internalResults.load().finally(() => store.close());
    expect(kept).toEqual(results);
  });
});

/** Rewrites a file to claim a future format version. */
type SetFutureFormat = (path: string) => unknown;

const NEXT = { format: 99, term: 'in letters', value: 7 };

function setFutureStateFormat(path: string): void {
  const content = JSON.stringify({ ...JSON.parse(readFileSync(path, 'utf8')).content, ...NEXT });
  const checksum = createHash('sha256').update(content).digest('hex');
  writeFileSync(path, `{"checksum":"${checksum}","content":${content}}\n`);
}

function setFutureHeaderFormat(path: string): void {
  const bytes = readFileSync(path);
  const place = { generation: Number(/\d*$/.exec(path)), sequence: 0 };
  const reader = new LineReader(path, bytes);
  const header = encodeLine(place, { ...(reader.next(place) as object), ...NEXT });
  writeFileSync(path, Buffer.concat([header, bytes.subarray(reader.position)]));
}

async function setFutureDatabaseFormat(path: string): Promise<void> {
  const root = openDatabase<string, string>(path, { noSubdir: true, encoding: 'string' });
  await root.put('store', JSON.stringify({ ...JSON.parse(root.get('store') ?? ''), ...NEXT }));
  await root.close();
}

describe('a store with a future format version', () => {
  test.each<[store: string, file: RegExp, setFutureFormat: SetFutureFormat]>([
    ['a state file', /^state$/, setFutureStateFormat],
    ['a state file with data', /^state$/, setFutureStateFormat],
    ['a state file with data', /^state\.tail/, setFutureHeaderFormat],
    ['a state file with data', /^state\.base/, setFutureHeaderFormat],
    ['an LMDB database', /^state$/, setFutureDatabaseFormat],
    ['the log of many groups', /^groups$/, setFutureHeaderFormat],
    ['a Nacos datum store', /json$/, (path) => writeFileSync(path, JSON.stringify(NEXT))],
  ])('is rejected and left unchanged (store: %s, altered file: %s)', async (store, file, setFutureFormat) => {
    const use = USES[store] as Use;
    for (const term of [1, 2, 3]) await use(NEW, term);
    const path = join(directory, readdirSync(directory).find((name) => file.test(name)) ?? '');
    await setFutureFormat(path);
    const all = (): unknown =>
      readdirSync(directory)
        .filter((name) => !name.endsWith('-lock'))
        .map((name) => [name, readFileSync(join(directory, name), 'base64')]);
    const before = all();
    await expect(use(NEW, 4)).rejects.toMatchObject({
      code: 'STORE_TOO_NEW',
      message: expect.stringContaining('format 99'),
    });
    expect(all()).toEqual(before);
    await expect(use(OLD, 4)).rejects.toMatchObject({ code: 'STORE_TOO_NEW' });
  });
});
