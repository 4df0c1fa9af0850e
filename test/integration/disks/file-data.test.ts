import { existsSync } from 'node:fs';
import { copyFile, open, readdir, readFile, rename, rm, stat, truncate, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setImmediate as turn } from 'node:timers/promises';
import { crc32 } from 'node:zlib';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { RaftError } from '../../../src/core/errors.ts';
import type { StoredState } from '../../../src/core/outputs.ts';
import type { Batch, DataChanges, StoredDatum } from '../../../src/core/registry/datum.ts';
import type { Stored } from '../../../src/runtime/store/store.ts';
import { FileStore } from '../../../src/stores/file/file.ts';
import { FileLock } from '../../../src/stores/lock.ts';
import { gate, outcome } from '../../support/promises.ts';
import { makeDirectory } from '../../support/temp-directory.ts';

/** Runs before each `open` and `rename`, so that a test can observe or delay the call. */
const beforeStep = vi.hoisted(() => vi.fn(async (_step: string, _path: unknown) => {}));

vi.mock('node:fs/promises', async (original) => {
  const real = await original<typeof import('node:fs/promises')>();
  return {
    ...real,
    open: async (...all: Parameters<typeof real.open>) => {
      await beforeStep('open', all[0]);
      return real.open(...all);
    },
    rename: async (from: string, to: string) => {
      await beforeStep('rename', from);
      return real.rename(from, to);
    },
  };
});

const IP = 'a:1';
const STATE: StoredState = { term: 7, voteFor: 'b:1', promisedMs: 0.5 };

let directory: string;
let path: string;
let removeDirectory: () => Promise<void>;

beforeEach(async () => {
  [directory, removeDirectory] = await makeDirectory();
  path = join(directory, 'state');
});
afterEach(() => {
  beforeStep.mockReset();
  vi.restoreAllMocks();
  return removeDirectory();
});

function batch(seq: number, key = 'k', value = `"${seq}"`): Batch {
  return { revision: { term: 1, seq }, ops: [{ key, value, timestamp: seq }] };
}

function base(seq: number, count: number, valueLength = 0): NonNullable<DataChanges['base']> {
  const datums = new Map<string, StoredDatum>();
  for (let at = 0; at < count; at += 1) {
    const key = `key ${at}`;
    datums.set(key, { key, value: `"${'v'.repeat(valueLength)}"`, timestamp: 1, revision: { term: 1, seq } });
  }
  return { revision: { term: 1, seq }, stampFloor: 0, datums };
}

/** Performs the saves, closes the store, and strips the preallocated space from its files. */
async function saved(...saves: readonly DataChanges[]): Promise<FileStore> {
  const store = new FileStore(path);
  await store.open(IP);
  for (const changes of saves) await store.save(STATE, changes);
  await store.close();
  for (const name of await files()) {
    const bytes = await readFile(join(directory, name));
    if (bytes.includes(0)) await truncate(join(directory, name), bytes.indexOf(0));
  }
  return store;
}

async function read(): Promise<Stored | null> {
  const store = new FileStore(path);
  try {
    return await store.open(IP);
  } finally {
    await store.close();
  }
}

async function codeOf(action: Promise<unknown>): Promise<unknown> {
  return action.then(
    (value) => `gave ${JSON.stringify(value)}`,
    (error: unknown) => (error instanceof RaftError ? error.code : error),
  );
}

async function tailOf(): Promise<readonly number[] | undefined> {
  return (await read())?.data?.tail.map(({ revision }) => revision.seq);
}

async function files(): Promise<readonly string[]> {
  return (await readdir(directory)).sort();
}

/** Builds a line with arbitrary content and a valid checksum. */
function sealed(generation: number, sequence: number, json: string): string {
  const text = `${generation} ${sequence} ${Buffer.byteLength(json)} ${json}`;
  return `${crc32(text).toString(16).padStart(8, '0')} ${text}\n`;
}

