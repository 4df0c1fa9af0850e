import { join } from 'node:path';
import { type EnvOptions, fromEnv } from 'raftbeat/env';
import { FileStore } from 'raftbeat/file';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { cleanups } from '../../support/cleanups.js';
import { makeDirectory } from '../../support/temp-directory.js';

const ALONE = { ip: 'a', members: ['a'], stopOnSignals: false };

beforeEach(() => void vi.stubEnv('NODE_ENV', 'production'));
afterEach(() => {
  vi.unstubAllEnvs();
  vi.restoreAllMocks();
});

/** Makes a new folder the working directory, as a deploy with Capistrano does. */
async function deploy(): Promise<string> {
  const [folder, remove] = await makeDirectory();
  cleanups.push(remove);
  vi.spyOn(process, 'cwd').mockReturnValue(folder);
  return folder;
}

/** Runs a node without a listener until it leads, and returns what it printed. */
async function printed(options: EnvOptions = {}): Promise<string[]> {
  const stderr = vi.spyOn(console, 'error').mockImplementation(() => {});
  stderr.mockClear();
  const raft = fromEnv({ ...ALONE, ...options });
  await raft.elect();
  await raft.stop();
  return stderr.mock.calls.flat();
}

test.each([false, true])(
  'each release folder with an empty store is reported, but a restart in it is not (registry: %s)',
  async (registry) => {
    for (const _release of [1, 2]) {
      const folder = await deploy();
      const lines = await printed({ registry });
      expect(lines).toEqual([
        expect.stringMatching(
          /SUSPICIOUS_VALUE: .*normal at the very first start.*loses the store.*an absolute path.*set RAFTBEAT_DATA_DIR/,
        ),
      ]);
      expect(lines[0]).toContain(`"${join(folder, '.raftbeat')}"`);
      expect(await printed({ registry })).toEqual([]);
    }
  },
);

test('another warning does not make a store that was found again look empty', async () => {
  await deploy();
  await printed();
  vi.stubEnv('RAFTBEAT_MISSPELLED', '1');
  expect(await printed()).toEqual([expect.stringContaining('UNKNOWN_OPTION')]);
});

test('an empty RAFTBEAT_DATA_DIR counts as unset', async () => {
  vi.stubEnv('RAFTBEAT_DATA_DIR', '');
  await deploy();
  expect(await printed()).toEqual([expect.stringContaining('RAFTBEAT_DATA_DIR is not set')]);
});

test.each([
  ['NODE_ENV', 'development'],
  ['NODE_ENV', undefined],
  ['RAFTBEAT_DATA_DIR', '.raftbeat'],
])('an empty store is not reported if %s is %s', async (name, value) => {
  vi.stubEnv(name, value);
  await deploy();
  expect(await printed()).toEqual([]);
});

test("the caller's own store is not reported", async () => {
  await deploy();
  expect(await printed({ store: new FileStore('store') })).toEqual([]);
});

test('a listener gets the warning once, after EMPTY_STORE, even if the store is still empty at the next start', async () => {
  await deploy();
  const transport = {
    start: async () => {},
    stop: async () => {},
    request: () => new Promise<never>(() => {}),
  };
  const raft = fromEnv({ ...ALONE, members: ['a', 'b', 'c'], transport });
  const codes: string[] = [];
  raft.on('warning', ({ code }) => codes.push(code));
  for (const _start of [1, 2]) {
    await raft.start();
    await raft.stop();
  }
  expect(codes).toEqual(['EMPTY_STORE', 'SUSPICIOUS_VALUE', 'EMPTY_STORE']);
});
