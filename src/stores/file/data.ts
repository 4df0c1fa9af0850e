import { setImmediate as turn } from 'node:timers/promises';
import type { StoredData } from '../../core/registry/datum.js';
import { KeptData, type OwnChanges } from '../../runtime/store/registry-state.js';
import { AppendedFile } from './appended-file.js';
import { replaceFile, unsound } from './files.js';
import { baseOf, linesOfBase, readData, removeFormer, type TailRecord, tailOf } from './generations.js';
import { encodeHeader, encodeLine } from './lines.js';

/** The location and owner of the data files. */
export interface DataPlace {
  readonly path: string;
  readonly ip: string;
  /** Compaction starts when the log is larger than both this and the snapshot. */
  readonly compactAfterBytes: number;
}

/**
 * A `FileStore`'s registry data: a snapshot (the base file) and a log (the tail file), to which each save appends one line.
 * Compaction starts a new generation, whose log receives the saves while its snapshot is written in the background. Older
 * generations are deleted once that snapshot is durable.
 */
export class DataFiles {
  readonly #place: DataPlace;
  #data: KeptData;
  #generation: number;
  #nextSequence: number;
  #tail: AppendedFile;
  #baseBytes = 0;
  /** The size of the logs found at startup; reset by the next generation. */
  #loadedBytes = 0;
  /** The background write of a snapshot, if one is running. */
  #writing: Promise<void> | null = null;
  #stop = new AbortController();
  #failure: unknown = null;

  private constructor(
    place: DataPlace,
    data: KeptData,
    generation: number,
    nextSequence: number,
    tail: AppendedFile,
  ) {
    this.#place = place;
    this.#data = data;
    this.#generation = generation;
    this.#nextSequence = nextSequence;
    this.#tail = tail;
  }

  static async create(place: DataPlace): Promise<DataFiles> {
    return new DataFiles(place, new KeptData(), 1, 1, await newTail(place, 1));
  }

  /**
   * Loads the data and rewrites the logs, which a killed process may have left unsynced. Rewriting also fences off a process
   * that lost the lock: its open descriptor refers to the old file.
   *
   * @throws RaftError `STORE_CORRUPT`, `STORE_MISMATCH` or `STORE_TOO_NEW`, leaving the files unchanged
   */
  static async load(place: DataPlace, checkLock: () => Promise<void>): Promise<DataFiles> {
    const { path, ip } = place;
    const { data, nextSequence, baseBytes, first, tails } = await readData(path, ip);
    await checkLock();
    // Delete first, because an unfinished snapshot may have filled the disk.
    await removeFormer(path, first);
    for (const [at, lines] of tails.slice(0, -1).entries())
      await replaceFile(tailOf(path, first + at), [lines], checkLock);
    const last = first + tails.length - 1;
    const tail = await AppendedFile.create(tailOf(path, last), tails.slice(-1), checkLock);
    const files = new DataFiles(place, data, last, nextSequence, tail);
    files.#baseBytes = baseBytes;
    files.#loadedBytes = tails.reduce((sum, { length }) => sum + length, 0);
    return files;
  }

  copy(): Promise<StoredData> {
    return this.#data.copyInTurns(turn);
  }

  /** @throws RaftError `INTERNAL` if `changes` are inconsistent with the log */
  check(changes: OwnChanges): void {
    this.#data.check(changes);
  }

  /** @throws RaftError `STORE_FAILED` after a failed write, which leaves the end of the files undefined */
  checkSound(): void {
    if (this.#failure !== null) throw unsound(this.#place.path, this.#failure);
  }

  /** Writes `changes` atomically and durably. They must have passed `check`. */
  async save(changes: OwnChanges): Promise<void> {
    try {
      await (changes.base === undefined ? this.#append(changes) : this.#replace(changes));
    } catch (cause) {
      this.#failure = cause;
      throw cause;
    }
  }

  fold(seq: number): void {
    this.#data.fold(seq);
  }

  async close(): Promise<void> {
    await this.#stopWriting();
    await this.#tail.close();
  }

  async #append(changes: OwnChanges): Promise<void> {
    const isFull =
      this.#loadedBytes + this.#tail.grown > Math.max(this.#place.compactAfterBytes, this.#baseBytes);
    if (isFull && this.#writing === null) {
      await this.#beginGeneration();
      this.#writing = this.#writeMeanwhile();
    }
    const record: TailRecord = { committedSeq: this.#data.committedSeq, ...changes };
    const place = { generation: this.#generation, sequence: this.#nextSequence };
    await this.#tail.append(encodeLine(place, record));
    this.#nextSequence += 1;
    this.#data.change(changes);
  }

  async #replace(changes: OwnChanges): Promise<void> {
    await this.#stopWriting();
    this.checkSound();
    this.#data = this.#data.change(changes);
    await this.#beginGeneration();
    await this.#writeBase();
  }

  /** Creates the next log. It precedes its snapshot, so that a snapshot never exists without a log. */
  async #beginGeneration(): Promise<void> {
    const former = this.#tail;
    this.#tail = await newTail(this.#place, this.#generation + 1);
    this.#generation += 1;
    this.#loadedBytes = 0;
    await former.close();
  }

  /** Writes this generation's snapshot and deletes older generations. Saves may run concurrently. */
  async #writeBase(): Promise<void> {
    const { path, ip } = this.#place;
    const [data, generation] = [this.#data, this.#generation];
    const lines = linesOfBase(generation, ip, data.freeze(), this.#nextSequence, this.#stop.signal);
    try {
      this.#baseBytes = await replaceFile(baseOf(path, generation), lines);
      await removeFormer(path, generation);
    } finally {
      data.thaw();
    }
  }

  async #writeMeanwhile(): Promise<void> {
    const { signal } = this.#stop;
    try {
      await this.#writeBase();
    } catch (cause) {
      if (!signal.aborted) this.#failure = cause;
    }
    this.#writing = null;
  }

  async #stopWriting(): Promise<void> {
    this.#stop.abort();
    await this.#writing;
    this.#stop = new AbortController();
  }
}

function newTail({ path, ip }: DataPlace, generation: number): Promise<AppendedFile> {
  return AppendedFile.create(tailOf(path, generation), [encodeHeader('tail', generation, ip)]);
}
