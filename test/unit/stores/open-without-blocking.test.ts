import { join } from 'node:path';
import { MemoryNetwork, RaftNode, type RaftStore, type StoredDatum } from 'raftbeat';
import { FileStore } from 'raftbeat/file';
import { LmdbStore } from 'raftbeat/lmdb';
import { expect, test, vi } from 'vitest';
import { sweepOr } from '../../support/sweeps.ts';
import { makeDirectory } from '../../support/temp-directory.ts';

const DATUMS = sweepOr(60_000, 10_000);

/**
 * Calls `action`, and returns the largest number of entries that were added to maps within one event loop
 * iteration.
 */
async function mostInOneTurn(action: () => Promise<unknown>): Promise<number> {
  // The `Map` constructor also calls `set`, so copying a map is counted too.
  const set = vi.spyOn(Map.prototype, 'set');
  let most = 0;
  const look = (): NodeJS.Immediate => {
    most = Math.max(most, set.mock.calls.length);
    set.mockClear();
    return setImmediate(() => {
      next = look();
    });
  };
  let next = look();
  try {
    await action();
    return Math.max(most, set.mock.calls.length);
  } finally {
    clearImmediate(next);
    set.mockRestore();
  }
}

test.each<readonly [string, (directory: string) => RaftStore]>([
  ['FileStore', (directory) => new FileStore(join(directory, 'store'))],
  ['LmdbStore', (directory) => new LmdbStore(join(directory, 'store'))],
])('opening a large %s yields to the event loop', async (_, newStore) => {
  const [directory, remove] = await makeDirectory();
  const datums = new Map<string, StoredDatum>();
  for (let seq = 1; seq <= DATUMS; seq++)
    datums.set(`k${seq}`, { key: `k${seq}`, value: '1', timestamp: 1, revision: { term: 1, seq } });
  const store = newStore(directory);
  await store.open('a');
  const base = { revision: { term: 1, seq: DATUMS }, stampFloor: 1, datums };
  await store.save({ term: 1, voteFor: 'a', promisedMs: 0 }, { base });
  await store.close();
  const transport = new MemoryNetwork().transport();
  const node = new RaftNode({ ip: 'a', members: ['a', 'b', 'c'], transport, store, registry: true });
  expect(await mostInOneTurn(() => node.start())).toBeLessThan(DATUMS / 2);
  expect(node.getDatum(`k${DATUMS}`)?.value).toBe(1);
  await node.stop();
  await remove();
});