describe("FileStore's data files", () => {
  it('are not created until data is saved', async () => {
    const store = new FileStore(path);
    await store.open(IP);
    await store.save(STATE);
    store.fold(1);
    await store.save({ ...STATE, term: 8 });
    await store.close();
    expect(await files()).toEqual(['state']);
    expect(JSON.parse(await readFile(path, 'utf8')).content.format).toBe(1);
  });

  it('start out as a single log file with a checksum on every line', async () => {
    await saved({ append: [batch(1)] }, { cutFrom: 1, append: [batch(1), batch(2)] });
    expect(await files()).toEqual(['state', 'state.tail.1']);
    expect(JSON.parse(await readFile(path, 'utf8')).content.format).toBe(2);
    expect(await readFile(`${path}.tail.1`, 'utf8')).toBe(
      sealed(1, 0, JSON.stringify({ format: 1, kind: 'tail', ip: IP })) +
        sealed(1, 1, JSON.stringify({ committedSeq: 0, append: [batch(1)] })) +
        sealed(1, 2, JSON.stringify({ committedSeq: 0, cutFrom: 1, append: [batch(1), batch(2)] })),
    );
  });

  it('are updated without rewriting the state file', async () => {
    const store = await saved({ append: [batch(1)] });
    await store.open(IP);
    await rm(path);
    await store.save(STATE, { append: [batch(2)] });
    expect(existsSync(path)).toBe(false);
    await store.save({ ...STATE, term: 8 }, { append: [batch(3)] });
    await store.close();
    expect((await read())?.term).toBe(8);
    expect(await tailOf()).toEqual([1, 2, 3]);
  });

  it('are preallocated, so that a save does not change their size', async () => {
    const store = new FileStore(path);
    await store.open(IP);
    const sizes = new Set<number>();
    for (let seq = 1; seq < 100; seq += 1) {
      await store.save(STATE, { append: [batch(seq)] });
      sizes.add((await stat(`${path}.tail.1`)).size);
    }
    expect([...sizes]).toEqual([expect.any(Number)]);
    const room = await readFile(`${path}.tail.1`);
    expect(room.indexOf(0)).toBeGreaterThan(0);
    expect(room.subarray(room.indexOf(0)).every((byte) => byte === 0)).toBe(true);
    await store.close();
  });

  it('are recreated by open(), so stale file handles cannot modify them', async () => {
    const store = await saved({ append: [batch(1)] });
    const former = await open(`${path}.tail.1`, 'r+');
    await store.open(IP);
    await store.save(STATE, { append: [batch(2)] });
    await former.write('x'.repeat(1_000), 50);
    await former.close();
    await store.close();
    expect(await tailOf()).toEqual([1, 2]);
  });

  it('grow when the preallocated space runs out', async () => {
    const store = await saved();
    await store.open(IP);
    const long = `"${'v'.repeat(100_000)}"`;
    for (let seq = 1; seq < 10; seq += 1) await store.save(STATE, { append: [batch(seq, 'k', long)] });
    const copies = ['', '.tail.1'].map((name) => copyFile(path + name, `${path}2${name}`));
    await Promise.all(copies);
    await store.close();
    for (const killed of [path, `${path}2`]) {
      const again = new FileStore(killed);
      expect((await again.open(IP))?.data?.tail.map(({ revision }) => revision.seq)).toEqual([
        1, 2, 3, 4, 5, 6, 7, 8, 9,
      ]);
      await again.close();
    }
  });

  it('are replaced when a new snapshot is saved', async () => {
    await saved({ append: [batch(1)] }, { base: base(9, 3), append: [batch(10)] });
    expect(await files()).toEqual(['state', 'state.base.2', 'state.tail.2']);
    expect((await read())?.data).toEqual({ base: base(9, 3), tail: [batch(10)] });
  });

  it('cause STORE_MISMATCH if they belong to another node', async () => {
    await saved({ append: [batch(1)] });
    await rename(path, `${path}2`);
    await rename(`${path}.tail.1`, `${path}2.tail.1`);
    const other = new FileStore(path);
    await other.open('b:1');
    await other.save(STATE, { append: [batch(1)] });
    await other.close();
    await copyFile(`${path}2.tail.1`, `${path}.tail.1`);
    expect(await codeOf(new FileStore(path).open('b:1'))).toBe('STORE_MISMATCH');
  });
});

describe('saving registry data to a FileStore', () => {
  it.each([
    ['leaves a gap after the log', { append: [batch(4)] }],
    ['has a gap between its own batches', { append: [batch(3), batch(5)] }],
    ['truncates committed batches', { cutFrom: 1, append: [batch(1)] }],
    ['has batches that do not follow its snapshot', { base: base(9, 1), append: [batch(3)] }],
  ])('fails with INTERNAL and changes nothing if the save %s', async (_, changes) => {
    const store = await saved({ append: [batch(1), batch(2)] });
    await store.open(IP);
    store.fold(1);
    expect(await codeOf(store.save({ ...STATE, term: 8 }, changes))).toBe('INTERNAL');
    await store.save(STATE, { append: [batch(3)] });
    await store.close();
    expect((await read())?.term).toBe(7);
    expect(await tailOf()).toEqual([2, 3]);
  });

  it('fails and creates no file if the very first save skips a sequence number', async () => {
    const store = new FileStore(path);
    await store.open(IP);
    expect(await codeOf(store.save(STATE, { append: [batch(2)] }))).toBe('INTERNAL');
    await store.close();
    expect(await files()).toEqual([]);
  });
});

