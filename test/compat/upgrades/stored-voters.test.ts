// A rollback must open a store that holds the voters.
import { join } from 'node:path';
import type * as file from 'raftbeat/file';
import type * as lmdb from 'raftbeat/lmdb';
import { afterAll, expect, test } from 'vitest';
import { cleanups } from '../../support/cleanups.ts';
import { A } from '../../support/constants.ts';
import { Previous } from '../../support/previous-release.ts';
import { copyFixture, readFixture } from '../../support/stored-fixtures.ts';
import { makeDirectory } from '../../support/temp-directory.ts';

const previous = new Previous();
afterAll(() => previous[Symbol.dispose]());

const { FileGroupStore, FileStore } = await previous.import<typeof file>('./file');
const { LmdbStore } = await previous.import<typeof lmdb>('./lmdb');

test.each([
  ['state', (directory: string) => new FileStore(join(directory, 'a'))],
  ['lmdb', (directory: string) => new LmdbStore(join(directory, 'a'))],
  ['groups', (directory: string) => new FileGroupStore(directory)],
] as const)('the previous release reads the state beside the voters (%s)', async (kind, create) => {
  const [directory, remove] = await makeDirectory();
  cleanups.push(remove);
  const fixture = `${kind}/1.0.0-rc.14`;
  copyFixture(fixture, directory);
  const store = create(directory);
  cleanups.push(() => store.close());
  const opened = await store.open(A);
  const { stored } = readFixture<{ readonly stored: Readonly<Record<string, unknown>> }>(fixture);
  expect(opened instanceof Map ? [...opened] : opened).toEqual(stored[A]);
});
