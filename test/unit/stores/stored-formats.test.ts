// Each store must return what the release that wrote its files read back from them.
import { join } from 'node:path';
import type { MemoryStore, RaftNode, RaftStore } from 'raftbeat';
import { FileGroupStore, FileStore } from 'raftbeat/file';
import { LmdbStore } from 'raftbeat/lmdb';
import { NacosDatumFiles } from 'raftbeat/nacos';
import { expect, test } from 'vitest';
import { cleanups } from '../../support/cleanups.ts';
import { A } from '../../support/constants.ts';
import { elected } from '../../support/schedules/service.ts';
import { copyFixture, fixturesOf, readFixture } from '../../support/stored-fixtures.ts';
import { makeDirectory } from '../../support/temp-directory.ts';

const NEXT = { term: 99, voteFor: null, promisedMs: 1 };

/** Copies a fixture, and returns its directory and the content of each node's store. */
async function load<Stored>(fixture: string) {
  const [directory, remove] = await makeDirectory();
  cleanups.push(remove);
  copyFixture(fixture, directory);
  return { directory, ...readFixture<{ readonly stored: Readonly<Record<string, Stored>> }>(fixture) };
}

/** Converts each `Map` to its entries, as the fixtures list them. */
function plain(stored: unknown): unknown {
  return JSON.parse(JSON.stringify(stored, (_, value) => (value instanceof Map ? [...value] : value)));
}

async function expectToOpen(fixture: string, Store: new (path: string) => RaftStore): Promise<void> {
  const { directory, stored } = await load<{ readonly data?: unknown }>(fixture);
  for (const [ip, expected] of Object.entries(stored)) {
    const store = new Store(join(directory, ip.replace(/:.*/, '')));
    cleanups.push(() => store.close());
    expect(plain(await store.open(ip))).toEqual(expected);
    await store.save(NEXT);
    await store.close();
    expect(plain(await store.open(ip))).toEqual({ ...NEXT, data: expected.data });
  }
}

test.each(['state', 'registry', 'readmitting', 'readmitted'].flatMap(fixturesOf))(
  'FileStore opens %s, and keeps its data after a save',
  (fixture) => expectToOpen(fixture, FileStore),
);

test.each(fixturesOf('lmdb'))('LmdbStore opens %s, and keeps its data after a save', (fixture) =>
  expectToOpen(fixture, LmdbStore),
);

test.each(fixturesOf('results'))('a node records the kept result of %s', async (fixture) => {
  const { directory, stored } = await load<unknown>(fixture);
  const store = new FileStore(join(directory, 'a'));
  cleanups.push(() => store.close());
  await store.open(A);
  const results = await store.internalResults.load();
  expect(results).toEqual(stored[A]);
  const service = await elected('nodes');
  const { state } = readFixture<{ readonly state: unknown }>(fixture);
  await service.finish((service.leader.raft as RaftNode).publish('raftbeat/schedules/report', state));
  const [{ ip }] = service.followers;
  await service.stop(service.followers[0]);
  await (service.stores.get(ip) as MemoryStore).internalResults.replace(results);
  service.launch(ip);
  await service.add({ cron: '@yearly' }).runTo(10);
  expect(service.leader.status.lastRun).toMatchObject({ result: 'succeeded', attempt: 1 });
});

test.each(fixturesOf('groups'))(
  'FileGroupStore opens %s, and keeps its groups after a save',
  async (fixture) => {
    const { directory, stored } = await load<readonly unknown[]>(fixture);
    const store = new FileGroupStore(directory);
    cleanups.push(() => store.close());
    expect([...(await store.open(A))]).toEqual(stored[A]);
    await store.save(new Map([['next', NEXT]]));
    await store.close();
    expect([...(await store.open(A))]).toEqual([...stored[A]!, ['next', NEXT]]);
  },
);

test.each(fixturesOf('nacos'))('NacosDatumFiles opens %s, and replaces its datum', async (fixture) => {
  const { directory, stored } = await load<readonly [{ readonly key: string }]>(fixture);
  const store = new NacosDatumFiles(directory);
  expect(await store.open()).toEqual(stored[A]);
  const next = { key: stored[A]![0].key, value: {}, timestamp: 8 };
  await store.write(next);
  expect(await store.open()).toEqual([next]);
});
