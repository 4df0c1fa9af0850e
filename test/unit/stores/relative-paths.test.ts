// A store at a relative path is lost or replaced by a deploy, so only development allows one.
import { join } from 'node:path';
import { FileGroupStore, FileStore } from 'raftbeat/file';
import { LmdbStore } from 'raftbeat/lmdb';
import { NacosDatumFiles } from 'raftbeat/nacos';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { cleanups } from '../../support/cleanups.ts';
import { A } from '../../support/constants.ts';
import { thrownBy } from '../../support/core/helpers.ts';
import { makeDirectory } from '../../support/temp-directory.ts';

let release: string;

beforeEach(async () => {
  const [folder, remove] = await makeDirectory();
  cleanups.push(remove);
  release = folder;
  vi.spyOn(process, 'cwd').mockReturnValue(folder);
  vi.stubEnv('NODE_ENV', undefined);
});

afterEach(() => {
  vi.unstubAllEnvs();
  vi.restoreAllMocks();
});

describe.each(
  [FileStore, LmdbStore, FileGroupStore, NacosDatumFiles].map((Store) => [Store.name, Store] as const),
)('%s', (name, Store) => {
  test('rejects a relative path, without suggesting one in the release folder', () => {
    const { code, message } = thrownBy(() => new Store('./data'));
    expect(code).toBe('BAD_OPTION');
    expect(message).toContain(
      ` of ${name} must be an absolute path outside the release folder, such as /var/lib/`,
    );
    expect(message).not.toContain(release);
  });

  test('rejects it even if the store exists, and says where that is', async () => {
    const store = new Store(join(release, 'data'));
    await store.open(A);
    await store.close();
    expect(() => new Store('data')).toThrow(
      /a store at "data" in its working directory.*never overwrite a store/,
    );
  });

  test('accepts an absolute path, and in development a relative one', () => {
    const { path } = new Store(join(release, 'data'));
    vi.stubEnv('NODE_ENV', 'development');
    expect(new Store('data').path).toBe(path);
  });
});

test.each([FileStore, LmdbStore].map((Store) => [Store.name, Store] as const))(
  "%s keeps the file's name in its example, because another name would open an empty store after the move",
  (_, Store) => {
    expect(() => new Store('./data/node-1')).toThrow('such as /var/lib/my-service/node-1,');
  },
);