describe("FileStore's log compaction", () => {
  const isCompacted = (generation: number): boolean => !existsSync(`${path}.tail.${generation - 1}`);

  async function compacted(generation: number): Promise<void> {
    while (!isCompacted(generation)) await turn();
  }

  it('replaces oversized logs with a snapshot, and keeps uncommitted batches', async () => {
    const store = new FileStore(path, { compactAfterBytes: 300 });
    await store.open(IP);
    await store.save(STATE, { append: [batch(1)] });
    store.fold(1);
    await turn();
    expect(await files()).toEqual(['state', 'state.lock', 'state.tail.1']);
    await store.save(STATE, { append: [batch(2), batch(3), batch(4)] });
    store.fold(2);
    await store.save(STATE, { append: [batch(5)] });
    await compacted(2);
    await store.close();
    expect(await files()).toEqual(['state', 'state.base.2', 'state.tail.2']);
    const datum = { key: 'k', value: '"2"', timestamp: 2, revision: { term: 1, seq: 2 } };
    expect((await read())?.data).toEqual({
      base: { revision: { term: 1, seq: 2 }, stampFloor: 0, datums: new Map([['k', datum]]) },
      tail: [batch(3), batch(4), batch(5)],
    });
  });

  it('waits until the log is as large as the snapshot', async () => {
    await saved({ base: base(9, 100, 100) });
    const store = new FileStore(path, { compactAfterBytes: 0 });
    await store.open(IP);
    await store.save(STATE, { append: [batch(10)] });
    store.fold(10);
    await store.save(STATE, { append: [batch(11, 'k', `"${'v'.repeat(20_000)}"`)] });
    expect(await files()).not.toContain('state.tail.3');
    await store.save(STATE, { append: [batch(12)] });
    await compacted(3);
    await store.close();
    expect(await files()).toEqual(['state', 'state.base.3', 'state.tail.3']);
  });

  /**
   * Starts a compaction into generation 3, and pauses it before `step` on its snapshot. Without the pause, the
   * compaction could finish before the save that started it.
   */
  async function pausedBefore(step: 'open' | 'rename'): Promise<{ store: FileStore; resume: () => void }> {
    await saved({ base: base(9, 2_000, 100) });
    const store = new FileStore(path, { compactAfterBytes: 0 });
    await store.open(IP);
    await store.save(STATE, { append: [batch(10, 'k', `"${'v'.repeat(500_000)}"`)] });
    store.fold(10);
    const [paused, resumed] = [gate(), gate()];
    beforeStep.mockImplementation(async (each, file) => {
      if (each !== step || file !== `${path}.base.3.tmp`) return;
      paused.open();
      await resumed.shut;
    });
    await store.save(STATE, { append: [batch(11)] });
    await paused.shut;
    return { store, resume: resumed.open };
  }

  it('runs concurrently with saves, and preserves the batches committed in the meantime', async () => {
    const { store, resume } = await pausedBefore('open');
    for (let seq = 12; seq <= 15; seq += 1) {
      await store.save(STATE, { append: [batch(seq, `new ${seq}`)] });
      store.fold(seq);
    }
    resume();
    await compacted(3);
    await store.save(STATE, { append: [batch(16)] });
    await store.close();
    const data = (await read())?.data;
    expect(data?.base.revision.seq).toBe(15);
    expect(data?.base.datums.size).toBe(2_005);
    expect(data?.tail).toEqual([batch(16)]);
  });

  it.each([
    ['close()', (store: FileStore) => store.close(), 10],
    ['a new snapshot', (store: FileStore) => store.save(STATE, { base: base(20, 1) }), 20],
  ])('is aborted by %s', async (_, abort, seq) => {
    const { store, resume } = await pausedBefore('open');
    // Without the lock check, a save reaches the compaction before it waits for the disk.
    vi.spyOn(FileLock.prototype, 'isHeld').mockResolvedValue(true);
    const aborting = abort(store);
    expect(await outcome(aborting)).toBe('pending');
    resume();
    await aborting;
    await store.close();
    expect(beforeStep).not.toHaveBeenCalledWith('rename', `${path}.base.3.tmp`);
    expect((await read())?.data?.base.revision.seq).toBe(seq);
    expect((await files()).filter((name) => name.endsWith('.tmp'))).toEqual([]);
  });

  it('finishes before close() releases the lock, if its snapshot is already written', async () => {
    const { store, resume } = await pausedBefore('rename');
    const closing = store.close();
    expect(await outcome(closing)).toBe('pending');
    resume();
    await closing;
    expect(await files()).toEqual(['state', 'state.base.3', 'state.tail.3']);
    const data = (await read())?.data;
    expect(data?.base.datums.size).toBe(2_001);
    expect(data?.tail).toEqual([batch(11)]);
  });

  it('starts when a reopened log already exceeds `compactAfterBytes`', async () => {
    await saved({ append: [batch(1, 'k', `"${'v'.repeat(2_000)}"`)] });
    const store = new FileStore(path, { compactAfterBytes: 1_000 });
    await store.open(IP);
    await store.save(STATE, { append: [batch(2)] });
    expect(await files()).toContain('state.tail.2');
    await store.close();
  });

  it('does not run during open(), so a store can be opened on a nearly full disk', async () => {
    await saved({ base: base(9, 100, 100) }, { append: [batch(10)] });
    const { ino } = await stat(`${path}.base.2`);
    await writeFile(`${path}.base.3.tmp`, 'what filled the disk');
    expect(await tailOf()).toEqual([10]);
    expect(await files()).toEqual(['state', 'state.base.2', 'state.tail.2']);
    expect((await stat(`${path}.base.2`)).ino).toBe(ino);
  });

  it('rejects a negative or NaN `compactAfterBytes`', () => {
    for (const compactAfterBytes of [-1, Number.NaN]) {
      expect(() => new FileStore(path, { compactAfterBytes })).toThrow(
        expect.objectContaining({ code: 'BAD_OPTION' }),
      );
    }
  });
});

