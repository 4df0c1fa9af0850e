import { setImmediate as yieldToEventLoop } from 'node:timers/promises';
import type { StoredData } from '../../core/registry/datum.ts';
import { type OwnChanges, RegistryState } from '../../runtime/store/registry-state.ts';
import type { FileUser } from '../permissions.ts';
import { AppendOnlyFile } from './append-only-file.ts';
import { earlierWriteFailed, replaceFile } from './files.ts';
import {
  logPath,
  readData,
  removeObsolete,
  snapshotLines,
  snapshotPath,
  type TailRecord,
} from './generations.ts';
import { encodeHeader, encodeLine } from './lines.ts';

/** The location and owner of the data files. */
export interface DataOptions {
  readonly path: string;
  readonly ip: string;
  readonly user: FileUser;
  /** Compaction starts when the log exceeds both this many bytes and the size of the snapshot. */
  readonly compactAfterBytes: number;
}

/**
 * A `FileStore`'s registry data: a snapshot (the base file) and a log (the tail file), to which each save
 * appends one line. Compaction starts a new generation of both files. Saves go to the new log while the new
 * snapshot is written in the background. Older generations are deleted after the new snapshot is durable.
 */
export class DataFiles {
  readonly #options: DataOptions;
  #data: RegistryState;
  #generation: number;
  #nextSequence: number;
  #log: AppendOnlyFile;
  #snapshotBytes = 0;
  /** The size of the logs found at startup. It is reset to 0 when a new generation begins. */
  #loadedBytes = 0;
  /** The background write of a snapshot, if one is running. */
  #compaction: Promise<void> | null = null;
  #stop = new AbortController();
  #failure: unknown = null;

  private constructor(
    options: DataOptions,
    data: RegistryState,
    generation: number,
    nextSequence: number,
    tail: AppendOnlyFile,
  ) {
    this.#options = options;
    this.#data = data;
    this.#generation = generation;
    this.#nextSequence = nextSequence;
    this.#log = tail;
  }

  static async create(options: DataOptions): Promise<DataFiles> {
    return new DataFiles(options, new RegistryState(), 1, 1, await createLog(options, 1));
  }

  /**
   * Loads the data and rewrites the logs, because a killed process may have left them unsynced. Rewriting
   * also fences off a process that lost the lock, because that process's file descriptor still refers to the
   * old file.
   *
   * @throws RaftError `STORE_CORRUPT`, `STORE_MISMATCH` or `STORE_TOO_NEW`, leaving the files unchanged
   */
  static async load(options: DataOptions, checkLock: () => Promise<void>): Promise<DataFiles> {
    const { path, ip, user } = options;
    const { data, nextSequence, snapshotBytes, first, tails } = await readData(path, ip);
    await checkLock();
    // Delete obsolete files before rewriting the logs, because an unfinished snapshot may have filled the
    // disk.
    await removeObsolete(path, first);
    for (const [at, lines] of tails.slice(0, -1).entries())
      await replaceFile(logPath(path, first + at), [lines], user, checkLock);
    const last = first + tails.length - 1;
    const tail = await AppendOnlyFile.create(logPath(path, last), tails.slice(-1), user, checkLock);
    const files = new DataFiles(options, data, last, nextSequence, tail);
    files.#snapshotBytes = snapshotBytes;
    files.#loadedBytes = tails.reduce((sum, { length }) => sum + length, 0);
    return files;
  }

  copy(): Promise<StoredData> {
    return this.#data.copyIncrementally(yieldToEventLoop);
  }

  /** Validates `changes`. @throws RaftError `INTERNAL` if they are inconsistent with the log */
  check(changes: OwnChanges): void {
    this.#data.check(changes);
  }

  /**
   * Checks that no earlier write has failed. A failed write leaves unknown contents at the end of the files.
   *
   * @throws RaftError `STORE_FAILED`
   */
  checkWritable(): void {
    if (this.#failure !== null) throw earlierWriteFailed(this.#options.path, this.#failure);
  }

  /** Writes `changes` atomically and durably. The caller must first validate them with `check`. */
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
    await this.#abortCompaction();
    await this.#log.close();
  }

  async #append(changes: OwnChanges): Promise<void> {
    const isFull =
      this.#loadedBytes + this.#log.appendedBytes >
      Math.max(this.#options.compactAfterBytes, this.#snapshotBytes);
    if (isFull && this.#compaction === null) {
      await this.#beginGeneration();
      this.#compaction = this.#compactInBackground();
    }
    const record: TailRecord = { committedSeq: this.#data.committedSeq, ...changes };
    const id = { generation: this.#generation, sequence: this.#nextSequence };
    await this.#log.append(encodeLine(id, record));
    this.#nextSequence += 1;
    this.#data.change(changes);
  }

  async #replace(changes: OwnChanges): Promise<void> {
    await this.#abortCompaction();
    this.checkWritable();
    this.#data = this.#data.change(changes);
    await this.#beginGeneration();
    await this.#writeSnapshot();
  }

  /**
   * Creates the next log. The log is created before its snapshot, so that a snapshot never exists without a
   * log.
   */
  async #beginGeneration(): Promise<void> {
    const former = this.#log;
    this.#log = await createLog(this.#options, this.#generation + 1);
    this.#generation += 1;
    this.#loadedBytes = 0;
    await former.close();
  }

  /** Writes this generation's snapshot and deletes older generations. Saves may run concurrently. */
  async #writeSnapshot(): Promise<void> {
    const { path, ip, user } = this.#options;
    const [data, generation] = [this.#data, this.#generation];
    const lines = snapshotLines(generation, ip, data.freeze(), this.#nextSequence, this.#stop.signal);
    try {
      this.#snapshotBytes = await replaceFile(snapshotPath(path, generation), lines, user);
      await removeObsolete(path, generation);
    } finally {
      data.thaw();
    }
  }

  async #compactInBackground(): Promise<void> {
    const { signal } = this.#stop;
    try {
      await this.#writeSnapshot();
    } catch (cause) {
      if (!signal.aborted) this.#failure = cause;
    }
    this.#compaction = null;
  }

  async #abortCompaction(): Promise<void> {
    this.#stop.abort();
    await this.#compaction;
    this.#stop = new AbortController();
  }
}

function createLog({ path, ip, user }: DataOptions, generation: number): Promise<AppendOnlyFile> {
  return AppendOnlyFile.create(logPath(path, generation), [encodeHeader('tail', generation, ip)], user);
}
