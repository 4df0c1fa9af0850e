import { stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { assert, checkOption, RaftError } from '../core/errors.js';
import type { StoredState } from '../core/outputs.js';
import type { DataChanges } from '../core/registry/datum.js';
import { copyChanges, type OwnChanges } from '../runtime/store/registry-state.js';
import { makeDirectory, patiently } from './file/files.js';
import { FileLock } from './lock.js';
import { resolveStorePath } from './paths.js';
import { isStoredState, stateOf } from './stored-state.js';

/**
 * A place on disk that only one store of one process uses at a time, thanks to the lock file `<path>.lock`. Its calls run one after the
 * other, because the lock must not be released while a save still runs.
 */
export class LockedPlace<Opened> {
  readonly path: string;
  /** The contents while it is open. */
  opened: Opened | null = null;
  #lock: FileLock | null = null;
  #saving = false;
  #last: Promise<unknown> = Promise.resolve();

  /** @throws RaftError `BAD_OPTION` unless `path` is a string that is not empty */
  constructor(path: string) {
    checkOption('path', isPath(path), 'the path of a file', path);
    this.path = resolveStorePath(path);
  }

  /**
   * Locks the place and loads it. Creates its directory if that is missing.
   *
   * @param lost called if another process takes the place over
   * @throws RaftError `STORE_IN_USE` naming the process that holds it, `STORE_FAILED`, or an error of `load`
   */
  open<T>(
    load: (checkLock: () => Promise<void>) => Promise<readonly [Opened, T]>,
    lost: (error: RaftError) => void = () => {},
  ): Promise<T> {
    return this.#take('open', async () => {
      await makeDirectory(dirname(this.path));
      const lock = await FileLock.acquire(`${this.path}.lock`, () =>
        lost(this.#lockLost('can no longer be used')),
      );
      try {
        const [opened, loaded] = await load(() => this.#check(lock));
        this.#lock = lock;
        this.opened = opened;
        return loaded;
      } catch (error) {
        await lock.release().catch(() => {});
        throw error;
      }
    });
  }

  /**
   * Saves a state and data by `write`, which gets copies of both, so that the caller may change its own.
   *
   * @throws RaftError `STORE_FAILED`, `INTERNAL` if saves overlap or `state` is out of bounds, or an error of `write`
   */
  async save(
    state: StoredState,
    data: DataChanges | undefined,
    write: (opened: Opened, state: StoredState, changes: OwnChanges | null) => Promise<void>,
  ): Promise<void> {
    assert(!this.#saving, 'saves do not overlap');
    assert(isStoredState(state), 'a state to be saved is within its bounds');
    const kept = stateOf(state);
    const changes = data === undefined ? null : copyChanges(data);
    this.#saving = true;
    try {
      await this.write((opened) => write(opened, kept, changes));
    } finally {
      this.#saving = false;
    }
  }

  /**
   * Does `work` after all earlier calls, if the place is open and the lock still held.
   *
   * @throws RaftError `STORE_FAILED`, or an error of `work`
   */
  write(work: (opened: Opened) => Promise<void>): Promise<void> {
    return this.#take('save', async () => {
      const { opened } = this;
      if (opened === null) throw new RaftError('STORE_FAILED', `${this.path} is not open`);
      await this.#check(this.#lock);
      await work(opened);
    });
  }

  /**
   * Calls `letGo` and removes the lock, after all earlier calls are done.
   *
   * @throws RaftError `STORE_FAILED`, after the place is closed
   */
  close(letGo: (opened: Opened) => Promise<void>): Promise<void> {
    return this.#take('close', async () => {
      const { opened } = this;
      this.opened = null;
      if (opened === null) return;
      try {
        await letGo(opened);
      } finally {
        await this.#lock?.release();
      }
    });
  }

  async #check(lock: FileLock | null): Promise<void> {
    if (!(await patiently(() => lock?.isHeld()))) throw this.#lockLost('was not saved');
  }

  #lockLost(effect: string): RaftError {
    return new RaftError('STORE_FAILED', `${this.path} ${effect}: its lock was removed or taken over`);
  }

  #take<T>(what: string, work: () => Promise<T>): Promise<T> {
    const result = this.#last.then(work).catch(async (cause: unknown) => {
      if (cause instanceof RaftError) throw cause;
      const isDirectory = what === 'open' && (await stat(this.path).catch(() => null))?.isDirectory();
      const reason = isDirectory
        ? `it is a directory, but the store needs a file path, such as ${join(this.path, 'raft')}`
        : String(cause);
      throw new RaftError('STORE_FAILED', `cannot ${what} ${this.path}: ${reason}`, { cause });
    });
    this.#last = result.catch(() => {});
    return result;
  }
}

export function isPath(path: unknown): boolean {
  return typeof path === 'string' && path !== '';
}
