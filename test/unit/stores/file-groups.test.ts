import { existsSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import type { StoredState } from 'raftbeat';
import { FileGroupStore, type FileGroupStoreOptions } from 'raftbeat/file';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { sweepOr } from '../../support/sweeps.ts';
import { makeDirectory } from '../../support/temp-directory.ts';

const IP = 'a:1';
const STATE: StoredState = { term: 7, voteFor: 'b:1', promisedMs: 0.5 };

let directory: string;
let removeDirectory: () => Promise<void>;

beforeEach(async () => {
  [directory, removeDirectory] = await makeDirectory();
});
afterEach(() => removeDirectory());

/** Returns the length of the log, excluding its preallocated space. */
const lengthOf = ({ path }: FileGroupStore): number => readFileSync(path).lastIndexOf('\n') + 1;

describe('FileGroupStore', () => {
  it.each([
    ['directory', ''],
    ['directory', undefined],
    ['compactAfterBytes', 'x', { compactAfterBytes: -1 }],
    ['compactAfterBytes', 'x', { compactAfterBytes: Number.NaN }],
  ])('throws an error that names the invalid option %s', (option, place, options?: FileGroupStoreOptions) => {
    const make = () => new FileGroupStore(place as string, options);
    expect(make).toThrow(expect.objectContaining({ code: 'BAD_OPTION' }));
    expect(make).toThrow(option);
  });

  it('creates its directory, and holds a lock file only while open', async () => {
    const store = new FileGroupStore(join(directory, 'a', 'b'));
    expect(store.path).toBe(join(directory, 'a', 'b', 'groups'));
    await store.open(IP);
    expect(existsSync(`${store.path}.lock`)).toBe(true);
    await store.close();
    expect(existsSync(`${store.path}.lock`)).toBe(false);
  });

  it.each([
    ['an empty name', '', STATE],
    ['a name of 257 characters', 'n'.repeat(257), STATE],
    ['a name with a control character', 'a\nb', STATE],
    ['a name with a non-ASCII control character', 'a\u0085b', STATE],
    ['a negative term', 'a', { ...STATE, term: -1 }],
    ['an infinite promisedMs', 'a', { ...STATE, promisedMs: Number.POSITIVE_INFINITY }],
  ])('rejects %s without saving anything', async (_, name, state) => {
    const store = new FileGroupStore(directory);
    await store.open(IP);
    const states = new Map([
      ['good', STATE],
      [name, state],
    ]);
    await expect(store.save(states)).rejects.toMatchObject({ code: 'INTERNAL' });
    await store.save(new Map([['other', STATE]]));
    await store.close();
    expect([...(await store.open(IP)).keys()]).toEqual(['other']);
    await store.close();
  });

  it('rejects a save before open() and after close()', async () => {
    const store = new FileGroupStore(directory);
    const save = () => store.save(new Map([['a', STATE]]));
    await expect(save()).rejects.toMatchObject({ code: 'STORE_FAILED' });
    await store.open(IP);
    await store.close();
    await expect(save()).rejects.toMatchObject({ code: 'STORE_FAILED' });
  });

  it.each([
    ['grown by more than compactAfterBytes', 1, sweepOr(20_000, 1_000)],
    ['doubled in size', sweepOr(200, 30), 100],
  ])('compacts the log only after it has %s', async (_, groups, compactAfterBytes) => {
    const store = new FileGroupStore(directory, { compactAfterBytes });
    await store.open(IP);
    await store.save(new Map(Array.from({ length: groups }, (_, at) => [`g${at}`, STATE])));
    await store.close();
    await store.open(IP);
    const live = lengthOf(store);
    const { ino } = statSync(store.path, { bigint: true });
    let longest = 0;
    while (statSync(store.path, { bigint: true }).ino === ino) {
      longest = lengthOf(store);
      await store.save(new Map([['g0', STATE]]));
    }
    expect(longest).toBeGreaterThan(live + Math.max(compactAfterBytes, live) - 100);
    await store.close();
    expect((await store.open(IP)).size).toBe(groups);
    expect(lengthOf(store)).toBeLessThan(live + 100);
    await store.close();
  });
});
