import { type ChildProcess, spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, readFileSync } from 'node:fs';
import { mkdir, readdir, readFile, rm, rmdir, symlink, utimes, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setImmediate as tick } from 'node:timers/promises';
import { Worker } from 'node:worker_threads';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { RaftError, type RaftErrorCode } from '../../../src/core/errors.ts';
import type { StoredState } from '../../../src/core/outputs.ts';
import { FileStore } from '../../../src/stores/file/file.ts';
import { sweepOr } from '../../support/sweeps.ts';
import { makeDirectory } from '../../support/temp-directory.ts';
import { type StoreProcess, withStoreProcesses } from './store-process.ts';

const IP = 'a:1';
const STATE: StoredState = { term: 7, voteFor: 'b:1', promisedMs: 0.5 };
const linuxOnly = it.runIf(process.platform === 'linux');

let directory: string;
let path: string;
let removeDirectory: () => Promise<void>;

beforeEach(async () => {
  [directory, removeDirectory] = await makeDirectory();
  path = join(directory, 'state');
});
afterEach(async () => {
  vi.useRealTimers();
  await removeDirectory();
});

/** Returns every `step`th position below `length` in a sweep, and otherwise only the middle one. */
function positions(length: number, step = 1): readonly number[] {
  return sweepOr(
    Array.from({ length: Math.ceil(length / step) }, (_, at) => at * step),
    [length >> 1],
  );
}

async function saved(state: StoredState = STATE): Promise<void> {
  const store = new FileStore(path);
  await store.open(IP);
  await store.save(state);
  await store.close();
}

async function read(ip: string = IP): Promise<StoredState | null> {
  const store = new FileStore(path);
  const state = await store.open(ip);
  await store.close();
  return state;
}

async function failure(action: Promise<unknown>): Promise<RaftError> {
  const error = await action.then(
    (value) => new Error(`resolved with ${JSON.stringify(value)}`),
    (error: unknown) => error,
  );
  if (!(error instanceof RaftError)) throw error;
  return error;
}

async function codeOf(action: Promise<unknown>): Promise<RaftErrorCode> {
  return (await failure(action)).code;
}

/** Builds a state file with arbitrary content and a valid checksum. */
function sealed(content: string): string {
  return `{"checksum":"${createHash('sha256').update(content).digest('hex')}","content":${content}}\n`;
}

function content(changes: object): string {
  return sealed(JSON.stringify({ format: 1, ip: IP, ...STATE, ...changes }));
}

describe("FileStore's state file", () => {
  it('is JSON that contains the format version, the node id, the state and a checksum', async () => {
    await saved();
    const text = await readFile(path, 'utf8');
    expect(text).toBe(content({}));
    expect(JSON.parse(text).content).toEqual({ format: 1, ip: IP, term: 7, voteFor: 'b:1', promisedMs: 0.5 });
  });

  it('is not created until the first save, although open() creates the directory', async () => {
    path = join(directory, 'deep', 'er', 'state');
    const store = new FileStore(path);
    expect(await store.open(IP)).toBe(null);
    expect(existsSync(path)).toBe(false);
    await store.save(STATE);
    expect(existsSync(path)).toBe(true);
    await store.close();
    expect(await readdir(join(directory, 'deep', 'er'))).toEqual(['state']);
  });

  it('gets an absolute path when the constructor is given a relative one', () => {
    expect(new FileStore('state').path).toBe(join(process.cwd(), 'state'));
  });

  it('must be given as a non-empty path string', () => {
    for (const wrong of ['', undefined, 7]) {
      expect(() => new FileStore(wrong as string)).toThrow(expect.objectContaining({ code: 'BAD_OPTION' }));
    }
  });

  it('is still readable if it has fields that this version does not know', async () => {
    await writeFile(path, content({ members: ['a:1'], later: { deep: null } }));
    expect(await read()).toEqual(STATE);
  });

  it('is rejected with STORE_MISMATCH if another node opens it', async () => {
    await saved();
    const error = await failure(read('b:1'));
    expect(error).toMatchObject({ code: 'STORE_MISMATCH', ip: IP });
    for (const fact of [path, 'a:1', 'b:1']) expect(error.message).toContain(fact);
  });
});

