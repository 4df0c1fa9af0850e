import { mkdirSync, readdirSync, readFileSync, renameSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { FileStore } from 'raftbeat/file';
import { LmdbStore } from 'raftbeat/lmdb';
import { describe, expect, test } from 'vitest';
import { frame } from '../../../src/stores/file/state-file.ts';
import { recoverCluster } from '../../../src/stores/recover.ts';
import { cleanups } from '../../support/cleanups.ts';
import { A } from '../../support/constants.ts';
import { makeDirectory } from '../../support/temp-directory.ts';

const STATE = { term: 2, voteFor: null, promisedMs: 500 };
const RESULTS = [['report', { run: 1 }]] as const;

describe.each([FileStore, LmdbStore])('the results of a $name', (Store) => {
  async function withResults() {
    const [directory, remove] = await makeDirectory();
    cleanups.push(remove);
    const open = async (path = join(directory, 'old', 'raft')) => {
      const store = new Store(path);
      cleanups.push(() => store.close());
      return Object.assign(store, { stored: await store.open(A) });
    };
    const store = await open();
    expect(await store.internalResults.load()).toEqual([]);
    await store.save(STATE);
    await store.internalResults.replace(RESULTS);
    await store.close();
    return { directory, store, open, file: `${store.path}.results` };
  }

  test('outlast a restart, and leave no file once they are gone', async () => {
    const { directory, open, file } = await withResults();
    const { internalResults } = await open();
    expect(await internalResults.load()).toEqual(RESULTS);
    writeFileSync(`${file}.tmp`, 'left by a crash');
    await internalResults.replace([]);
    expect(readdirSync(join(directory, 'old')).join()).not.toContain('results');
  });

  test.skipIf(process.platform === 'win32')("are private to the store's user", async () => {
    const { file } = await withResults();
    expect(statSync(file).mode & 0o777).toBe(0o600);
  });

  test('cannot be written without the lock', async () => {
    const { store } = await withResults();
    await expect(store.internalResults.replace([])).rejects.toMatchObject({ code: 'STORE_FAILED' });
  });

  test("move with the files whose names start with the store's path", async () => {
    const { directory, open } = await withResults();
    mkdirSync(join(directory, 'new'));
    for (const name of readdirSync(join(directory, 'old')).filter((each) => each.startsWith('raft')))
      renameSync(join(directory, 'old', name), join(directory, 'new', name));
    const { internalResults } = await open(join(directory, 'new', 'raft'));
    expect(await internalResults.load()).toEqual(RESULTS);
  });

  test('outlast a recovery, because their runs have still finished', async () => {
    const { store, open } = await withResults();
    await recoverCluster(store, A);
    expect(await (await open()).internalResults.load()).toEqual(RESULTS);
  });

  test.each([
    ['empty', () => '', 'is corrupt'],
    ['altered', (text: string) => text.replace('report', 'export'), 'is corrupt'],
    ['without a format', () => frame({ results: RESULTS }), 'is corrupt'],
    ['without a list', () => frame({ format: 1 }), 'is corrupt'],
    ['with a bad entry', () => frame({ format: 1, results: [...RESULTS, [7]] }), 'is corrupt'],
    ['from a later release', () => frame({ format: 2 }), 'has format 2, which needs a newer version'],
  ])('are rejected, but the store still opens, if their file is %s', async (_, damage, message) => {
    const { open, file } = await withResults();
    writeFileSync(file, damage(readFileSync(file, 'utf8')));
    const { stored, internalResults } = await open();
    expect(stored).toEqual(STATE);
    await expect(internalResults.load()).rejects.toThrow(`${file} ${message}`);
  });
});
