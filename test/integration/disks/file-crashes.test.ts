import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { setImmediate as turn } from 'node:timers/promises';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import type { StoredState } from '../../../src/core/outputs.ts';
import type { Base, Batch, DataChanges, StoredDatum } from '../../../src/core/registry/datum.ts';
import type { Stored } from '../../../src/runtime/store/store.ts';
import { FileStore } from '../../../src/stores/file/file.ts';
import { makeDirectory } from '../../support/temp-directory.ts';
import { appends, crashes, isIn, type NotedStep } from './crashes.ts';
import { DiskModel, type DiskWrite, type Image } from './images.ts';
import { disk } from './recorded-disk.ts';

const SECTOR = 512;

vi.mock('node:fs/promises', async (original) => {
  const { recorded } = await import('./recorded-disk.ts');
  return recorded(await original(), (name) => name.startsWith('state'));
});

const IP = 'a:1';

/** The expected store contents after a save. */
interface Point {
  readonly state: StoredState | null;
  readonly data: string;
}

interface Noted extends NotedStep {
  readonly committedSeq: number;
}

let directory: string;
let path: string;
let removeDirectory: () => Promise<void>;
let places = 0;

beforeEach(async () => {
  [directory, removeDirectory] = await makeDirectory();
  path = join(directory, 'state');
});
afterEach(async () => {
  disk.note = null;
  await removeDirectory();
});

const state = (term: number): StoredState => ({ term, voteFor: null, promisedMs: 0 });

function batch(seq: number, term = 1, more = ''): Batch {
  const key = `k${seq % 3}`;
  return {
    revision: { term, seq },
    ops: [{ key, value: seq % 5 === 0 ? null : `"${term}.${seq}${more}"`, timestamp: seq }],
  };
}

function snapshotAt(seq: number): Base {
  const datum: StoredDatum = {
    key: 'k0',
    value: `"base ${seq}"`,
    timestamp: seq,
    revision: { term: 1, seq },
  };
  return { revision: datum.revision, stampFloor: seq, datums: new Map([['k0', datum]]) };
}

/**
 * Merges the whole log into the snapshot's data, so that comparisons do not depend on compaction progress.
 */
function pointOf(read: Stored | null): Point {
  if (read === null) return { state: null, data: '' };
  const { term, voteFor, promisedMs } = read;
  const datums = new Map(read.data?.base.datums ?? []);
  let revision = read.data?.base.revision ?? { term: 0, seq: 0 };
  for (const batch of read.data?.tail ?? []) {
    expect(batch.revision.seq).toBe(revision.seq + 1);
    revision = batch.revision;
    for (const { key, value, timestamp } of batch.ops) {
      if (value === null) datums.delete(key);
      else datums.set(key, { key, value, timestamp, revision });
    }
  }
  const data = revision.seq === 0 ? '' : JSON.stringify([revision, [...datums].sort()]);
  return { state: { term, voteFor, promisedMs }, data };
}

/** A store that records each disk operation, along with how many saves had been acknowledged by then. */
class Recorder {
  readonly steps: Noted[] = [];
  readonly points: Point[] = [{ state: null, data: '' }];
  readonly store = new FileStore(path, { compactAfterBytes: 0 });
  #acknowledged = 0;
  #committedSeq = 0;