describe("a partially written last line in FileStore's log", () => {
  async function tornAt(length: number, zeros = 0): Promise<void> {
    const bytes = await readFile(`${path}.tail.1`);
    await writeFile(`${path}.tail.1`, Buffer.concat([bytes.subarray(0, length), Buffer.alloc(zeros)]));
  }

  it('is discarded by open(), and later saves succeed', async () => {
    const store = await saved({ append: [batch(1)] }, { append: [batch(2)] });
    const { length } = await readFile(`${path}.tail.1`);
    await tornAt(length - 5);
    expect((await store.open(IP))?.data?.tail).toEqual([batch(1)]);
    await store.save(STATE, { append: [batch(2, 'other')] });
    await store.close();
    expect((await read())?.data?.tail).toEqual([batch(1), batch(2, 'other')]);
  });

  it('is tolerated if the line is all zeros or has an unwritten sector', async () => {
    await saved({ append: [batch(1)] });
    const { length } = await readFile(`${path}.tail.1`);
    await tornAt(length, 3_000);
    expect(await tailOf()).toEqual([1]);
    for (const name of await files()) await rm(join(directory, name));
    await saved({ append: [batch(1)] }, { append: [batch(2, 'k', `"${'v'.repeat(4_000)}"`)] });
    const bytes = await readFile(`${path}.tail.1`);
    await writeFile(`${path}.tail.1`, bytes.fill(0, 1_024, 1_536));
    expect(await tailOf()).toEqual([1]);
  });
});

