import { access, rm, writeFile } from 'node:fs/promises';
import type { RaftStore } from '../runtime/store/store.ts';
import { FILE_MODE } from '../stores/permissions.ts';

/**
 * An empty file beside the store, which says that the store's holder is only finishing a scheduled run. It lets a
 * replacement wait for a run of any length, while a second process that was started by mistake still fails quickly.
 * The file only affects that wait, so its errors are ignored.
 */
export class StopNotice {
  readonly #path: string;
  /** Keeps the writes and removals in order. */
  #queue: Promise<void> = Promise.resolve();
  /** True at first, because a process that was killed leaves its notice behind. */
  #mayExist = true;

  /** Returns null for a store that has no file. */
  static beside(store: RaftStore | undefined): StopNotice | null {
    const path: unknown = Object(store).path;
    return typeof path === 'string' ? new StopNotice(`${path}.stopping`) : null;
  }

  private constructor(path: string) {
    this.#path = path;
  }

  isPosted(): Promise<boolean> {
    return access(this.#path).then(
      () => true,
      () => false,
    );
  }

  post(): void {
    this.#mayExist = true;
    this.#enqueue(() => writeFile(this.#path, '', { mode: FILE_MODE }));
  }

  /** Call this only after this process has held the store, or it would remove the holder's notice. */
  remove(): Promise<void> {
    if (this.#mayExist) this.#enqueue(() => rm(this.#path, { force: true }));
    this.#mayExist = false;
    return this.#queue;
  }

  #enqueue(change: () => Promise<void>): void {
    this.#queue = this.#queue.then(change).catch(() => {});
  }
}