describe('FileStore.open()', () => {
  it('reports STORE_CORRUPT when any bit of the state file is flipped', async () => {
    await saved();
    const intact = await readFile(path);
    // Flipping every seventh bit covers every byte and every bit position. Flipping all bits would take seven
    // times as long.
    for (const bit of positions(intact.length * 8, 7)) {
      const tampered = Buffer.from(intact);
      tampered[bit >> 3] = (tampered[bit >> 3] ?? 0) ^ (1 << (bit & 7));
      await writeFile(path, tampered);
      expect(await codeOf(read()), `bit ${bit & 7} of byte ${bit >> 3}`).toBe('STORE_CORRUPT');
    }
  });

  it('reports STORE_CORRUPT when any byte of the state file is zeroed or replaced with a digit', async () => {
    await saved();
    const intact = await readFile(path);
    for (const byte of [0, '0'.charCodeAt(0), '9'.charCodeAt(0)]) {
      for (const position of positions(intact.length)) {
        if (intact[position] === byte) continue;
        await writeFile(path, Buffer.from(intact).fill(byte, position, position + 1));
        expect(await codeOf(read()), `byte ${position} = ${byte}`).toBe('STORE_CORRUPT');
      }
    }
  });

  it('reports STORE_CORRUPT when the state file is truncated to any length', async () => {
    await saved();
    const intact = await readFile(path);
    for (const length of positions(intact.length)) {
      await writeFile(path, intact.subarray(0, length));
      expect(await codeOf(read()), `cut to ${length} bytes`).toBe('STORE_CORRUPT');
    }
  });

  it('reports STORE_CORRUPT when the state file ends in zeros or extra data', async () => {
    await saved();
    const intact = await readFile(path);
    for (const length of positions(intact.length)) {
      await writeFile(path, Buffer.from(intact).fill(0, length));
      expect(await codeOf(read()), `zeros from ${length}`).toBe('STORE_CORRUPT');
    }
    await writeFile(path, Buffer.concat([intact, intact]));
    expect(await codeOf(read())).toBe('STORE_CORRUPT');
  });

  it.each([
    ['a negative term', { term: -1 }],
    ['a term above 2^53-1', { term: 2 ** 53 }],
    ['a fractional term', { term: 1.5 }],
    ['a string as its term', { term: '7' }],
    ['no term', { term: undefined }],
    ['a vote that is not a string', { voteFor: 7 }],
    ['no vote', { voteFor: undefined }],
    ['a negative `promisedMs`', { promisedMs: -1 }],
    ['an infinite `promisedMs`', { promisedMs: Number.POSITIVE_INFINITY }],
    ['a string as `promisedMs`', { promisedMs: '5' }],
    ['no `promisedMs`', { promisedMs: undefined }],
    ['no node id', { ip: undefined }],
    ['a node id that is not a string', { ip: 7 }],
  ])('reports STORE_CORRUPT when the state file has a valid checksum but %s', async (_, changes) => {
    await writeFile(path, content(changes));
    expect(await failure(read())).toMatchObject({
      code: 'STORE_CORRUPT',
      message: expect.stringContaining('invalid value'),
    });
  });

  it.each([0, 1.5, '1', null, undefined])(
    'reports STORE_CORRUPT when the format version of the state file is %s',
    async (format) => {
      await writeFile(path, content({ format }));
      expect(await failure(read())).toMatchObject({
        code: 'STORE_CORRUPT',
        message: expect.stringContaining('format number'),
      });
    },
  );

  it.each(['{}', '{{}', '{"format":1}'])(
    'reports STORE_CORRUPT when the state file has a valid checksum but the content %s',
    async (text) => {
      await writeFile(path, sealed(text));
      expect(await codeOf(read())).toBe('STORE_CORRUPT');
    },
  );

  it('reports a corrupt file with a message that gives the path, the reason and the remedy', async () => {
    await writeFile(path, '');
    const { message } = await failure(read());
    for (const fact of [path, 'is empty', 'Move all', 'Do not restore']) expect(message).toContain(fact);
    await writeFile(path, 'something else');
    expect((await failure(read())).message).toContain('not a raftbeat store');
    await writeFile(path, content({}).replace('"term":7', '"term":3'));
    expect((await failure(read())).message).toContain('checksum');
  });

  it('leaves a corrupt file unchanged for inspection', async () => {
    await writeFile(path, 'torn');
    await codeOf(read());
    expect(await readFile(path, 'utf8')).toBe('torn');
  });
});

