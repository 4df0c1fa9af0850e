import { join } from 'node:path';
import { RaftNode, type RaftStore, recoverCluster } from 'raftbeat';
import { FileGroupStore, FileStore } from 'raftbeat/file';
import { RaftHost, recoverGroups } from 'raftbeat/host';
import { LmdbStore } from 'raftbeat/lmdb';
import { afterEach, describe, expect, test } from 'vitest';
import { makeDirectory } from '../../support/temp-directory.ts';

const cleanups: (() => Promise<void>)[] = [];

afterEach(async () => {
  for (const cleanup of cleanups.splice(0)) await cleanup();
});

describe.each([
  ['file', (path: string): RaftStore => new FileStore(path)],
  ['LMDB', (path: string): RaftStore => new LmdbStore(path)],
])('recoverCluster with the %s store', (_, open) => {
  async function place(): Promise<RaftStore> {
    const [directory, remove] = await makeDirectory();
    cleanups.push(remove);
    return open(join(directory, 'state'));
  }

  test('keeps all data and raises the fencing token on each recovery', async () => {
    const store = await place();
    let last = 0;
    for (const round of [0, 1, 2]) {
      const now = Date.now();
      if (round > 0) await recoverCluster(store, 'a');
      await using node = new RaftNode({ ip: 'a', store, registry: true });
      await node.start();
      await node.waitForLeader();
      expect(node.fencingToken).toBeGreaterThan(round > 0 ? Math.max(now, last) : 0);
      last = node.fencingToken ?? 0;
      await node.publish(`${round}`, round);
      expect(node.keys().filter((key) => /^\d$/.test(key))).toEqual(['0', '1', '2'].slice(0, round + 1));
    }
  });

  test('rejects an empty store, and leaves it empty and unlocked', async () => {
    const store = await place();
    await expect(recoverCluster(store, 'a')).rejects.toMatchObject({ code: 'BAD_TARGET' });
    expect(await store.open('a')).toBeNull();
    await store.close();
  });
});

describe('recoverGroups', () => {
  async function place(): Promise<FileGroupStore> {
    const [directory, remove] = await makeDirectory();
    cleanups.push(remove);
    return new FileGroupStore(directory);
  }

  test('keeps all groups and raises their fencing tokens on each recovery', async () => {
    const store = await place();
    for (const round of [0, 1, 2]) {
      const now = Date.now();
      if (round > 0) await recoverGroups(store, 'a');
      await using host = new RaftHost({ ip: 'a', store });
      await host.start();
      for (const name of ['x', 'y']) {
        await host.group(name).waitForLeader();
        expect(host.group(name).fencingToken).toBeGreaterThan(round > 0 ? now : 0);
      }
    }
  });

  test('rejects an empty store', async () => {
    const store = await place();
    await expect(recoverGroups(store, 'a')).rejects.toMatchObject({ code: 'BAD_TARGET' });
    expect((await store.open('a')).size).toBe(0);
    await store.close();
  });
});
