import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { cleanups } from '../../support/cleanups.ts';
import { compiled } from '../../support/compiled.ts';
import { canUnshare } from '../../support/namespaces.ts';
import { makeDirectory } from '../../support/temp-directory.ts';

const canMount = canUnshare('tests of full disks', '--mount');

/**
 * The free space in each run. The small amounts make `open` fail at different steps, and the larger ones make
 * a later write fail.
 */
const FREE_KILOBYTES = [0, 4, 8, 12, 16, 20, 24, 32, 48, 300, 304, 308, 312, 316, 320, 1_500].map(String);

test.runIf(canMount).each(['FileStore', 'FileGroupStore', 'LmdbStore', 'NacosDatumFiles'])(
  '%s reports a full disk as STORE_FAILED, without crashing or losing an acknowledged write',
  async (kind) => {
    const [volume, remove] = await makeDirectory();
    cleanups.push(remove);
    const mounted = ['--mount', 'sh', '-c', 'mount -t tmpfs -o size=4m tmpfs "$0" && exec "$@"', volume];
    const program = [process.execPath, await compiled(new URL('fill-disk.ts', import.meta.url))];
    const { stdout } = await promisify(execFile)('unshare', [
      ...mounted,
      ...program,
      volume,
      kind,
      ...FREE_KILOBYTES,
    ]);
    const runs = stdout
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line));
    expect(runs).toHaveLength(FREE_KILOBYTES.length);
    for (const { code, message, acknowledged, stored } of runs) {
      expect(code).toBe('STORE_FAILED');
      expect(message).toMatch(/no space left|disk may be full/i);
      expect(stored).toBeGreaterThanOrEqual(acknowledged);
    }
    expect(runs.at(-1).acknowledged).toBeGreaterThan(0);
  },
);