describe('FileStore on an unusable path', () => {
  it('reports STORE_FAILED when the path is a directory', async () => {
    await mkdir(path);
    const error = await failure(read());
    expect(error).toMatchObject({ code: 'STORE_FAILED', cause: { code: 'EISDIR' } });
    expect(error.message).toContain('is a directory');
    expect(error.message).toContain(join(path, 'raft'));
  });

  it('reports STORE_FAILED when the parent of the path is a file', async () => {
    await writeFile(path, '');
    path = join(path, 'state');
    expect(await failure(read())).toMatchObject({ code: 'STORE_FAILED', cause: expect.any(Error) });
  });

  // Windows has no O_NOFOLLOW.
  it.skipIf(process.platform === 'win32')(
    'reports STORE_FAILED when the path is a symbolic link, even a dangling link',
    async () => {
      await symlink(join(directory, 'nowhere'), path);
      expect(await failure(read())).toMatchObject({ code: 'STORE_FAILED', cause: { code: 'ELOOP' } });
    },
  );

  it('reports STORE_FAILED when a directory is in the place of the lock file', async () => {
    await mkdir(`${path}.lock`);
    expect(await failure(read())).toMatchObject({ code: 'STORE_FAILED', cause: expect.any(Error) });
  });

  it('keeps the previous state when a save cannot write its temporary file', async () => {
    await saved();
    const store = new FileStore(path);
    await store.open(IP);
    await mkdir(`${path}.tmp`);
    expect(await failure(store.save({ ...STATE, term: 8 }))).toMatchObject({
      code: 'STORE_FAILED',
      cause: { syscall: 'open', code: expect.stringMatching(/^(EISDIR|EPERM)$/) },
    });
    await rmdir(`${path}.tmp`);
    await store.close();
    expect(await read()).toEqual(STATE);
  });

  it('leaves no lock or other file behind after open() fails', async () => {
    await saved();
    await codeOf(read('b:1'));
    expect(await readdir(directory)).toEqual(['state']);
    await writeFile(path, '');
    await codeOf(read());
    expect(await readdir(directory)).toEqual(['state']);
    await rm(path);
    await mkdir(path);
    await codeOf(read());
    expect(await readdir(directory)).toEqual(['state']);
  });
});

describe('FileStore', () => {
  it('removes a temporary file left by a crash during a save', async () => {
    await saved();
    await writeFile(`${path}.tmp`, content({ term: 99 }));
    expect(await read()).toEqual(STATE);
    expect(await readdir(directory)).toEqual(['state']);
  });

  it('never loads a temporary file as the state', async () => {
    await writeFile(`${path}.tmp`, content({ term: 99 }));
    expect(await read()).toBe(null);
  });

  it('rejects a save while another save is in progress, and completes the earlier save', async () => {
    const store = new FileStore(path);
    await store.open(IP);
    const first = store.save(STATE);
    expect(await codeOf(store.save({ ...STATE, term: 8 }))).toBe('INTERNAL');
    await first;
    await store.save({ ...STATE, term: 9 });
    await store.close();
    expect(await read()).toEqual({ ...STATE, term: 9 });
  });

  it('rejects an invalid state before writing', async () => {
    await saved();
    const store = new FileStore(path);
    await store.open(IP);
    for (const wrong of [
      { term: -1 },
      { term: 0.5 },
      { term: 2 ** 53 },
      { promisedMs: Number.NaN },
      { voteFor: 3 },
    ]) {
      expect(await codeOf(store.save({ ...STATE, ...wrong } as StoredState))).toBe('INTERNAL');
    }
    await store.close();
    expect(await read()).toEqual(STATE);
  });

  it('rejects a save while it is not open', async () => {
    const store = new FileStore(path);
    expect(await codeOf(store.save(STATE))).toBe('STORE_FAILED');
    await store.open(IP);
    await store.close();
    expect(await codeOf(store.save(STATE))).toBe('STORE_FAILED');
    expect(existsSync(path)).toBe(false);
  });

  it('finishes a pending save() or open() before closing', async () => {
    const store = new FileStore(path);
    const opening = store.open(IP);
    const saving = store.save(STATE);
    await store.close();
    expect(await readdir(directory)).toEqual(['state']);
    expect(await Promise.all([opening, saving])).toEqual([null, undefined]);
    expect(await read()).toEqual(STATE);
  });

  it('rejects a second open() and stays open', async () => {
    const store = new FileStore(path);
    await store.open(IP);
    expect(await codeOf(store.open(IP))).toBe('STORE_IN_USE');
    await store.save(STATE);
    await store.close();
    expect(await read()).toEqual(STATE);
  });

  it('lets only one of two instances open the same file concurrently', async () => {
    const stores = [new FileStore(path), new FileStore(path)];
    const outcomes = await Promise.allSettled(stores.map((store) => store.open(IP)));
    expect(outcomes.map(({ status }) => status).sort()).toEqual(['fulfilled', 'rejected']);
    for (const store of stores) await store.close();
    expect(await readdir(directory)).toEqual([]);
  });
});

