import { existsSync, readdirSync, utimesSync, writeFileSync } from 'node:fs';
import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { FileStore } from 'raftbeat/file';
import { beforeEach, expect, test, vi } from 'vitest';
import { cleanups } from '../../support/cleanups.ts';
import { makeDirectory } from '../../support/temp-directory.ts';

vi.mock('node:fs/promises', async (original) => {
  const real = await original<typeof import('node:fs/promises')>();
  return { ...real, readdir: vi.fn(real.readdir) };
});

let directory: string;

beforeEach(async () => {
  const [created, remove] = await makeDirectory();
  cleanups.push(remove);
  directory = created;
  vi.mocked(readdir).mockReset();
});

/** Saves a snapshot at `seq` in a new generation. Returns the `seq` of the snapshot that it replaced. */
async function replaceSnapshot(name: string, seq: number): Promise<number | undefined> {
  const store = new FileStore(join(directory, name));
  const stored = await store.open('a');
  const base = { revision: { term: 1, seq }, stampFloor: 0, datums: new Map() };
  await store.save({ term: 1, voteFor: null, promisedMs: 0 }, { base });
  await store.close();
  return stored?.data?.base.revision.seq;
}

test.each([
  ['letter case', 'raft', 'Raft'],
  ['Unicode form', 'caf\u00e9', 'cafe\u0301'],
])('FileStore loads and compacts files that are listed in another %s', async (_, name, listed) => {
  await replaceSnapshot(name, 1);
  vi.mocked(readdir).mockImplementation(
    async () => readdirSync(directory).map((file) => file.replace(name, listed)) as never,
  );
  expect(await replaceSnapshot(name, 2)).toBe(1);
  expect(readdirSync(directory).sort()).toEqual([name, `${name}.base.3`, `${name}.tail.3`]);
});

test('names that differ in letter case are one store only if the file system ignores case', async () => {
  await replaceSnapshot('Raft', 1);
  const ignoresCase = existsSync(join(directory, 'raft'));
  const replaced = [
    await replaceSnapshot('raft', 2),
    await replaceSnapshot('raft', 3),
    await replaceSnapshot('Raft', 4),
  ];
  expect(replaced).toEqual(ignoresCase ? [1, 2, 3] : [undefined, 2, 1]);
});

test.each([
  ['is kept if it was written last', 'Raft', 1, expect.stringMatching(/Raft\.tail\.1.*raft\.tail\.2/)],
  ['is deleted if it is left from a compaction', 'Raft', -1, 1],
  ['is deleted if its name has the same spelling', 'raft', 1, 1],
])('an older log %s', async (_, listed, days, result) => {
  await replaceSnapshot('raft', 1);
  const log = join(directory, 'raft.tail.1');
  writeFileSync(log, '');
  utimesSync(log, 0, Date.now() / 1_000 + days * 86_400);
  vi.mocked(readdir).mockImplementation(
    async () =>
      readdirSync(directory).map((file) => file.replace('raft.tail.1', `${listed}.tail.1`)) as never,
  );
  expect(await replaceSnapshot('raft', 2).catch(({ message }) => message)).toEqual(result);
  expect(existsSync(log)).toBe(result !== 1);
});

test.each([
  ['raft', 'worker.tail.1'],
  ['raft', 'worker.tail.2'],
  ['raft', 'RAFT.tail.1'],
  ['Raft', 'worker.tail.1'],
])(
  "a store that is listed as %s does not take its neighbor's %s for a second spelling",
  async (listed, neighbor) => {
    await replaceSnapshot('raft', 1);
    const log = join(directory, 'raft.tail.1');
    writeFileSync(log, '');
    utimesSync(log, 0, Date.now() / 1_000 + 86_400);
    vi.mocked(readdir).mockImplementation(
      async () => [...readdirSync(directory).map((file) => file.replace('raft', listed)), neighbor] as never,
    );
    expect(await replaceSnapshot('raft', 2)).toBe(1);
  },
);
