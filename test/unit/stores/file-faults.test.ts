import { readdirSync, readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import type { StoredState } from '../../../src/core/outputs.ts';
import type { Batch } from '../../../src/core/registry/datum.ts';
import { FileStore } from '../../../src/stores/file/file.ts';
import { sweepOr } from '../../support/sweeps.ts';
import { makeDirectory } from '../../support/temp-directory.ts';

interface InjectedFaults {
  failAt: number | null;
  code: string;
  /** The error code with which `link` fails. */
  linkCode: string | null;
  /** The maximum number of bytes that one write accepts. */
  bytesAtOnce: number;
}

/** Records each file system operation of the store, and makes the operation at index `failAt` fail. */
const disk = vi.hoisted(() => {
  const steps: string[] = [];
  const faults: InjectedFaults = {
    failAt: null,
    code: 'EIO',
    linkCode: null,
    bytesAtOnce: 1_000_000,
  };
  const begin = (what: string): boolean => steps.push(what) - 1 !== faults.failAt;
  const failure = (what: string): Error =>
    Object.assign(new Error(`${faults.code}: ${what}`), { code: faults.code });
  const step = async <T>(
    what: string,
    action: () => Promise<T>,
    half?: () => Promise<unknown>,
  ): Promise<T> => {
    if (begin(what)) return action();
    await half?.();
    throw failure(what);
  };
  return { steps, faults, step };
});

vi.mock('node:fs/promises', async (original) => {
  const real = await original<typeof import('node:fs/promises')>();
  const name = (path: unknown): string => basename(String(path)).replace(/^raftbeat-store-.*/, 'directory');
  const open = async (path: string, flags: string | number): Promise<object> => {
    const handle = await disk.step(`open ${name(path)}`, () => real.open(path, flags));
    return {
      readFile: () => disk.step(`read ${name(path)}`, () => handle.readFile()),
      writeFile: (text: string | Buffer) =>
        disk.step(
          `write ${name(path)}`,
          () => handle.writeFile(text),
          () => handle.writeFile(text.slice(0, text.length / 2)),
        ),
      write: (bytes: Buffer, offset: number, length: number, position: number) =>
        disk.step(
          `write ${name(path)}`,
          () => handle.write(bytes, offset, Math.min(length, disk.faults.bytesAtOnce), position),
          () => handle.write(bytes, offset, length >> 1, position),
        ),
      // Syncs are recorded but skipped, because they are slow and no test here can see their effect.
      datasync: () => disk.step(`sync data of ${name(path)}`, async () => {}),
      sync: () => disk.step(`sync ${name(path)}`, async () => {}),
      close: () =>
        disk.step(
          `close ${name(path)}`,
          () => handle.close(),
          () => handle.close(),
        ),
    };
  };
  return {
    ...real,
    open,
    mkdir: (path: string, options: object) =>
      disk.step(`mkdir ${name(path)}`, () => real.mkdir(path, options)),
    rename: (from: string, to: string) =>
      disk.step(`rename ${name(from)} to ${name(to)}`, () => real.rename(from, to)),
    rm: (path: string, options: object) =>
      name(path).startsWith('state.lock.')
        ? real.rm(path, options)
        : disk.step(`remove ${name(path)}`, () => real.rm(path, options)),
    stat: (path: string, options: object) =>
      name(path) === 'state.lock'
        ? disk.step('check state.lock', () => real.stat(path, options))
        : real.stat(path, options),
    link: async (from: string, to: string) => {
      const code = disk.faults.linkCode;
      if (code !== null) throw Object.assign(new Error(code), { code, syscall: 'link' });
      await real.link(from, to);
    },
  };
});

const IS_LINUX = process.platform === 'linux';
const IS_WINDOWS = process.platform === 'win32';

/** Returns the steps that apply to a platform. Windows cannot sync a directory. */
function stepsOn(platform: string, steps: readonly string[]): readonly string[] {
  return steps.filter((step) => platform !== 'win32' || !/^(open|sync|close) directory$/.test(step));
}

/** Returns the steps to fail: each one in a sweep, and otherwise only the middle one. */
function failingSteps(steps: readonly string[]): readonly { step: string; index: number }[] {
  return steps
    .map((step, index) => ({ step, index }))
    .filter(({ index }) => sweepOr(true, index === steps.length >> 1));
}

const IP = 'a:1';
const OLD: StoredState = { term: 7, voteFor: 'b:1', promisedMs: 500 };
const NEW: StoredState = { term: 8, voteFor: null, promisedMs: 750 };
const SAVE = [
  'check state.lock',
  'open state.tmp',
  'write state.tmp',
  'sync state.tmp',
  'close state.tmp',
  'rename state.tmp to state',
  'open directory',
  'sync directory',
  'close directory',
];
/**
 * The steps of a save on Linux, which needs fewer steps than other platforms. The number of steps matters
 * because a node must save its vote before replying, and each step delays the reply by one event loop
 * iteration. The two `open` steps run concurrently, so together they take only one iteration.
 */
const LINUX_SAVE = [
  'check state.lock',
  'open state.tmp',
  'open directory',
  'write state.tmp',
  'rename state.tmp to state',
  'sync directory',
];
const LINUX_CLEANUP = ['close state.tmp', 'close directory'];
const OPEN = stepsOn(process.platform, [
  'mkdir directory',
  'remove state.tmp',
  'open state',
  'read state',
  'close state',
  'open directory',
  'sync directory',
  'close directory',
]);

let directory: string;
let path: string;
let removeDirectory: () => Promise<void>;

beforeEach(async () => {
  [directory, removeDirectory] = await makeDirectory();
  path = join(directory, 'state');
  // Fake the timer that periodically touches the lock file. Otherwise its file operations would be recorded
  // as steps too.
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] });
});
afterEach(async () => {
  Object.assign(disk.faults, {
    failAt: null,
    code: 'EIO',
    linkCode: null,
    bytesAtOnce: 1_000_000,
  });
  vi.useRealTimers();
  await removeDirectory();
});

