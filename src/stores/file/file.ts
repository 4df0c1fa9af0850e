/** @module raftbeat/file */

import { dirname } from 'node:path';
import type { RaftError } from '../../core/errors.ts';
import type { StoredState } from '../../core/outputs.ts';
import type { DataChanges } from '../../core/registry/datum.ts';
import type { StoredResults } from '../../runtime/store/kept-results.ts';
import { RegistryState } from '../../runtime/store/registry-state.ts';
import type { RaftStore, Stored } from '../../runtime/store/store.ts';
import type { StoredVoters, Voters } from '../../runtime/store/stored-voters.ts';
import { LockedPath } from '../locked-path.ts';
import { checkStorePath } from '../paths.ts';
import { resultsFileOf } from '../results-file.ts';
import { checkOwner, stateOf } from '../stored-state.ts';
import { DataFiles, type DataOptions } from './data.ts';
import {
  compactionThreshold,
  type FileStoreOptions,
  readFileOrNull,
  replaceSmallFile,
  rm,
  syncDirectory,
  tempPath,
} from './files.ts';
import { removeUnused } from './generations.ts';
import { type Content, decode, encode, FORMATS } from './state-file.ts';

export type { FileStoreOptions } from './files.ts';
export { FileGroupStore, type FileGroupStoreOptions } from './groups.ts';

interface Opened {
  readonly options: DataOptions;
  data: DataFiles | null;
  /** The state on disk as JSON; null if unknown. */
  saved: string | null;
  /** The last state that was loaded or saved; null while the store is empty. */
  state: StoredState | null;
  voters: Voters;
}

/**
 * Stores a node's term and vote in one checksummed file, and its registry data in files next to it. A crash
 * leaves either the old state or the new one. A damaged file is reported, and never mistaken for an empty
 * store.
 *
 * The state file is replaced atomically. Registry data consists of a snapshot, `<path>.base.<n>`, and a log,
 * `<path>.tail.<n>`, to which each save appends one line with one sync. These files form a unit: never delete
 * any of them, and never restore any of them from a backup.
 *
 * An open store holds the lock file `<path>.lock` and updates its modification time every second. If the
 * lock's owner is known to be dead, the lock is taken over immediately. If the owner cannot be checked (in
 * another container, on another host, or after a reboot), the lock is taken over after 5 s without an update.
 * A store that loses its lock, for example during a long pause, rejects further saves, and its node stops.
 * Terminating a worker thread that has the store open can leave it locked until the process exits.
 *
 * The file system must support hard links. New files get mode 600, and new directories 700. If root opens
 * another user's store, new files belong to that user.
 *
 * @example
 * ```ts
 * import { fromEnv } from 'raftbeat/env';
 * import { FileStore } from 'raftbeat/file';
 *
 * const raft = fromEnv({ store: new FileStore('/var/lib/billing/raft') }); // one path per node
 * ```
 */
export class FileStore implements RaftStore {
  readonly durable = true;
  readonly #compactAfterBytes: number;
  readonly #locked: LockedPath<Opened>;

  /**
   * @param path the state file, not a directory or a symbolic link. `open` creates missing parent
   *   directories. The store also uses `<path>.tmp` and names starting with `<path>.lock`, `<path>.tail.`,
   *   `<path>.base.` or `<path>.results`. On Windows, a colon in a name becomes `%3A`.
   * @throws RaftError `BAD_OPTION` for an empty path or an invalid option, or outside development for a relative path
   */
  constructor(path: string, options: FileStoreOptions = {}) {
    this.#compactAfterBytes = compactionThreshold('FileStore', options);
    checkStorePath('FileStore', 'file', path);
    this.#locked = new LockedPath(path);
  }

  /** The absolute path of the state file. */
  get path(): string {
    return this.#locked.path;
  }

