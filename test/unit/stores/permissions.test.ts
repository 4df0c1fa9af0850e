import {
  chmodSync,
  chownSync,
  lstatSync,
  readdirSync,
  readFileSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { type RaftStore, recoverCluster } from 'raftbeat';
import { FileGroupStore, FileStore } from 'raftbeat/file';
import { recoverGroups } from 'raftbeat/host';
import { LmdbStore } from 'raftbeat/lmdb';
import { beforeEach, describe, expect, test } from 'vitest';
import { NacosDatumFiles } from '../../../src/stores/nacos-files.ts';
import { cleanups } from '../../support/cleanups.ts';
import { makeDirectory } from '../../support/temp-directory.ts';

const STATE = { term: 1, voteFor: 'a', promisedMs: 0 };
const BASE = { revision: { term: 1, seq: 1 }, stampFloor: 1, datums: new Map() };

interface Closable {
  close(): Promise<void>;
}

async function fill(store: RaftStore): Promise<Closable> {
  await store.open('a');
  await store.save(STATE, { base: BASE });
  return store;
}

/** Each function writes to a store in `directory`, and leaves it open. */
const WRITERS = {
  FileStore: (directory: string) => fill(new FileStore(join(directory, 'raft'))),
  LmdbStore: (directory: string) => fill(new LmdbStore(join(directory, 'raft'))),
  async FileGroupStore(directory: string) {
    const store = new FileGroupStore(directory);
    await store.open('a');
    await store.save(new Map([['eu', STATE]]));
    return store;
  },
  async NacosDatumFiles(directory: string) {
    const store = new NacosDatumFiles(directory);
    await store.open();
    await store.write({ key: 'key', value: {}, timestamp: 1 });
    return store;
  },
};

let directory: string;

beforeEach(async () => {
  const [created, remove] = await makeDirectory();
  const umask = process.umask(0);
  cleanups.push(remove, async () => void process.umask(umask));
  directory = created;
});

const filesIn = (folder: string) => readdirSync(folder).map((name) => join(folder, name));
const modeOf = (path: string) => (lstatSync(path).mode & 0o777).toString(8);
const userOf = (path: string) => `${lstatSync(path).uid}:${lstatSync(path).gid}`;

describe.skipIf(process.platform === 'win32').each(Object.entries(WRITERS))('%s', (_, write) => {
  test('creates private files and directories, whatever the umask', async () => {
    const inner = join(directory, 'outer', 'inner');
    const store = await write(inner);
    const modes = new Set(filesIn(inner).map(modeOf));
    await store.close();
    expect(modes).toEqual(new Set(['600']));
    expect([inner, join(directory, 'outer')].map(modeOf)).toEqual(['700', '700']);
  });

  test("opens a store that others can read, and keeps its directory's mode", async () => {
    await (await write(directory)).close();
    chmodSync(directory, 0o755);
    for (const file of filesIn(directory)) chmodSync(file, 0o644);
    await (await write(directory)).close();
    expect(modeOf(directory)).toBe('755');
  });
});

describe.runIf(process.geteuid?.() === 0)("when root opens another user's store", () => {
  async function writeAsService(write: (directory: string) => Promise<Closable>): Promise<void> {
    await (await write(directory)).close();
    for (const file of filesIn(directory)) chownSync(file, 1_234, 1_235);
  }

  test.each([
    ['FileStore', () => recoverCluster(new FileStore(join(directory, 'raft')), 'a')],
    ['LmdbStore', () => recoverCluster(new LmdbStore(join(directory, 'raft')), 'a')],
    ['FileGroupStore', () => recoverGroups(new FileGroupStore(directory), 'a')],
  ] as const)('a recovered %s still belongs to that user', async (kind, recover) => {
    await writeAsService(WRITERS[kind]);
    await recover();
    expect(new Set(filesIn(directory).map(userOf))).toEqual(new Set(['1234:1235']));
  });

  test.each(['FileStore', 'LmdbStore', 'FileGroupStore'] as const)(
    'a crash would leave every file of a %s with that user, including the lock',
    async (kind) => {
      await writeAsService(WRITERS[kind]);
      const store = await WRITERS[kind](directory);
      const users = new Set(filesIn(directory).map(userOf));
      await store.close();
      expect(users).toEqual(new Set(['1234:1235']));
    },
  );

  test('the target of a link at a temporary name is neither written nor handed over', async () => {
    await writeAsService(WRITERS.FileGroupStore);
    const target = join(directory, 'target');
    writeFileSync(target, 'private');
    const before = userOf(target);
    symlinkSync(target, join(directory, 'groups.tmp'));
    await recoverGroups(new FileGroupStore(directory), 'a');
    expect([readFileSync(target, 'utf8'), userOf(target)]).toEqual(['private', before]);
  });
});