async function openedWithOld(): Promise<FileStore> {
  const store = new FileStore(path);
  await store.open(IP);
  await store.save(OLD);
  failAt(null);
  return store;
}

function failAt(step: number | null): void {
  disk.steps.length = 0;
  disk.faults.failAt = step;
}

function termOnDisk(): unknown {
  return JSON.parse(readFileSync(path, 'utf8')).content.term;
}

describe.each([
  ['linux', LINUX_SAVE, LINUX_CLEANUP],
  ['darwin', SAVE, []],
  ['win32', stepsOn('win32', SAVE), []],
] as const)('a FileStore save on %s', (platform, steps, cleanup) => {
  beforeEach(({ skip }) => {
    skip(IS_WINDOWS && platform === 'linux', 'Windows cannot replace a file that is still open');
    vi.spyOn(process, 'platform', 'get').mockReturnValue(platform);
  });

  it('writes a temporary file, syncs it, renames it, and then syncs the directory if it can', async () => {
    const store = await openedWithOld();
    await store.save(NEW);
    expect(disk.steps).toEqual([...steps, ...cleanup]);
    await store.close();
  });

  it.each(failingSteps(steps))(
    'leaves the state file intact if the step $step fails',
    async ({ step, index }) => {
      const store = await openedWithOld();
      failAt(index);
      await expect(store.save(NEW)).rejects.toMatchObject({ code: 'STORE_FAILED', cause: { code: 'EIO' } });
      expect(disk.steps.at(index)).toBe(step);
      failAt(null);
      expect(termOnDisk()).toBe(index <= steps.indexOf('rename state.tmp to state') ? OLD.term : NEW.term);
      await store.close();

      const next = new FileStore(path);
      expect([OLD, NEW]).toContainEqual(await next.open(IP));
      await next.close();
      expect(readdirSync(directory)).toEqual(['state']);
    },
  );

  it.each(failingSteps(steps))(
    'succeeds after an earlier save failed at the step $step',
    async ({ index }) => {
      const store = await openedWithOld();
      failAt(index);
      await expect(store.save(NEW)).rejects.toMatchObject({ code: 'STORE_FAILED' });
      failAt(null);
      await store.save({ ...NEW, term: 9 });
      await store.close();
      expect(await store.open(IP)).toEqual({ ...NEW, term: 9 });
      await store.close();
    },
  );
});

const WRITE = 'write state.tail.1';
const APPEND = IS_LINUX ? [WRITE] : [WRITE, 'sync data of state.tail.1'];
const SWAP = stepsOn(process.platform, [
  'open state.tail.2.tmp',
  'write state.tail.2.tmp',
  'sync state.tail.2.tmp',
  'close state.tail.2.tmp',
  'rename state.tail.2.tmp to state.tail.2',
  ...SAVE.slice(-3),
  'open state.tail.2',
  'close state.tail.1',
  'open state.base.2.tmp',
  'write state.base.2.tmp',
  'sync state.base.2.tmp',
  'close state.base.2.tmp',
  'rename state.base.2.tmp to state.base.2',
  ...SAVE.slice(-3),
  'remove state.tail.1',
  ...SAVE.slice(-3),
]);

