import { chownSync, mkdtempSync, readdirSync, rmSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { RaftNode, type RaftNodeOptions } from 'raftbeat';
import { FileGroupStore, FileStore } from 'raftbeat/file';
import { expect, test } from 'vitest';
import { reportSkip } from '../../support/skips.ts';
import { cleanups, raftbeat } from './kit.ts';

/**
 * Runs a single-node cluster for one term, and returns the path of its store. With a registry, the store
 * has two keys.
 */
async function usedStore(options: Partial<RaftNodeOptions> = {}): Promise<string> {
  const directory = mkdtempSync(join(tmpdir(), 'raftbeat-test-'));
  cleanups.push(() => rmSync(directory, { recursive: true }));
  const path = join(directory, 'raft');
  await using node = new RaftNode({ ip: 'a', store: new FileStore(path), ...options });
  await node.start();
  await node.waitForLeader();
  if (options.registry) for (const key of ['k', 'l']) await node.publish(key, 1);
  return path;
}

test('`raftbeat recover` prints the term and the number of surviving keys', async () => {
  const path = await usedStore({ registry: true });
  const before = Date.now();
  const result = await raftbeat(['recover', 'a', path]);
  expect([result.code, result.stderr]).toEqual([0, '']);
  const [, term] = /^recovered a at term (\d+) .*only member.* 2 keys\n$/.exec(result.stdout) ?? [];
  expect(Number(term)).toBeGreaterThanOrEqual(before);
  const { stdout } = await raftbeat(['recover', 'a', path, '--json']);
  expect(JSON.parse(stdout)).toEqual({
    ip: 'a',
    term: expect.toSatisfy((later) => later > Number(term)),
    keys: 2,
  });
});

test('on a store without registry data, `raftbeat recover` changes only the term', async () => {
  const path = await usedStore();
  const { stdout } = await raftbeat(['recover', 'a', path]);
  expect(stdout).toMatch(/^recovered a at term \d+\n$/);
  expect(readdirSync(join(path, '..'))).toEqual(['raft']);
});

test('`raftbeat recover` accepts a FileGroupStore directory', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'raftbeat-test-'));
  cleanups.push(() => rmSync(directory, { recursive: true }));
  const nothing = await raftbeat(['recover', 'a', directory]);
  expect([nothing.code, nothing.stderr]).toEqual([2, expect.stringContaining('ENOENT')]);
  const store = new FileGroupStore(directory);
  await store.open('a');
  await store.save(new Map(['x', 'y'].map((name) => [name, { term: 1, voteFor: 'b', promisedMs: 0 }])));
  await store.close();
  expect((await raftbeat(['recover', 'a', directory])).stdout).toBe('recovered a with 2 groups\n');
  const { stdout } = await raftbeat(['recover', 'a', directory, '--json']);
  expect(JSON.parse(stdout)).toEqual({ ip: 'a', groups: 2 });
  expect((await store.open('a')).get('y')).toMatchObject({ voteFor: 'a', promisedMs: 0 });
  await store.close();
});

test("`raftbeat recover` rejects another node's store, and a store in use", async () => {
  const path = await usedStore();
  const other = await raftbeat(['recover', 'b', path]);
  expect([other.code, other.stderr]).toEqual([1, expect.stringContaining('belongs to "a", not to "b"')]);
  const store = new FileStore(path);
  const stored = await store.open('a');
  cleanups.push(() => store.close());
  const inUse = await raftbeat(['recover', 'a', path]);
  expect([inUse.code, inUse.stderr]).toEqual([1, expect.stringContaining(`${process.pid}`)]);
  expect(stored?.term).toBe(1);
});

if (process.geteuid?.() !== 0) reportSkip('the file ownership test of `raftbeat recover`, which needs root');

test.runIf(process.geteuid?.() === 0)(
  '`raftbeat recover` preserves file ownership when run as root',
  async () => {
    const path = await usedStore({ registry: true });
    const files = (): readonly string[] =>
      readdirSync(join(path, '..')).map((name) => join(path, '..', name));
    for (const file of files()) chownSync(file, 1_234, 1_235);
    const [foreign, link] = [join(path, '..', 'foreign'), `${path}.link`];
    writeFileSync(foreign, '');
    symlinkSync(foreign, link);
    expect(await raftbeat(['recover', 'a', path])).toMatchObject({ code: 0 });
    expect(statSync(foreign).uid).toBe(0);
    for (const file of [foreign, link]) rmSync(file);
    for (const file of files()) expect(statSync(file)).toMatchObject({ uid: 1_234, gid: 1_235 });
  },
);

test('`raftbeat recover` rejects a file that is not a store', async () => {
  const path = await usedStore();
  writeFileSync(path, 'a letter');
  const { code, stderr } = await raftbeat(['recover', 'a', path]);
  expect([code, stderr]).toEqual([1, `raftbeat: ${path} is not a raftbeat store\n`]);
});
