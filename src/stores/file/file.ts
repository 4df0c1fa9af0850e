/** @module raftbeat/file */

import { createHash } from 'node:crypto';
import { dirname } from 'node:path';
import { RaftError } from '../../core/errors.js';
import type { StoredState } from '../../core/outputs.js';
import type { DataChanges } from '../../core/registry/datum.js';
import { KeptData } from '../../runtime/store/registry-state.js';
import type { RaftStore, Stored } from '../../runtime/store/store.js';
import { parsed } from '../../wire/parse-json.js';
import { LockedPlace } from '../locked-place.js';
import { checkOwner, isStoredState, stateOf } from '../stored-state.js';
import { DataFiles, type DataPlace } from './data.js';
import {
  checkFormat,
  corrupt,
  type FileStoreOptions,
  limitOf,
  readFileOrNull,
  replaceFile,
  rm,
  syncDirectory,
  temporaryOf,
} from './files.js';
import { removeUnused } from './generations.js';

/** The formats of a state file. The second one says that there are data files, which older versions do not know. */
const FORMATS = { withoutData: 1, withData: 2 };
const LAYOUT = /^\{"checksum":"([0-9a-f]{64})","content":(\{.*\})\}\n$/s;

export type { FileStoreOptions } from './files.js';
export { FileGroupStore, type FileGroupStoreOptions } from './groups.js';

interface Opened {
  readonly place: DataPlace;
  data: DataFiles | null;
  /** The state in its file, as JSON; null if that is unknown. */
  saved: string | null;
}

/**
 * Keeps a peer's state in one file, and its data in files beside it. A crash at any moment leaves the former state or the new one (D4). Any
 * other content of a file is an error, and never passes for an empty store.
 *
 * Each save of the state writes the whole file: a temporary file is synced, renamed over the former one, and the directory is synced. The
 * data of the registry is in `<path>.tail.<n>`, to which each save appends a line by one sync, and in `<path>.base.<n>`, which holds what
 * was committed when that tail began. Zeros may follow the last line, as room for the next one. The danger: all these files belong together.
 * Never remove one of them, or replace one by a copy.
 *
 * While open, the store holds the lock file `<path>.lock`, and touches it once a second. The lock of a dead process is taken over: at once
 * if it is known to be dead, else after 5 s without a touch, for example after a reboot, or if it ran in another container or on another
 * host. A store whose lock was taken over, perhaps after a long pause, saves no more, and its node stops. If a worker thread is terminated
 * while its store is open, the store can stay locked until the process ends.
 *
 * The file system must support hard links.
 */
export class FileStore implements RaftStore {
  readonly durable = true;
  readonly #compactAfterBytes: number;
  readonly #place: LockedPlace<Opened>;

  /**
   * @param path the state file, which must not be a symbolic link; `open` creates its directory if it is missing. The store also uses
   *   `<path>.tmp`, and names that begin with `<path>.lock`, `<path>.tail.` or `<path>.base.`
   * @throws RaftError `BAD_OPTION` unless the path is a string that is not empty, and the options are in range
   */
  constructor(path: string, options: FileStoreOptions = {}) {
    this.#compactAfterBytes = limitOf(options);
    this.#place = new LockedPlace(path);
  }

  /** The absolute path of the state file. */
  get path(): string {
    return this.#place.path;
  }