/** Returns the contents of a lock file created by this process. */
async function ownLock(): Promise<Record<string, unknown>> {
  const store = new FileStore(path);
  await store.open(IP);
  const lock = JSON.parse(await readFile(`${path}.lock`, 'utf8'));
  await store.close();
  return lock;
}

async function leaveLock(lock: unknown): Promise<void> {
  await writeFile(`${path}.lock`, JSON.stringify(lock));
}

describe("FileStore's lock file", () => {
  it("contains the owner's pid, and is removed by close()", async () => {
    expect(await ownLock()).toMatchObject({ pid: process.pid, token: expect.any(String) });
    expect(await readdir(directory)).toEqual([]);
  });

  linuxOnly('records the process start time, boot id and pid namespace', async () => {
    expect(await ownLock()).toMatchObject({
      start: expect.stringMatching(/^\d+$/),
      boot: expect.stringMatching(/./),
      namespace: expect.stringMatching(/^pid:\[\d+\]$/),
    });
  });

  it('prevents a second store in the same process from opening', async () => {
    const store = new FileStore(path);
    await store.open(IP);
    const error = await failure(read());
    expect(error.code).toBe('STORE_IN_USE');
    expect(error.message).toContain(`held by process ${process.pid}:`);
    await store.close();
  });

  it('is not taken over from another thread of the same process', async () => {
    const thread = new Worker(new URL('store-thread.mjs', import.meta.url), {
      workerData: path,
    });
    try {
      await once(thread, 'message');
      expect(await codeOf(read())).toBe('STORE_IN_USE');
    } finally {
      await thread.terminate();
    }
  });

  linuxOnly("is taken over if this process has reused the dead owner's pid", async () => {
    await leaveLock({ ...(await ownLock()), start: '1' });
    expect(await read()).toBe(null);
  });

  describe.each([
    ['from another boot or another host', { boot: 'another' }],
    ['from another container (pid namespace)', { namespace: 'pid:[1]' }],
    ['without a process start time (macOS, Windows)', { start: null }],
  ])('%s', (_, elsewhere) => {
    const lockOf = async (beatMs?: number) => ({
      ...(await ownLock()),
      pid: process.ppid,
      token: 'elsewhere',
      ...elsewhere,
      beatMs,
    });

    it('is taken over when the owner stops refreshing the file', async () => {
      await leaveLock(await lockOf(10));
      expect(await read()).toBe(null);
    });

    it('is not taken over while the owner keeps refreshing the file', async () => {
      await leaveLock(await lockOf(1_000));
      // Stop the clock, so that the lock cannot expire on a busy machine.
      vi.useFakeTimers({ toFake: ['performance'] });
      let isOpening = true;
      const opening = failure(read()).finally(() => {
        isOpening = false;
      });
      for (let time = 1; isOpening; time += 1) await utimes(`${path}.lock`, time, time);
      const error = await opening;
      expect(error.code).toBe('STORE_IN_USE');
      expect(error.message).toContain(
        `held by process ${process.ppid}: stop that process. Several processes need a member list`,
      );
    });

    it('is taken over if it uses the old format and its owner is not known to be alive', async () => {
      await leaveLock(await lockOf());
      const outcome = await read().catch(({ code }) => code);
      expect(outcome).toBe('start' in elsewhere ? 'STORE_IN_USE' : null);
    });
  });

  it.each([0, -1, 1.5, 2 ** 40, '1', null])('is taken over if its pid is invalid: %j', async (pid) => {
    await leaveLock({ ...(await ownLock()), pid });
    expect(await read()).toBe(null);
  });

  it.each(['', '{', 'null', '[]', '{"pid":1}'])('is taken over if it is malformed: %j', async (text) => {
    await writeFile(`${path}.lock`, text);
    expect(await read()).toBe(null);
    expect(await readdir(directory)).toEqual([]);
  });

  it('is taken over if a failed close() left the file behind', async () => {
    const store = new FileStore(path);
    await store.open(IP);
    const lock = await readFile(`${path}.lock`);
    await rm(`${path}.lock`);
    await mkdir(`${path}.lock`);
    expect(await codeOf(store.close())).toBe('STORE_FAILED');
    await rmdir(`${path}.lock`);
    await writeFile(`${path}.lock`, lock);
    expect(await read()).toBe(null);
  });

  it('stops the previous owner from saving after a takeover', async () => {
    await saved();
    const robbed = new FileStore(path);
    await robbed.open(IP);
    const other = JSON.stringify({ ...JSON.parse(await readFile(`${path}.lock`, 'utf8')), token: 'other' });
    await writeFile(`${path}.lock`, other);
    expect(await failure(robbed.save({ ...STATE, term: 8 }))).toMatchObject({
      code: 'STORE_FAILED',
      message: `${path} was not saved: its lock was removed or taken over`,
    });
    await robbed.close();
    expect(await readFile(`${path}.lock`, 'utf8')).toBe(other);
    await rm(`${path}.lock`);
    expect(await read()).toEqual(STATE);
  });

  it('is monitored for deletion even while the store is idle', async () => {
    const store = new FileStore(path);
    vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] });
    let opening: Promise<unknown> | undefined;
    const lost = new Promise<RaftError>((resolve) => {
      opening = store.open(IP, resolve);
    });
    await opening;
    await rm(`${path}.lock`);
    vi.advanceTimersByTime(1_000);
    expect(await lost).toMatchObject({ code: 'STORE_FAILED', message: expect.stringContaining('its lock') });
    await store.close();
  });

  it('must still exist, or save() fails with STORE_FAILED', async () => {
    const store = new FileStore(path);
    await store.open(IP);
    await rm(`${path}.lock`);
    expect(await codeOf(store.save(STATE))).toBe('STORE_FAILED');
    await store.close();
  });

  it('cannot be acquired while another process is taking over the lock', async () => {
    vi.useFakeTimers({ toFake: ['Date', 'performance'] });
    await writeFile(`${path}.lock`, '');
    await mkdir(`${path}.lock.takeover`);
    const store = new FileStore(path);
    let opened = false;
    const opening = store.open(IP).then(() => {
      opened = true;
    });
    // Wait until the store's temporary lock file appears as the third file in the directory. The store has
    // then tried to acquire the lock.
    while ((await readdir(directory)).length < 3) await tick();
    expect(opened).toBe(false);
    await rmdir(`${path}.lock.takeover`);
    await opening;
    await store.close();
    expect(await readdir(directory)).toEqual([]);
  });

  it.each([-11, 3600])(
    'is taken over despite a leftover `.takeover` directory (mtime offset: %i s)',
    async (seconds) => {
      await writeFile(`${path}.lock`, '');
      await mkdir(`${path}.lock.takeover`);
      const at = Date.now() / 1000 + seconds;
      await utimes(`${path}.lock.takeover`, at, at);
      expect(await read()).toBe(null);
      expect(await readdir(directory)).toEqual([]);
    },
  );
});

