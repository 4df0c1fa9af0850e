import { join } from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { FileLock } from '../../../src/stores/lock.ts';
import { cleanups } from '../../support/cleanups.ts';
import { makeDirectory } from '../../support/temp-directory.ts';

vi.mock('node:fs/promises', async (original) => {
  const real = await original<typeof import('node:fs/promises')>();
  return { ...real, readFile: vi.fn(real.readFile), stat: vi.fn(real.stat) };
});
const fs = vi.mocked(await import('node:fs/promises'));

let directory: string;
let path: string;

beforeEach(async () => {
  const [created, remove] = await makeDirectory();
  cleanups.push(remove);
  directory = created;
  path = join(directory, 'lock');
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval', 'performance'] });
});
afterEach(() => void vi.useRealTimers());

test('the stores import no synchronous function from node:fs', async () => {
  const folder = new URL('../../../src/stores/', import.meta.url);
  const files = (await fs.readdir(folder, { recursive: true })).filter((name) => name.endsWith('.ts'));
  const sources = await Promise.all(files.map((name) => fs.readFile(new URL(name, folder), 'utf8')));
  const imports = sources.flatMap((source) => String(source).match(/^import [^;]+ from 'node:fs'/gm) ?? []);
  expect(new Set(imports)).toEqual(
    new Set(["import { constants } from 'node:fs'", "import { fdatasync, fsync } from 'node:fs'"]),
  );
});

test('when the disk stalls, FileLock starts no new refresh while the previous refresh is pending', async () => {
  const onLost = vi.fn();
  const lock = await FileLock.acquire(path, onLost);
  let resume = (_text: string): void => {};
  const stalled = new Promise<string>((resolve) => {
    resume = resolve;
  });
  fs.readFile.mockClear().mockReturnValueOnce(stalled);
  await vi.advanceTimersByTimeAsync(10_000);
  expect(fs.readFile).toHaveBeenCalledTimes(1);
  await lock.release();
  resume('');
  await new Promise(setImmediate);
  expect(onLost).not.toHaveBeenCalled();
});

test.each([
  ['immediately', false],
  ['after a pause, even if stat() returns a cached result', true],
])('FileLock detects a takeover by another owner %s', async (_, isCached) => {
  const lock = await FileLock.acquire(path, () => {});
  expect(await lock.isHeld()).toBe(true);
  const before = await fs.stat(path, { bigint: true });
  await fs.writeFile(`${path}.new`, String(await fs.readFile(path)).replace(/"token":"./, '"token":"x'));
  await fs.rename(`${path}.new`, path);
  if (isCached) {
    fs.stat.mockResolvedValueOnce(before);
    vi.spyOn(performance, 'now').mockReturnValue(5_000);
  }
  expect(await lock.isHeld()).toBe(false);
  await lock.release();
});

test.each([[[]], [['takeover']], [['takeover', 'takeover.1']]])(
  'exactly one of eight concurrent callers takes over a stale FileLock (leftover takeover directories: %j)',
  async (guards) => {
    await fs.writeFile(path, '');
    for (const guard of guards) {
      await fs.mkdir(`${path}.${guard}`);
      await fs.utimes(`${path}.${guard}`, 0, 0);
    }
    const acquire = () => FileLock.acquire(path, () => {}).catch(({ code }) => code);
    const outcomes = await Promise.all(Array.from({ length: 8 }, acquire));
    const winners = outcomes.filter((outcome) => outcome !== 'STORE_IN_USE');
    expect(winners).toEqual([expect.any(FileLock)]);
    expect(await winners[0].isHeld()).toBe(true);
    await winners[0].release();
    expect(await fs.readdir(directory)).toEqual([]);
  },
);

test('a FileLock cannot be acquired again until release() has finished', async () => {
  const lock = await FileLock.acquire(path, () => {});
  const text = await fs.readFile(path, 'utf8');
  let outcome: unknown;
  fs.readFile.mockImplementationOnce(async () => {
    outcome = await FileLock.acquire(path, () => {}).catch(({ code }) => code);
    return text;
  });
  await lock.release();
  expect(outcome).toBe('STORE_IN_USE');
});

test('a FileLock can be acquired again after release() has failed', async () => {
  const lock = await FileLock.acquire(path, () => {});
  fs.readFile.mockRejectedValueOnce({ code: 'EIO' });
  await expect(lock.release()).rejects.toEqual({ code: 'EIO' });
  const next = await FileLock.acquire(path, () => {});
  expect(await next.isHeld()).toBe(true);
  await next.release();
});