  /**
   * Locks the file and reads it. Everything that it returns is durable, even if the process that saved it was killed half-way.
   *
   * @returns what was saved last, or null if there is no file
   * @throws RaftError `STORE_IN_USE` naming the process that holds it (even if this very store is open), `STORE_CORRUPT`,
   *   `STORE_MISMATCH`, `STORE_TOO_NEW`, `STORE_FAILED`
   */
  open(ip: string, lost?: (error: RaftError) => void): Promise<Stored | null> {
    return this.#place.open(async (checkLock) => {
      const { path } = this;
      const content = await load(path, ip);
      const state = content === null ? null : stateOf(content);
      const place = { path, ip, compactAfterBytes: this.#compactAfterBytes };
      const opened: Opened = { place, data: null, saved: JSON.stringify(state) };
      if (content?.format === FORMATS.withData) opened.data = await DataFiles.load(place, checkLock);
      else await removeUnused(path, ip);
      return [opened, state && opened.data ? { ...state, data: await opened.data.copy() } : state];
    }, lost);
  }

  /**
   * Writes the state, unless only data changes, and then the changes of the data; resolves when all of it is durable.
   *
   * @throws RaftError `STORE_FAILED`, also if the store is not open or has lost its lock, and always after a change of the data has failed;
   *   `INTERNAL` if saves overlap, if `state` is out of bounds, or if `data` would remove committed batches or leave a gap
   */
  save(state: StoredState, data?: DataChanges): Promise<void> {
    return this.#place.save(state, data, async (opened, kept, changes) => {
      opened.data?.checkSound();
      if (changes === null) return this.#saveState(opened, kept);
      // Check this before anything is written, because changes that do not fit must not change the state either.
      (opened.data ?? new KeptData()).check(changes);
      if (opened.data === null) {
        // The first data file must exist before the state file says so.
        opened.data = await DataFiles.create(opened.place);
        opened.saved = null;
      }
      if (opened.saved !== JSON.stringify(kept)) await this.#saveState(opened, kept);
      await opened.data.save(changes);
    });
  }

  /** Notes which batches are committed. Now and then the files are written anew without them, while other saves go on. */
  fold(seq: number): void {
    this.#place.opened?.data?.fold(seq);
  }

  /**
   * Closes the files and removes the lock, after all earlier calls are done.
   *
   * @throws RaftError `STORE_FAILED` if the lock file could not be removed; the store is closed all the same
   */
  close(): Promise<void> {
    return this.#place.close(async ({ data }) => data?.close());
  }

  async #saveState(opened: Opened, state: StoredState): Promise<void> {
    const format = opened.data === null ? FORMATS.withoutData : FORMATS.withData;
    const text = encode({ format, ip: opened.place.ip, ...state });
    opened.saved = null;
    await replaceFile(this.path, [text]);
    opened.saved = JSON.stringify(state);
  }
}

async function load(path: string, ip: string): Promise<Content | null> {
  await rm(temporaryOf(path), { force: true });
  const bytes = await readFileOrNull(path);
  const content = bytes === null ? null : decode(bytes.toString(), path);
  if (content !== null) checkOwner(path, content.ip, ip);
  // A process that was killed between rename and sync has left a state that can be read, but may still be lost. Sync it, because after this
  // call other peers may rely on it.
  await syncDirectory(dirname(path));
  return content;
}

interface Content extends StoredState {
  readonly format: number;
  readonly ip: string;
}

function encode(content: Content): string {
  const text = JSON.stringify(content);
  return `{"checksum":"${sha256(text)}","content":${text}}\n`;
}

function decode(text: string, path: string): Content {
  const [, checksum, sealed] = LAYOUT.exec(text) ?? [];
  // After a crash a damaged store may begin with zeros.
  if (/^(?!\{"checksum":)[^\0]/.test(text))
    throw new RaftError('STORE_CORRUPT', `${path} is no store of raftbeat, but another file`);
  if (sealed === undefined) throw corrupt(path, text === '' ? 'it is empty' : 'it is torn or no state file');
  if (sha256(sealed) !== checksum) throw corrupt(path, 'its checksum is wrong');
  const content = (parsed(sealed) ?? {}) as Partial<Content>;
  checkFormat(path, content.format, FORMATS.withData);
  if (typeof content.ip !== 'string' || !isStoredState(content))
    throw corrupt(path, 'a field is out of bounds');
  return content as Content;
}

function sha256(text: string): string {
  return createHash('sha256').update(text).digest('hex');
}