function batch(seq: number): Batch {
  return { revision: { term: 1, seq }, ops: [] };
}

describe('when FileStore saves registry data', () => {
  const base = { revision: { term: 1, seq: 9 }, stampFloor: 0, datums: new Map() };
  const former = [batch(1)];

  async function openedWithData(): Promise<FileStore> {
    const store = await openedWithOld();
    await store.save(OLD, { append: former });
    failAt(null);
    return store;
  }

  it.each([
    [
      'appending a batch takes a single durable write',
      OLD,
      { append: [batch(2)] },
      [...SAVE.slice(0, 1), ...APPEND],
    ],
    [
      'a changed term or vote is written before the data',
      NEW,
      { append: [batch(2)] },
      [...(IS_LINUX ? [...LINUX_SAVE, ...LINUX_CLEANUP] : stepsOn(process.platform, SAVE)), ...APPEND],
    ],
    [
      'a new log file is created before a new snapshot is written',
      OLD,
      { base },
      [...SAVE.slice(0, 1), ...SWAP],
    ],
  ])('%s', async (_, state, changes, steps) => {
    const store = await openedWithData();
    await store.save(state, changes);
    expect(disk.steps).toEqual(steps);
    await store.close();
  });

  it.each([
    ...APPEND.map((step, index) => ({
      step,
      index,
      changes: { append: [batch(2)] },
      next: { tail: [batch(1), batch(2)] },
    })),
    ...failingSteps(SWAP).map(({ step, index }) => ({ step, index, changes: { base }, next: { base } })),
  ])('if the step $step fails, later saves fail until the store is reopened', async (each) => {
    const store = await openedWithData();
    failAt(each.index + 1);
    await expect(store.save(OLD, each.changes)).rejects.toMatchObject({
      code: 'STORE_FAILED',
      cause: { code: 'EIO' },
    });
    expect(disk.steps.at(each.index + 1)).toBe(each.step);
    failAt(null);
    for (const changes of [undefined, { append: [batch(2)] }]) {
      await expect(store.save(NEW, changes)).rejects.toMatchObject({
        code: 'STORE_FAILED',
        cause: { code: 'EIO' },
      });
    }
    await store.close();
    const read = await store.open(IP);
    expect(read).toMatchObject(OLD);
    expect([{ tail: former }, each.next]).toContainEqual(
      'base' in each.next && read?.data?.base.revision.seq === 9
        ? { base: read.data.base }
        : { tail: read?.data?.tail },
    );
    await store.save(NEW, {});
    await store.close();
    expect(await store.open(IP)).toMatchObject(NEW);
    await store.close();
  });

  it('the log file is synced explicitly on platforms without a reliable O_DSYNC', async () => {
    const platform = vi.spyOn(process, 'platform', 'get').mockReturnValue('darwin');
    const store = await openedWithData();
    await store.save(OLD, { append: [batch(2)] });
    expect(disk.steps).toEqual([...SAVE.slice(0, 1), WRITE, 'sync data of state.tail.1']);
    await store.close();
    platform.mockRestore();
  });

  it('and only some of the bytes are written, the store then writes the rest', async () => {
    const store = await openedWithData();
    disk.faults.bytesAtOnce = 50;
    await store.save(OLD, { append: [batch(2)] });
    expect(disk.steps).toEqual([...SAVE.slice(0, 1), WRITE, ...APPEND]);
    await store.close();
    expect((await store.open(IP))?.data?.tail).toEqual([...former, batch(2)]);
    await store.close();
  });

  it('the stored term is unchanged if the first log file cannot be created', async () => {
    const steps = [
      ...SAVE.slice(0, 1),
      'open state.tail.1.tmp',
      'write state.tail.1.tmp',
      'sync state.tail.1.tmp',
    ];
    for (const index of steps.keys()) {
      const store = await openedWithOld();
      failAt(index);
      await expect(store.save(NEW, { append: former })).rejects.toMatchObject({ code: 'STORE_FAILED' });
      expect(disk.steps).toEqual([
        ...steps.slice(0, index + 1),
        ...(index > 1 ? ['close state.tail.1.tmp'] : []),
      ]);
      failAt(null);
      expect(termOnDisk()).toBe(OLD.term);
      await store.close();
      expect(await store.open(IP)).toEqual(OLD);
      await store.close();
      expect(readdirSync(directory)).toEqual(['state']);
    }
  });

  it('if background compaction fails, a later save() fails too', async () => {
    const store = new FileStore(path, { compactAfterBytes: 0 });
    await store.open(IP);
    await store.save(OLD, { append: former });
    failAt(1 + SWAP.indexOf('open state.base.2.tmp'));
    let last = 1;
    const saveOn = async (): Promise<never> => {
      for (;;) {
        await store.save(OLD, { append: [batch(last + 1)] });
        last += 1;
      }
    };
    await expect(saveOn()).rejects.toMatchObject({ cause: { code: 'EIO' } });
    await store.close();
    expect((await store.open(IP))?.data?.tail.at(-1)).toEqual(batch(last));
    await store.close();
  });
});