  /** @internal */
  get internalResults(): StoredResults {
    return resultsFileOf(this.#locked);
  }

  /** @internal */
  get internalVoters(): StoredVoters {
    const replace = (ids: Voters): Promise<void> =>
      this.#locked.write(async (opened) => {
        opened.voters = ids;
        if (opened.state !== null) await this.#saveState(opened, opened.state);
      });
    return { ids: this.#locked.opened?.voters, replace };
  }

  /**
   * Locks and loads the store. The result is durable, even if the previous process was killed during a save.
   *
   * It looks for the lock's owner in `/proc` on Linux, through a socket in `/tmp` on macOS, and through a named
   * pipe on Windows. If that socket is deleted, a paused owner can lose its lock after 5 s.
   *
   * @returns the last saved state, or null for a new store
   * @throws RaftError `STORE_IN_USE` with the owner's pid (even if this instance is the owner),
   *   `STORE_CORRUPT`, `STORE_MISMATCH`, `STORE_TOO_NEW`, `STORE_FAILED`
   */
  open(ip: string, lost?: (error: RaftError) => void): Promise<Stored | null> {
    return this.#locked.open(async (checkLock, user) => {
      const { path } = this;
      const content = await load(path, ip);
      const state = content === null ? null : stateOf(content);
      const options = { path, ip, user, compactAfterBytes: this.#compactAfterBytes };
      const opened: Opened = {
        options,
        data: null,
        saved: JSON.stringify(state),
        state,
        voters: content?.voters,
      };
      if (content?.format === FORMATS.withData) opened.data = await DataFiles.load(options, checkLock);
      else await removeUnused(path, ip);
      return [opened, state && opened.data ? { ...state, data: await opened.data.copy() } : state];
    }, lost);
  }

  /**
   * Writes the state and then the data changes, and resolves once both are durable.
   *
   * @throws RaftError `STORE_FAILED` on an I/O error, if the store is closed or has lost its lock, or after a
   *   failed data write; `INTERNAL` if saves overlap, `state` is invalid, or `data` would drop committed
   *   batches or leave a gap
   */
  save(state: StoredState, data?: DataChanges): Promise<void> {
    return this.#locked.save(state, data, async (opened, kept, changes) => {
      opened.data?.checkWritable();
      if (changes === null) return this.#saveState(opened, kept);
      // Validate first, so that invalid changes leave the state untouched too.
      (opened.data ?? new RegistryState()).check(changes);
      if (opened.data === null) {
        // Create the first data file before writing the state file that refers to it.
        opened.data = await DataFiles.create(opened.options);
        opened.saved = null;
      }
      if (opened.saved !== JSON.stringify(kept)) await this.#saveState(opened, kept);
      await opened.data.save(changes);
    });
  }

  /**
   * Marks batches up to `seq` as committed, so that the next background compaction applies them to the
   * snapshot.
   */
  fold(seq: number): void {
    this.#locked.opened?.data?.fold(seq);
  }

  /**
   * Waits for pending calls, closes the files and releases the lock.
   *
   * @throws RaftError `STORE_FAILED` if the lock file cannot be removed; the store is still closed
   */
  close(): Promise<void> {
    return this.#locked.close(async ({ data }) => data?.close());
  }

  async #saveState(opened: Opened, state: StoredState): Promise<void> {
    const format = opened.data === null ? FORMATS.withoutData : FORMATS.withData;
    const text = encode({ format, ip: opened.options.ip, ...state, voters: opened.voters });
    opened.saved = null;
    await replaceSmallFile(this.path, text, opened.options.user);
    opened.saved = JSON.stringify(state);
    opened.state = state;
  }
}

async function load(path: string, ip: string): Promise<Content | null> {
  await rm(tempPath(path), { force: true });
  const bytes = await readFileOrNull(path);
  const content = bytes === null ? null : decode(bytes.toString(), path);
  if (content !== null) checkOwner(path, content.ip, ip);
  // If a process was killed between rename and sync, its state is readable but not durable. Sync it before
  // peers rely on it.
  await syncDirectory(dirname(path));
  return content;
}
