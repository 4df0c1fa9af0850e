import { setImmediate as turn } from 'node:timers/promises';
import type { StoredData } from '../../core/registry/datum.js';
import { KeptData, type OwnChanges } from '../../runtime/store/registry-state.js';
import { AppendedFile } from './appended-file.js';
import { replaceFile, unsound } from './files.js';
import { baseOf, linesOfBase, readData, removeFormer, type TailRecord, tailOf } from './generations.js';
import { encodeHeader, encodeLine } from './lines.js';

/** Where the data files are, and the peer that they belong to. */
export interface DataPlace {
  readonly path: string;
  readonly ip: string;
  /** A new generation begins when the changes take more room than this, and than the base file. */
  readonly compactAfterBytes: number;
}

/**
 * The data files of a file store. Each save appends one line to the tail file. When that has grown, a new generation begins: new changes go
 * to its tail file, while its base file is written. Once that is durable, the files of all earlier generations are removed.
 */
export class DataFiles {
  readonly #place: DataPlace;
  #data: KeptData;
  #generation: number;
  #nextSequence: number;
  #tail: AppendedFile;
  #baseBytes = 0;
  /** The length of the tail files that were found at the start, until a new generation begins. */
  #loadedBytes = 0;
  /** The base file that is being written while saves go on. */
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
   * Reads the data, and writes the tail files anew, because the process may have been killed before they were durable. So another process
   * that has lost the lock, but still has the former tail file open, cannot write to the new one.
   *
   * @throws RaftError `STORE_CORRUPT`, `STORE_MISMATCH`, `STORE_TOO_NEW`; then the files have not changed
   */
  static async load(place: DataPlace, checkLock: () => Promise<void>): Promise<DataFiles> {
    const { path, ip } = place;
    const { data, nextSequence, baseBytes, first, tails } = await readData(path, ip);
    await checkLock();
    // This comes first, because an unfinished base file may have filled the disk.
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

  /** @throws RaftError `INTERNAL` if `changes` do not fit */
  check(changes: OwnChanges): void {
    this.#data.check(changes);
  }

  /** @throws RaftError `STORE_FAILED` if an earlier change failed, because it is unknown since where the files end */
  checkSound(): void {
    if (this.#failure !== null) throw unsound(this.#place.path, this.#failure);
  }

  /** Resolves when `changes`, which have passed `check`, are durable. A crash leaves all of them or none. */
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

  /** Creates the next tail file, before the base file, so that no base file ever lacks one. */
  async #beginGeneration(): Promise<void> {
    const former = this.#tail;
    this.#tail = await newTail(this.#place, this.#generation + 1);
    this.#generation += 1;
    this.#loadedBytes = 0;
    await former.close();
  }

  /** Writes the base file of this generation, and removes the files of all earlier ones. Saves may go on meanwhile. */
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