describe('FileStore.open()', () => {
  it.skipIf(IS_WINDOWS)(
    'syncs the directory, because a killed process may have left its last save unsynced',
    async () => {
      const store = await openedWithOld();
      await store.close();
      failAt(null);
      await store.open(IP);
      expect(disk.steps).toEqual(OPEN);
      await store.close();
    },
  );

  it.skipIf(IS_WINDOWS)('syncs the parent of each directory that it creates', async () => {
    const store = new FileStore(join(directory, 'one', 'two', 'state'));
    failAt(null);
    await store.open(IP);
    expect(disk.steps.filter((step) => step.startsWith('sync'))).toEqual([
      'sync one',
      'sync directory',
      'sync two',
    ]);
    await store.close();
  });

  it.each(failingSteps(OPEN))(
    'leaves no lock behind and can be retried after a failure at the step $step',
    async ({ step, index }) => {
      const store = await openedWithOld();
      await store.close();
      failAt(index);
      await expect(store.open(IP)).rejects.toMatchObject({ code: 'STORE_FAILED', cause: { code: 'EIO' } });
      expect(disk.steps.at(index)).toBe(step);
      failAt(null);
      expect(readdirSync(directory)).toEqual(['state']);
      expect(await store.open(IP)).toEqual(OLD);
      await store.close();
    },
  );

  it.each([
    ['EPERM', 'linux', /needs a file system with hard links/],
    ['ENOSYS', 'linux', /needs a file system with hard links/],
    ['ENOTSUP', 'darwin', /needs a file system with hard links/],
    ['EISDIR', 'win32', /needs a file system with hard links/],
    ['ENOSPC', 'linux', /^cannot open .*ENOSPC$/],
  ] as const)(
    'names the cause and leaves no file behind if a hard link fails with %s on %s',
    async (code, platform, message) => {
      vi.spyOn(process, 'platform', 'get').mockReturnValue(platform);
      disk.faults.linkCode = code;
      await expect(new FileStore(path).open(IP)).rejects.toMatchObject({
        code: 'STORE_FAILED',
        message: expect.stringMatching(message),
        cause: { code },
      });
      expect(readdirSync(directory)).toEqual([]);
    },
  );
});

describe('FileStore.close()', () => {
  it('rejects if the lock file cannot be removed, but the store can still be reopened', async () => {
    const store = await openedWithOld();
    failAt(0);
    await expect(store.close()).rejects.toMatchObject({ code: 'STORE_FAILED', cause: { code: 'EIO' } });
    expect(disk.steps).toEqual(['remove state.lock']);
    failAt(null);
    await store.close();
    expect(await store.open(IP)).toEqual(OLD);
    await store.close();
    expect(readdirSync(directory)).toEqual(['state']);
  });
});

it('on Windows, FileStore retries a file operation that fails because another program has the file open', async () => {
  const platform = Object.getOwnPropertyDescriptor(process, 'platform') as PropertyDescriptor;
  Object.defineProperty(process, 'platform', { value: 'win32' });
  const session = async (failing: number | null): Promise<readonly string[]> => {
    failAt(failing);
    const store = new FileStore(path);
    await store.open(IP);
    await store.save(NEW);
    await store.close();
    return [...disk.steps];
  };
  try {
    await session(null);
    disk.faults.code = 'EBUSY';
    for (const [index, step] of (await session(null)).entries())
      if (/^(open|remove|rename) |state\.lock$/.test(step)) expect(await session(index)).toContain(step);
  } finally {
    Object.defineProperty(process, 'platform', platform);
  }
});
