import { mkdirSync, readdirSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { setImmediate as turn } from 'node:timers/promises';
import type { StoredState } from 'raftbeat';
import { FileGroupStore } from 'raftbeat/file';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { makeDirectory } from '../../support/temp-directory.ts';
import { appends, crashes, isIn, type NotedStep } from './crashes.ts';
import type { DiskStep, Image } from './images.ts';
import { disk } from './recorded-disk.ts';

vi.mock('node:fs/promises', async (original) => {
  const { recorded } = await import('./recorded-disk.ts');
  return recorded(await original(), (name) => name.startsWith('groups'));
});

type States = ReadonlyMap<string, StoredState>;

const IP = 'a:1';
const SECTOR = 512;

let directory: string;
let removeDirectory: () => Promise<void>;
let places = 0;

beforeEach(async () => {
  [directory, removeDirectory] = await makeDirectory();
});
afterEach(async () => {
  Object.assign(disk, { note: null, bytesAtOnce: Number.POSITIVE_INFINITY });
  vi.restoreAllMocks();
  await removeDirectory();
});

/**
 * Returns the group states for save number `save`. Each state has that number as its term. `more` is appended
 * to the group names.
 */
function statesOf(save: number, more = ''): States {
  const names = ['a', 'b', 'c', 'd', 'e'].filter((_, at) => (save + at) % 3 !== 0);
  const state = { term: save, voteFor: null, promisedMs: 0 };
  return new Map(names.map((name) => [name + more, save % 2 === 0 ? state : { ...state, learner: 7 }]));
}

const textOf = (states: States): string => JSON.stringify([...states].sort(([a], [b]) => (a < b ? -1 : 1)));

/** A store that records each disk operation, along with how many saves had been acknowledged by then. */
class Recorder {
  readonly steps: NotedStep[] = [];
  /** The contents after each save. */
  readonly points: string[] = ['[]'];
  readonly store: FileGroupStore;
  acknowledged = 0;
  #states: States = new Map();
  readonly #more: string;

  constructor(place: string, more = '') {
    this.store = new FileGroupStore(place, { compactAfterBytes: 0 });
    this.#more = more;
    disk.note = (step) => this.note(step);
  }

  get begun(): number {
    return this.points.length - 1;
  }

  get isRewritten(): boolean {
    return this.steps.filter(({ step }) => step.type === 'rename').length > 5;
  }

  note(step: DiskStep): void {
    this.steps.push({ step, acknowledged: this.acknowledged, begun: this.begun });
  }

  async save(): Promise<void> {
    const states = statesOf(this.points.length, this.#more);
    this.#states = new Map([...this.#states, ...states]);
    const at = this.points.push(textOf(this.#states)) - 1;
    await this.store.save(states);
    this.acknowledged = Math.max(this.acknowledged, at);
  }

  expectPoint(read: States, { acknowledged, begun }: Omit<NotedStep, 'step'>, what: string): void {
    expect(this.points.slice(acknowledged, begun + 1), what).toContain(textOf(read));
  }
}

/** Makes sequential and concurrent saves during repeated compactions, and records the disk operations. */
async function record(more = ''): Promise<Recorder> {
  const recorder = new Recorder(join(directory, 'recorded'), more);
  await recorder.store.open(IP);
  await recorder.save();
  await Promise.all([recorder.save(), recorder.save(), recorder.save()]);
  while (!recorder.isRewritten) await recorder.save();
  await recorder.save();
  await recorder.store.close();
  disk.note = null;
  return recorder;
}

/** Runs `work` with a store opened on `image`. */
async function withStore(
  image: Image,
  work: (store: FileGroupStore, read: States) => Promise<void>,
): Promise<void> {
  const place = join(directory, `place-${++places}`);
  mkdirSync(place);
  for (const [name, content] of image) writeFileSync(join(place, name), content);
  const store = new FileGroupStore(place);
  try {
    await work(store, await store.open(IP));
  } finally {
    await store.close();
    rmSync(place, { recursive: true });
  }
}

describe('FileGroupStore after a crash', () => {
  it('keeps saves atomic and durable at every crash point', async () => {
    const recorder = await record();
    let count = 0;
    for (const [image, noted, what] of crashes(recorder.steps)) {
      count += 1;
      await withStore(image, async (store, read) => {
        recorder.expectPoint(read, noted, what);
        await store.save(new Map([['new', { term: 9, voteFor: IP, promisedMs: 1 }]]));
        await store.close();
        const again = new Map(await store.open(IP));
        expect(again.get('new'), what).toEqual({ term: 9, voteFor: IP, promisedMs: 1 });
        again.delete('new');
        expect(textOf(again), what).toBe(textOf(read));
      });
    }
    expect(count).toBeGreaterThan(30);
  });

  it('keeps acknowledged saves if the last write was cut short at any byte', async () => {
    const recorder = await record();
    let count = 0;
    for (const { model, noted, write } of appends(recorder.steps)) {
      if (noted.begun < recorder.begun - 4) continue;
      const { bytes, position } = write;
      const end = bytes.lastIndexOf('\n') + 1;
      for (const length of [...Array(end).keys(), end, end + SECTOR]) {
        count += 1;
        const image = model.torn(write, (place) => place < position + length);
        await withStore(image, async (_, read) => recorder.expectPoint(read, noted, `torn at ${length}`));
      }
    }
    expect(count).toBeGreaterThan(300);
  });

  it('keeps acknowledged saves even if only some sectors were written', async () => {
    const recorder = await record('n'.repeat(200));
    let count = 0;
    for (const { model, noted, write } of appends(recorder.steps)) {
      const first = Math.floor(write.position / SECTOR);
      const end = write.bytes.lastIndexOf('\n') + 1;
      const sectors = Math.min(Math.floor((write.position + end - 1) / SECTOR) - first + 1, 6);
      for (let mask = 0; mask < 2 ** sectors; mask += 1) {
        count += 1;
        const image = model.torn(write, (place) => isIn(mask, Math.floor(place / SECTOR) - first));
        await withStore(image, async (_, read) => recorder.expectPoint(read, noted, `sectors ${mask}`));
      }
    }
    expect(count).toBeGreaterThan(50);
  });
});

/** Returns a log with a snapshot followed by three saves. */
async function written(): Promise<{
  readonly log: Buffer;
  readonly live: number;
  readonly points: string[];
}> {
  const place = join(directory, 'written');
  const store = new FileGroupStore(place);
  await store.open(IP);
  await store.save(statesOf(1));
  await store.close();
  let states = new Map(await store.open(IP));
  const live = readFileSync(store.path).length;
  const points = [textOf(states)];
  for (const save of [2, 3, 4]) {
    await store.save(statesOf(save));
    states = new Map([...states, ...statesOf(save)]);
    points.push(textOf(states));
  }
  await store.close();
  const log = readFileSync(store.path);
  return { log: log.subarray(0, log.lastIndexOf('\n') + 1), live, points };
}

/** Expects open to fail with STORE_CORRUPT and leave the log untouched. */
async function expectRefused(log: Buffer, what: string): Promise<void> {
  const place = join(directory, `place-${++places}`);
  mkdirSync(place);
  const store = new FileGroupStore(place);
  writeFileSync(store.path, log);
  for (let time = 0; time < 2; time += 1) {
    await expect(store.open(IP), what).rejects.toMatchObject({ code: 'STORE_CORRUPT' });
  }
  expect(readFileSync(store.path).equals(log), what).toBe(true);
  expect(readdirSync(place), what).toEqual(['groups']);
}

describe("FileGroupStore's log", () => {
  it('is accepted if the last save is truncated, but rejected if the snapshot is truncated', async () => {
    const { log, live, points } = await written();
    for (let length = 0; length <= log.length; length += 1) {
      const cut = log.subarray(0, length);
      if (length < live) {
        await expectRefused(cut, `cut at ${length}`);
        continue;
      }
      const saves = cut.subarray(live).filter((byte) => byte === 10).length;
      await withStore(new Map([['groups', cut]]), async (_, read) =>
        expect(textOf(read), `cut at ${length}`).toBe(points[saves]),
      );
    }
  });

  it('is rejected if any byte changes', async () => {
    const { log } = await written();
    for (let at = 0; at < log.length; at += 1) {
      for (const mask of [1, 0x80, 0xff]) {
        const damaged = Buffer.from(log);
        damaged[at] = (log[at] as number) ^ mask;
        await expectRefused(damaged, `byte ${at} ^ ${mask}`);
      }
    }
  });

  it('is rejected if a line is missing, duplicated or out of order', async () => {
    const { log } = await written();
    const lines = log.toString().split(/(?<=\n)/);
    for (const [at, line] of lines.entries()) {
      // Never remove the final line, because the store cannot detect that the final line is missing.
      if (at < lines.length - 1) await expectRefused(Buffer.from(lines.toSpliced(at, 1).join('')), 'missing');
      await expectRefused(Buffer.from(lines.toSpliced(at, 0, line).join('')), 'twice');
    }
    await expectRefused(Buffer.from(lines.toReversed().join('')), 'reversed');
  });

  it('is rejected if its header has an invalid `format` or the wrong `kind`', async () => {
    const place = join(directory, 'state');
    mkdirSync(place);
    const { encodeLine } = await import('../../../src/stores/file/lines.ts');
    const header = { format: 1, kind: 'groups', ip: IP, groups: 0, nextSequence: 1 };
    for (const wrong of [{ format: 0 }, { kind: 'tail' }]) {
      const line = encodeLine({ generation: 0, sequence: 0 }, { ...header, ...wrong });
      await expectRefused(line, JSON.stringify(wrong));
    }
  });
});

/**
 * Saves repeatedly until disk operation number `failing` is made to fail, then checks that every acknowledged
 * save survives a reopen.
 */
async function failsAt(failing: number): Promise<DiskStep['type'] | null> {
  const recorder = new Recorder(join(directory, `failing-${failing}`));
  let failed: DiskStep['type'] | null = null;
  await recorder.store.open(IP);
  const before = recorder.steps.length;
  disk.note = (step) => {
    recorder.note(step);
    if (recorder.steps.length - before - 1 !== failing) return;
    failed = step.type;
    throw Object.assign(new Error('EIO: as asked'), { code: 'EIO' });
  };
  const expected = { code: 'STORE_FAILED', cause: { code: 'EIO' } };
  try {
    for (;;) await recorder.save();
  } catch (error) {
    expect(error).toMatchObject(expected);
  }
  const noted = { acknowledged: recorder.acknowledged, begun: recorder.begun };
  await expect(recorder.store.save(statesOf(99))).rejects.toMatchObject(expected);
  await expect(recorder.store.save(statesOf(99))).rejects.toMatchObject(expected);
  await recorder.store.close();
  disk.note = null;
  recorder.expectPoint(await recorder.store.open(IP), noted, `failed at ${failing}`);
  await recorder.store.save(statesOf(99));
  await recorder.store.close();
  expect(readdirSync(dirname(recorder.store.path))).toEqual(['groups']);
  return failed;
}

describe('a FileGroupStore save', () => {
  it('fails on any I/O error, and the reopened store still has every acknowledged save', async () => {
    disk.bytesAtOnce = 100_000;
    const failed = new Set<unknown>();
    // Concurrent compaction reorders the disk operations, so repeat until each kind of operation has failed
    // at least once.
    const kinds = ['open', 'write', 'sync', 'rename', 'syncDirectory'];
    for (let step = 0; step < 40 || !kinds.every((kind) => failed.has(kind)); step += 1) {
      failed.add(await failsAt(step));
    }
  });

  it('fails if only some bytes reach the disk, and the reopened store has the previous state', async () => {
    const store = new FileGroupStore(directory);
    await store.open(IP);
    await store.save(statesOf(1));
    disk.bytesAtOnce = 30;
    disk.note = () => {
      throw Object.assign(new Error('ENOSPC: as asked'), { code: 'ENOSPC' });
    };
    await expect(store.save(statesOf(2))).rejects.toMatchObject({ cause: { code: 'ENOSPC' } });
    disk.note = null;
    await expect(store.save(statesOf(2))).rejects.toMatchObject({ code: 'STORE_FAILED' });
    await store.close();
    expect(textOf(await store.open(IP))).toBe(textOf(statesOf(1)));
    await store.close();
  });

  it('fails without touching the disk once an earlier fsync has failed', async () => {
    vi.spyOn(process, 'platform', 'get').mockReturnValue('darwin');
    const store = new FileGroupStore(directory);
    await store.open(IP);
    const steps: string[] = [];
    disk.note = ({ type }) => {
      steps.push(type);
      if (type === 'sync') throw Object.assign(new Error('EIO: as asked'), { code: 'EIO' });
    };
    for (let time = 0; time < 2; time += 1) {
      await expect(store.save(statesOf(1))).rejects.toMatchObject({ cause: { code: 'EIO' } });
    }
    expect(steps).toEqual(['write', 'sync']);
    await store.close();
  });

  it('repairs a truncated log if the save triggers a compaction', async () => {
    const store = new FileGroupStore(directory, { compactAfterBytes: 0 });
    await store.open(IP);
    const { length } = readFileSync(store.path);
    const lost = statesOf(1, 'n'.repeat(200));
    await store.save(lost);
    truncateSync(store.path, length);
    await store.save(statesOf(2));
    await store.close();
    expect(textOf(await store.open(IP))).toBe(textOf(new Map([...lost, ...statesOf(2)])));
    await store.close();
  });
});

describe("FileGroupStore's log compaction", () => {
  it('leaves the log unchanged if another store has taken over the lock', async () => {
    const store = new FileGroupStore(directory, { compactAfterBytes: 0 });
    await store.open(IP);
    const steps: string[] = [];
    disk.note = ({ type }) => {
      steps.push(type);
      if (type === 'sync') rmSync(`${store.path}.lock`);
    };
    const saveOn = async (): Promise<void> => {
      for (let save = 1; ; save += 1) await store.save(statesOf(save));
    };
    await expect(saveOn()).rejects.toMatchObject({
      code: 'STORE_FAILED',
      message: expect.stringContaining('its lock was removed or taken over'),
    });
    await store.close();
    expect(steps).toContain('sync');
    expect(steps).not.toContain('rename');
  });

  it.each(['open', 'sync', 'rename'])(
    'writes nothing after close() resolves, even if close() was called during the `%s` step',
    async (step) => {
      const store = new FileGroupStore(directory, { compactAfterBytes: 0 });
      await store.open(IP);
      let closing: Promise<void> | null = null;
      disk.note = ({ type }) => {
        if (type === step) closing ??= store.close();
      };
      let acknowledged: States = new Map();
      for (let save = 1; closing === null; save += 1) {
        await store.save(statesOf(save));
        acknowledged = new Map([...acknowledged, ...statesOf(save)]);
      }
      await closing;
      const late: string[] = [];
      disk.note = ({ type }) => late.push(type);
      for (let turns = 0; turns < 1_000; turns += 1) await turn();
      expect(late).toEqual([]);
      expect(textOf(await store.open(IP))).toBe(textOf(acknowledged));
      await store.close();
    },
  );
});