  constructor() {
    disk.note = (step) => {
      const [acknowledged, begun] = [this.#acknowledged, this.points.length - 1];
      this.steps.push({ step, acknowledged, begun, committedSeq: this.#committedSeq });
    };
  }

  /** Saves `changes`. `data` is the complete expected content afterwards. */
  async save(term: number, changes: DataChanges | undefined, data: DataChanges): Promise<void> {
    const tail = data.append ?? [];
    const base = data.base ?? { revision: { term: 0, seq: 0 }, stampFloor: 0, datums: new Map() };
    this.points.push(pointOf({ ...state(term), data: { base, tail } }));
    await this.store.save(state(term), changes);
    this.#acknowledged = this.points.length - 1;
  }

  fold(seq: number): void {
    this.#committedSeq = seq;
    this.store.fold(seq);
  }

  /** Waits until the first compaction has deleted the old files. */
  async compacted(): Promise<void> {
    const isOver = (): boolean =>
      this.steps.some(({ step }) => step.type === 'remove' && step.name.includes('.tail.'));
    while (!isOver()) await turn();
  }
}

/**
 * Makes every kind of save before, during and after compactions, and records the disk operations. `more` pads
 * the values.
 */
async function record(more = ''): Promise<Recorder> {
  const recorder = new Recorder();
  const { store } = recorder;
  const [one, two, three, other, four, five] = [
    batch(1, 1, more),
    batch(2, 1, more),
    batch(3, 1, more),
    batch(3, 2, more),
    batch(4, 2, more),
    batch(5, 2, more),
  ];
  await store.open(IP);
  await recorder.save(1, undefined, {});
  await recorder.save(1, { append: [one, two] }, { append: [one, two] });
  await recorder.save(2, { append: [three] }, { append: [one, two, three] });
  recorder.fold(2);
  const compacted = recorder.compacted();
  const changed = [one, two, other, four];
  await recorder.save(2, { cutFrom: 3, append: [other, four] }, { append: changed });
  await compacted;
  await recorder.save(2, { append: [five] }, { append: [...changed, five] });
  const next = snapshotAt(10);
  await recorder.save(3, { base: next, append: [batch(11)] }, { base: next, append: [batch(11)] });
  await recorder.save(3, { append: [batch(12)] }, { base: next, append: [batch(11), batch(12)] });
  recorder.fold(11);
  const last = snapshotAt(20);
  await recorder.save(4, { base: last }, { base: last });
  await recorder.save(4, { append: [batch(21)] }, { base: last, append: [batch(21)] });
  await store.close();
  disk.note = null;
  return recorder;
}

/** Runs `work` with a store opened on `image`. */
async function withStore<T>(
  image: Image,
  work: (store: FileStore, read: Stored | null) => Promise<T>,
): Promise<T> {
  const place = join(directory, `place-${++places}`, 'state');
  mkdirSync(dirname(place));
  for (const [name, content] of image) writeFileSync(join(dirname(place), name), content);
  const store = new FileStore(place, { compactAfterBytes: 0 });
  try {
    return await work(store, await store.open(IP));
  } finally {
    await store.close();
    rmSync(dirname(place), { recursive: true });
  }
}

/**
 * Checks the contents read after a crash. The election state must match either the last acknowledged save or
 * a save in progress. The same is true of the registry data. The data must not be newer than the election
 * state.
 */
function expectPoint(read: Stored | null, { points }: Recorder, noted: Noted, what: string): void {
  const possible = points.slice(noted.acknowledged, noted.begun + 1);
  const { state, data } = pointOf(read);
  const states = possible.map((point) => JSON.stringify(point.state));
  const datas = possible.map((point) => point.data);
  expect(states, what).toContain(JSON.stringify(state));
  expect(datas, what).toContain(data);
  expect(datas.indexOf(data), what).toBeLessThanOrEqual(states.lastIndexOf(JSON.stringify(state)));
  const isSwap = possible.length > 1 && datas.at(-1)?.includes('base') === true;
  if (!isSwap && read?.data?.tail.length) {
    const { seq } = read.data.base.revision;
    const isOfBase = [10, 20].includes(seq);
    expect(
      isOfBase || seq <= noted.committedSeq,
      `${what}: an uncommitted batch must not be in the snapshot`,
    ).toBe(true);
  }
}

describe('FileStore with registry data, after a crash', () => {
  it('contains either all or none of an interrupted save', async () => {
    const recorder = await record();
    let count = 0;
    for (const [image, noted, what] of crashes(recorder.steps)) {
      count += 1;
      await withStore(image, async (store, read) => {
        expectPoint(read, recorder, noted, what);
        const tail = read?.data?.tail ?? [];
        const seq = (tail.at(-1) ?? read?.data?.base)?.revision.seq ?? 0;
        await store.save(state(9), { append: [batch(seq + 1, 9)] });
        await store.close();
        const again = await store.open(IP);
        expect(again?.term, what).toBe(9);
        expect(again?.data?.tail.at(-1), what).toEqual(batch(seq + 1, 9));
      });
    }
    expect(count).toBeGreaterThan(50);
  });

  it('keeps acknowledged saves if the last write was cut short at any byte', async () => {
    const recorder = await record();
    let count = 0;
    for (const { model, noted, write } of appends(recorder.steps)) {
      const { bytes, position } = write;
      const line = bytes.indexOf('\n') + 1;
      for (const length of [...Array(line).keys(), line, line + SECTOR]) {
        count += 1;
        const image = model.torn(write, (place) => place < position + length);
        await withStore(image, async (_, read) => expectPoint(read, recorder, noted, `torn at ${length}`));
      }
    }
    expect(count).toBeGreaterThan(300);
  });

  it('keeps acknowledged saves even if only some sectors were written', async () => {
    const recorder = await record('v'.repeat(2 * SECTOR));
    let count = 0;
    for (const { model, noted, write } of appends(recorder.steps)) {
      const first = Math.floor(write.position / SECTOR);
      const line = write.bytes.indexOf('\n') + 1;
      const sectors = Math.floor((write.position + line - 1) / SECTOR) - first + 1;
      for (let mask = 0; mask < 2 ** sectors; mask += 1) {
        count += 1;
        const image = model.torn(write, (place) => isIn(mask, Math.floor(place / SECTOR) - first));
        await withStore(image, async (_, read) => expectPoint(read, recorder, noted, `sectors ${mask}`));
      }
    }
    expect(count).toBeGreaterThan(50);
  });

  it('survives a second crash during recovery', async () => {
    const recorder = await record();
    const model = new DiskModel();
    const append = recorder.steps.findLast(({ step }) => step.type === 'write') as Noted & {
      step: DiskWrite;
    };
    for (const { step } of recorder.steps.slice(0, recorder.steps.indexOf(append))) model.take(step);
    const { position = 0 } = append.step;
    const torn = new Map(model.torn(append.step, (place) => place < position + 30));
    torn
      .set('state.base.9.tmp', Buffer.from('half a ba'))
      .set('state.tail.1', Buffer.from('of a former generation'));
    const recoverySteps: Noted[] = [];
    const before = await withStore(torn, async (_, read) => pointOf(read));
    disk.note = (step) => recoverySteps.push({ ...append, step });
    await withStore(torn, async () => {
      disk.note = null;
    });
    const recovering = new DiskModel(torn);
    for (const { step } of recoverySteps) {
      recovering.take(step);
      for (const image of recovering.images()) {
        await withStore(image, async (_, read) => expect(pointOf(read)).toEqual(before));
      }
    }
    expect(recoverySteps.filter(({ step }) => step.type === 'rename')).toHaveLength(1);
    expect(recoverySteps.filter(({ step }) => step.type === 'remove').length).toBeGreaterThanOrEqual(2);
  });
});

it('if a FileStore loses its lock during open(), the files of the new lock owner stay intact', async () => {
  const store = new FileStore(join(directory, 'state'));
  await store.open(IP);
  await store.save(
    { term: 1, voteFor: null, promisedMs: 0 },
    { append: [{ revision: { term: 1, seq: 1 }, ops: [] }] },
  );
  await store.close();
  const steps: string[] = [];
  disk.note = ({ type }) => {
    steps.push(type);
    if (type === 'sync') rmSync(`${store.path}.lock`);
  };
  await expect(store.open(IP)).rejects.toMatchObject({ code: 'STORE_FAILED' });
  expect(steps).not.toContain('rename');
});
