import { stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { assert, RaftError } from '../core/errors.ts';
import type { StoredState } from '../core/outputs.ts';
import type { DataChanges } from '../core/registry/datum.ts';
import { reasonOf } from '../runtime/reason.ts';
import { copyChanges, type OwnChanges } from '../runtime/store/registry-state.ts';
import { makeDirectory, retryWhileBusy } from './file/files.ts';
import { FileLock } from './lock.ts';
import { resolveStorePath } from './paths.ts';
import { type FileUser, userToKeep } from './permissions.ts';
import { isStoredState, stateOf } from './stored-state.ts';

/**
 * Gives one store exclusive use of a path through the lock file `<path>.lock`. Calls are serialized, so that
 * the lock is never released during a save.
 */
export class LockedPath<Opened> {
  readonly path: string;
  /** The store's open resources; null while it is closed. */
  opened: Opened | null = null;
  #lock: FileLock | null = null;
  #saving = false;
  #last: Promise<unknown> = Promise.resolve();

  constructor(path: string) {
    this.path = resolveStorePath(path);
  }

  /**
   * Creates the parent directory, acquires the lock and calls `load`.
   *
   * @param lost called if the lock is removed or taken over
   * @throws RaftError `STORE_IN_USE` with the owner's pid, `STORE_FAILED`, or an error from `load`
   */
  open<T>(
    load: (checkLock: () => Promise<void>, user: FileUser) => Promise<readonly [Opened, T]>,
    lost: (error: RaftError) => void = () => {},
  ): Promise<T> {
    return this.#enqueue('open', async () => {
      await makeDirectory(dirname(this.path));
      const user = await userToKeep(this.path);
      const onLost = (): void => lost(this.#lockLost('can no longer be used'));
      const lock = await FileLock.acquire(`${this.path}.lock`, onLost, user);
      try {
        const [opened, loaded] = await load(() => this.#check(lock), user);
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
   * Calls `write` with copies of the state and data, so that the caller may reuse its objects.
   *
   * @throws RaftError `STORE_FAILED`, `INTERNAL` if saves overlap or `state` is invalid, or an error from
   *   `write`
   */
  async save(
    state: StoredState,
    data: DataChanges | undefined,
    write: (opened: Opened, state: StoredState, changes: OwnChanges | null) => Promise<void>,
  ): Promise<void> {
    assert(!this.#saving, 'saves do not overlap');
    assert(isStoredState(state), 'the state to save must be valid');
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
   * Runs `work` after all pending calls, provided that the store is open and still holds the lock.
   *
   * @throws RaftError `STORE_FAILED`, or an error from `work`
   */
  write(work: (opened: Opened) => Promise<void>): Promise<void> {
    return this.#enqueue('save', async () => {
      const { opened } = this;
      if (opened === null) throw new RaftError('STORE_FAILED', `${this.path} is not open`);
      await this.#check(this.#lock);
      await work(opened);
    });
  }

  /**
   * Waits for pending calls, calls `dispose` and releases the lock.
   *
   * @throws RaftError `STORE_FAILED`; the store is still closed
   */
  close(dispose: (opened: Opened) => Promise<void>): Promise<void> {
    return this.#enqueue('close', async () => {
      const { opened } = this;
      this.opened = null;
      if (opened === null) return;
      try {
        await dispose(opened);
      } finally {
        await this.#lock?.release();
      }
    });
  }

  async #check(lock: FileLock | null): Promise<void> {
    if (!(await retryWhileBusy(() => lock?.isHeld()))) throw this.#lockLost('was not saved');
  }

  #lockLost(effect: string): RaftError {
    return new RaftError('STORE_FAILED', `${this.path} ${effect}: its lock was removed or taken over`);
  }

  #enqueue<T>(operation: string, work: () => Promise<T>): Promise<T> {
    const result = this.#last.then(work).catch(async (cause: unknown) => {
      if (cause instanceof RaftError) throw cause;
      const isDirectory = operation === 'open' && (await stat(this.path).catch(() => null))?.isDirectory();
      const reason = isDirectory
        ? `it is a directory, but the store needs a file path, such as ${join(this.path, 'raft')}`
        : reasonOf(cause);
      throw new RaftError('STORE_FAILED', `cannot ${operation} ${this.path}: ${reason}`, { cause });
    });
    this.#last = result.catch(() => {});
    return result;
  }
}
