import { existsSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { Server, Socket } from 'node:net';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { FileLock } from '../../../src/stores/lock.ts';
import { newOwner } from '../../../src/stores/lock-owner.ts';
import { isOwnerListening, socketPath } from '../../../src/stores/lock-socket.ts';
import { cleanups } from '../../support/cleanups.ts';
import { makeDirectory } from '../../support/temp-directory.ts';

vi.mock('node:fs/promises', async (original) => {
  const real = await original<typeof import('node:fs/promises')>();
  const readFile: typeof real.readFile = ((path: string, encoding: 'utf8') =>
    path.startsWith('/proc/') ? Promise.reject({ code: 'ENOENT' }) : real.readFile(path, encoding)) as never;
  return { ...real, readFile };
});
// Each wait between attempts takes a second of virtual time.
vi.mock('node:timers/promises', () => ({ setTimeout: async () => void vi.advanceTimersByTime(1_000) }));

let path: string;

beforeEach(async () => {
  const [directory, remove] = await makeDirectory();
  cleanups.push(remove);
  path = join(directory, 'lock');
  vi.useFakeTimers({ toFake: ['performance'] });
  // No owner touches its lock file, as if it were paused.
  vi.spyOn(globalThis, 'setInterval').mockReturnValue({ unref() {} } as never);
});
afterEach(() => void vi.useRealTimers());

async function acquire(): Promise<FileLock> {
  const lock = await FileLock.acquire(path, () => {});
  cleanups.push(() => lock.release());
  return lock;
}

test('a paused owner keeps its lock', async () => {
  const lock = await acquire();
  await expect(acquire()).rejects.toMatchObject({ code: 'STORE_IN_USE' });
  expect(await lock.isHeld()).toBe(true);
});

test("a refused start leaves the paused owner's socket in place, so the next start is refused too", async () => {
  const lock = await acquire();
  for (const _ of [1, 2]) await expect(acquire()).rejects.toMatchObject({ code: 'STORE_IN_USE' });
  expect(await lock.isHeld()).toBe(true);
});

test("a lock expires after 5 s if another process has reused its dead owner's pid", async () => {
  writeFileSync(path, JSON.stringify(await newOwner()));
  await acquire();
  expect(performance.now()).toBe(5_000);
});

test.skipIf(process.platform === 'win32')("a takeover removes the dead owner's socket file", async () => {
  const dead = await newOwner();
  writeFileSync(path, JSON.stringify(dead));
  writeFileSync(socketPath(dead.token), '');
  await acquire();
  expect(existsSync(socketPath(dead.token))).toBe(false);
});

test('the socket is closed when the lock is released or cannot be acquired', async () => {
  const listen = vi.spyOn(Server.prototype, 'listen');
  const listening = () => listen.mock.contexts.map((server) => (server as Server).listening);
  const lock = await acquire();
  const { token } = JSON.parse(readFileSync(path, 'utf8'));
  await expect(acquire()).rejects.toThrow();
  expect(listening()).toEqual([true, false]);
  await lock.release();
  expect(listening()).toEqual([false, false]);
  expect(await isOwnerListening(token)).toBe(false);
});

test('the socket does not keep the process alive', async () => {
  const pipes = () => process.getActiveResourcesInfo().filter((type) => type === 'PipeWrap').length;
  const before = pipes();
  await acquire();
  expect(pipes()).toBeLessThanOrEqual(before);
});

test.each(['throws', 'emits'])('the lock still works if listen() %s an error', async (how) => {
  vi.spyOn(Server.prototype, 'listen').mockImplementation(function (this: Server) {
    if (how === 'throws') throw new Error('access denied');
    process.nextTick(() => this.emit('error', new Error('EROFS')));
    return this;
  });
  expect(await (await acquire()).isHeld()).toBe(true);
});

test.each(['EAGAIN', 'ETIMEDOUT'])(
  'an owner whose connection queue is full (%s) counts as running',
  async (code) => {
    vi.spyOn(Socket.prototype, 'connect').mockImplementation(function (this: Socket) {
      return this.destroy(Object.assign(new Error(code), { code }));
    });
    expect(await isOwnerListening('token')).toBe(true);
  },
);

test.skipIf(process.platform === 'win32')("another user may connect to the owner's socket", async () => {
  await acquire();
  const { token } = JSON.parse(readFileSync(path, 'utf8'));
  expect(statSync(socketPath(token)).mode & 0o002).not.toBe(0);
});

test('Deno uses no socket, because it would prompt for the permission', async () => {
  vi.stubGlobal('Deno', {});
  cleanups.push(() => vi.unstubAllGlobals());
  const listen = vi.spyOn(Server.prototype, 'listen');
  await acquire();
  expect(listen).not.toHaveBeenCalled();
});
