/**
 * Writes to a store until its small volume is full, then frees space and reopens it. Prints one JSON line per
 * run.
 */
import { rm, statfs, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { RaftError } from '../../../src/index.ts';
import { FileGroupStore, FileStore } from '../../../src/stores/file/file.ts';
import { LmdbStore } from '../../../src/stores/lmdb.ts';
import { NacosDatumFiles } from '../../../src/stores/nacos-files.ts';

interface Subject {
  /** Opens the store, and resolves with the number of test writes that it contains. */
  open(): Promise<number>;
  write(key: string): Promise<unknown>;
  close(): Promise<void>;
}

const [volume = '', kind = '', ...freeKilobytes] = process.argv.slice(2);
const path = join(volume, 'data', 'raft');
const STATE = { term: 1, voteFor: null, promisedMs: 0 };
const VALUE = 'x'.repeat(20_000);

function registry(store: FileStore | LmdbStore): Subject {
  let seq = 0;
  return {
    open: async () => (await store.open('a'))?.data?.tail.length ?? 0,
    write: (key) => {
      const batch = { revision: { term: 1, seq: ++seq }, ops: [{ key, value: VALUE, timestamp: 1 }] };
      return store.save(STATE, { append: [batch] });
    },
    close: () => store.close(),
  };
}

function groups(store: FileGroupStore): Subject {
  return {
    open: async () => (await store.open('a')).size,
    write: (key) => store.save(new Map([[key, { ...STATE, voteFor: VALUE }]])),
    close: () => store.close(),
  };
}

function nacos(store: NacosDatumFiles): Subject {
  return {
    open: async () => (await store.open()).length,
    write: (key) => store.write({ key, value: { name: VALUE }, timestamp: 1 }),
    close: () => store.close(),
  };
}

function newSubject(): Subject {
  if (kind === 'FileGroupStore') return groups(new FileGroupStore(path));
  if (kind === 'NacosDatumFiles') return nacos(new NacosDatumFiles(path));
  return registry(kind === 'LmdbStore' ? new LmdbStore(path) : new FileStore(path));
}

for (const free of freeKilobytes) {
  const { bavail, bsize } = await statfs(volume);
  await writeFile(join(volume, 'ballast'), Buffer.alloc(bavail * bsize - Number(free) * 1024));
  const subject = newSubject();
  let acknowledged = 0;
  const fill = async (): Promise<never> => {
    for (await subject.open(); ; acknowledged++) await subject.write(`key${acknowledged}`);
  };
  const { code, message } = await fill().catch((error: RaftError) => error);
  await subject.close();
  await rm(join(volume, 'ballast'));
  console.log(JSON.stringify({ code, message, acknowledged, stored: await subject.open() }));
  await subject.close();
  await rm(join(volume, 'data'), { recursive: true });
}
