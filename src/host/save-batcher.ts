import type { RaftError } from '../core/errors.ts';
import type { StoredState } from '../core/outputs.ts';
import { stored } from '../runtime/errors.ts';
import type { GroupStore } from './group-store.ts';

interface SaveBatch {
  readonly states: Map<string, StoredState>;
  readonly done: Promise<void>;
}

/**
 * Batches the saves of many groups. One write runs at a time, and all states that arrive in the meantime are
 * combined into the next write.
 */
export class SaveBatcher {
  readonly #store: Pick<GroupStore, 'save'>;
  #next: SaveBatch | null = null;
  #last: Promise<void> = Promise.resolve();
  #error: RaftError | null = null;

  constructor(store: Pick<GroupStore, 'save'>) {
    this.#store = store;
  }

  /**
   * Saves the state of `group`. Wait for the group's previous save to finish before you call this again.
   *
   * @throws RaftError `STORE_FAILED`, or the RaftError of the store
   */
  save(group: string, state: StoredState): Promise<void> {
    this.#next ??= this.#begin();
    this.#next.states.set(group, state);
    return this.#next.done;
  }

  /** Starts no more writes, because the store is closing. Queued saves reject with `error`. */
  stop(error: RaftError): void {
    this.#error = error;
  }

  #begin(): SaveBatch {
    const states = new Map<string, StoredState>();
    const done = this.#last.then(() => {
      this.#next = null;
      if (this.#error !== null) throw this.#error;
      return stored(() => this.#store.save(states));
    });
    this.#last = done.catch(() => {});
    return { states, done };
  }
}