describe('FileStore reports a data file as STORE_CORRUPT', () => {
  const saves = [{ base: base(1, 1), append: [batch(2)] }, { append: [batch(3)] }, { append: [batch(4)] }];

  async function eachByte(name: string, spoil: (byte: number) => number, room = 0): Promise<void> {
    await saved(...saves);
    const intact = await readFile(join(directory, name));
    for (const [at, byte] of intact.entries()) {
      if (spoil(byte) === byte) continue;
      const spoilt = Buffer.from(intact).fill(spoil(byte), at, at + 1);
      await writeFile(join(directory, name), Buffer.concat([spoilt, Buffer.alloc(room)]));
      expect(await codeOf(read()), `byte ${at} of ${name}`).toMatch(/STORE_CORRUPT/);
    }
    await writeFile(join(directory, name), intact);
    expect(await codeOf(read())).toMatch(/^gave/);
  }

  it.each(['state.base.2', 'state.tail.2'])('when a bit is flipped anywhere in %s', async (name) => {
    await eachByte(name, (byte) => byte ^ (1 << (byte % 8)));
  });

  it('when a bit is flipped in a log with preallocated space', async () => {
    await eachByte('state.tail.2', (byte) => byte ^ (1 << (byte % 8)), 3_000);
  });

  it('when any byte of a log becomes a newline', async () => {
    await eachByte('state.tail.2', () => 10);
  });

  it('when a snapshot is truncated at any length', async () => {
    await saved(...saves);
    const intact = await readFile(`${path}.base.2`);
    for (let length = 0; length < intact.length; length += 1) {
      await writeFile(`${path}.base.2`, intact.subarray(0, length));
      expect(await codeOf(read()), `cut to ${length} bytes`).toBe('STORE_CORRUPT');
    }
    await writeFile(`${path}.base.2`, Buffer.concat([intact, intact]));
    expect(await codeOf(read())).toBe('STORE_CORRUPT');
  });

  it('when a log line is missing, duplicated or empty', async () => {
    await saved(...saves);
    const [header = '', first = '', second = ''] = (await readFile(`${path}.tail.2`, 'utf8')).split(
      /(?<=\n)/,
    );
    for (const lines of [
      [header, second],
      [header, first, first],
      [header, first, '\n', second],
      [first, second],
      [],
    ]) {
      await writeFile(`${path}.tail.2`, lines.join(''));
      expect(await codeOf(read()), lines.join('')).toBe('STORE_CORRUPT');
    }
  });

  it('when sectors in the middle of a log are zeroed', async () => {
    await saved({ append: [batch(1, 'k', `"${'v'.repeat(4_000)}"`)] }, { append: [batch(2)] });
    const bytes = await readFile(`${path}.tail.1`);
    await writeFile(`${path}.tail.1`, bytes.fill(0, 1_024, 1_536));
    expect(await codeOf(read())).toBe('STORE_CORRUPT');
  });

  it('if the file is a copy of a log file under a different name', async () => {
    await saved(...saves);
    const tail = await readFile(`${path}.tail.2`);
    await writeFile(`${path}.tail.3`, tail);
    expect(await codeOf(read())).toBe('STORE_CORRUPT');
    await rm(`${path}.tail.3`);
    await writeFile(`${path}.base.2`, tail);
    expect(await codeOf(read())).toBe('STORE_CORRUPT');
  });

  it.each(['state', 'state.base.2', 'state.tail.2'])('when %s is missing', async (name) => {
    await saved(...saves);
    await rm(join(directory, name));
    const left = await files();
    expect(await codeOf(read())).toBe('STORE_CORRUPT');
    expect(await files()).toEqual(left);
  });

  it('when the state file is restored from a backup that predates the registry data', async () => {
    const store = await saved();
    await store.open(IP);
    await store.save(STATE);
    const former = await readFile(path);
    await store.save(STATE, { append: [batch(1)] });
    await store.close();
    await writeFile(path, former);
    expect(await codeOf(read())).toBe('STORE_CORRUPT');
  });

  it('when an older log file is truncated and the next log file contains changes', async () => {
    await saved({ append: [batch(1), batch(2)] });
    const tail = await readFile(`${path}.tail.1`);
    const header = (generation: number): string =>
      sealed(generation, 0, JSON.stringify({ format: 1, kind: 'tail', ip: IP }));
    await writeFile(`${path}.tail.1`, tail.subarray(0, -5));
    await writeFile(`${path}.tail.2`, header(2) + sealed(2, 1, '{"committedSeq":0}'));
    expect(await codeOf(read())).toBe('STORE_CORRUPT');
    await writeFile(`${path}.tail.2`, header(2));
    expect(await tailOf()).toEqual([]);
  });

  it('when a log has a sequence gap despite valid checksums', async () => {
    await saved({ append: [batch(1)] });
    const header = sealed(1, 0, JSON.stringify({ format: 1, kind: 'tail', ip: IP }));
    const record = { committedSeq: 0, append: [batch(2)] };
    await writeFile(`${path}.tail.1`, header + sealed(1, 1, JSON.stringify(record)));
    expect(await codeOf(read())).toBe('STORE_CORRUPT');
  });
});