/** Creates a zombie process, which its parent never reaps. The caller must kill `parent` afterwards. */
async function zombie(): Promise<{ pid: number; parent: ChildProcess }> {
  const parent = spawn('sh', ['-c', 'sleep 60 & echo $!; exec sleep 61'], {
    stdio: ['ignore', 'pipe', 'ignore'],
  });
  const [line] = await once(parent.stdout, 'data');
  const pid = Number(String(line));
  // Wait until the shell has replaced itself with `sleep`. The shell would reap its child, but `sleep` does
  // not.
  while (readFileSync(`/proc/${parent.pid}/comm`, 'utf8') !== 'sleep\n') await tick();
  process.kill(pid, 'SIGKILL');
  while (statOf(pid)[0] !== 'Z') await tick();
  return { pid, parent };
}

function statOf(pid: number): readonly string[] {
  return readFileSync(`/proc/${pid}/stat`, 'utf8')
    .replace(/^.*\) /, '')
    .split(' ');
}

describe('When several processes use one FileStore', () => {
  it('a second process cannot open the store until the first process closes it', async () => {
    await withStoreProcesses(2, async ([first, second]) => {
      const order = { type: 'open', path, ip: IP } as const;
      expect(await first!.send(order)).toEqual({ ok: true, state: null });
      const refused = await second!.send(order);
      expect(refused).toMatchObject({ ok: false, error: expect.stringContaining('STORE_IN_USE') });
      expect(refused).toMatchObject({ error: expect.stringContaining(`held by process ${first!.pid}:`) });
      await first!.send({ type: 'close' });
      expect(await second!.send(order)).toEqual({ ok: true, state: null });
    });
  });

  it('a paused process keeps its lock until it is killed', async () => {
    await withStoreProcesses(1, async ([paused]) => {
      await paused!.send({ type: 'open', path, ip: IP });
      await paused!.send({ type: 'pause' });
      expect(await codeOf(read())).toBe('STORE_IN_USE');
      await paused!.kill();
      expect(await read()).toBe(null);
    });
  });

  it('killing a process during a save leaves an intact state for the next process', async () => {
    await withStoreProcesses(sweepOr(5, 2), async (processes) => {
      let least = 0;
      for (const storeProcess of processes) {
        const answer = await storeProcess.send({ type: 'open', path, ip: IP });
        const found = (answer as unknown as { state: StoredState | null }).state;
        expect(answer.ok).toBe(true);
        if (least > 0) {
          // Acknowledged saves are durable, and every save is atomic.
          expect(found?.term).toBeGreaterThanOrEqual(least);
          expect(found).toEqual({ term: found?.term, voteFor: 'b:1', promisedMs: (found?.term ?? 0) / 8 });
        }
        least = await killedWhileSaving(storeProcess, found?.term ?? 0);
      }
      expect((await read())?.term).toBeGreaterThanOrEqual(least);
      expect(await readdir(directory)).toEqual(['state']);
    });
  });

  it("exactly one of several competing processes takes over a dead process's lock", async () => {
    await withStoreProcesses(sweepOr(7, 3), async ([dying, ...contenders]) => {
      await dying!.send({ type: 'open', path, ip: IP });
      await dying!.kill();
      const stale = await readFile(`${path}.lock`);
      for (let round = 0; round < sweepOr(60, 2); round += 1) {
        const place = join(directory, `round-${round}`);
        await writeFile(`${place}.lock`, stale);
        if (round % 2 === 1) {
          await mkdir(`${place}.lock.takeover`);
          await utimes(`${place}.lock.takeover`, 0, 0);
        }
        const answers = await Promise.all(
          contenders.map((contender) => contender.send({ type: 'open', path: place, ip: IP })),
        );
        const winners = contenders.filter((_, i) => answers[i]?.ok);
        expect(winners, JSON.stringify(answers)).toHaveLength(1);
        for (const answer of answers) {
          if (!answer.ok) expect(answer.error).toContain(`held by process ${winners[0]?.pid}:`);
        }
        await winners[0]?.send({ type: 'close' });
      }
      expect((await readdir(directory)).filter((name) => name.startsWith('round'))).toEqual([]);
    });
  });

  linuxOnly('the lock of a zombie process is taken over', async () => {
    const { pid, parent } = await zombie();
    try {
      await leaveLock({ ...(await ownLock()), pid, start: statOf(pid)[19] });
      expect(await read()).toBe(null);
    } finally {
      parent.kill('SIGKILL');
    }
  });
});

/** Kills the process during a save, and returns the last term that it reported as saved. */
async function killedWhileSaving(storeProcess: StoreProcess, found: number): Promise<number> {
  let last = 0;
  storeProcess.child.on('message', (message) => {
    if (typeof message === 'number') last = message;
  });
  storeProcess.child.send({ type: 'saveForever', voteFor: 'b:1' });
  while (last < found + 20) await once(storeProcess.child, 'message');
  await storeProcess.kill();
  return last;
}
