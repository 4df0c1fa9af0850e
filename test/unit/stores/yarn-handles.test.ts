import { fdatasync, fsync } from 'node:fs';
import { open } from 'node:fs/promises';
import { join } from 'node:path';
import { FileGroupStore, FileStore } from 'raftbeat/file';
import { beforeEach, expect, test, vi } from 'vitest';
import { syncFile } from '../../../src/stores/file/sync.ts';
import { cleanups } from '../../support/cleanups.ts';
import { makeDirectory } from '../../support/temp-directory.ts';

vi.mock('node:fs', async (original) => {
  const real = await original<typeof import('node:fs')>();
  return { ...real, fsync: vi.fn(real.fsync), fdatasync: vi.fn(real.fdatasync) };
});

const STATE = { term: 1, voteFor: null, promisedMs: 0 };

function notImplemented(): never {
  throw new Error('Method not implemented.');
}

beforeEach(() => void vi.clearAllMocks());

test.each([...new Set([process.platform, 'win32'] as const)])(
  "under Yarn Plug'n'Play on %s, the stores make every sync with the descriptor",
  async (platform) => {
    const [directory, remove] = await makeDirectory();
    cleanups.push(remove);
    const handle = await open(join(directory, 'other'), 'w');
    await handle.close();
    const wanted = { sync: [] as number[], datasync: [] as number[] };
    for (const method of ['sync', 'datasync'] as const)
      vi.spyOn(Object.getPrototypeOf(handle), method).mockImplementation(function (this: unknown) {
        wanted[method].push((this as typeof handle).fd);
        notImplemented();
      });
    vi.spyOn(process, 'platform', 'get').mockReturnValue(platform);

    const store = new FileStore(join(directory, 'state'));
    await store.open('a');
    await store.save(STATE, { append: [{ revision: { term: 1, seq: 1 }, ops: [] }] });
    await store.close();
    const groups = new FileGroupStore(directory);
    await groups.open('a');
    await groups.save(new Map([['group', STATE]]));
    await groups.close();

    expect(wanted.sync).not.toEqual([]);
    expect(vi.mocked(fsync).mock.calls.map(([fd]) => fd)).toEqual(wanted.sync);
    expect(vi.mocked(fdatasync).mock.calls.map(([fd]) => fd)).toEqual(wanted.datasync);
  },
);

test('a failed sync with the descriptor is reported', async () => {
  vi.mocked(fsync).mockImplementationOnce((_, done) => done(new Error('EIO')));
  await expect(syncFile({ sync: notImplemented } as never)).rejects.toThrow('EIO');
});

test('a failed sync with the handle is not repeated', async () => {
  await expect(syncFile({ sync: () => Promise.reject(new Error('EIO')) } as never)).rejects.toThrow('EIO');
  expect(fsync).not.toHaveBeenCalled();
});
