import type { RaftError } from '../core/errors.ts';
import type { StoredState } from '../core/outputs.ts';

/** Persists the term, vote and `promisedMs` of each group on one host. Hosts must never share a store. */
export interface GroupStore {
  /** Whether the contents survive a process restart. */
  readonly durable: boolean;

  /**
   * Opens the store for the host `ip` and loads its contents.
   *
   * @param lost call this if the store detects that another process has taken it over; the host then stops
   * @returns the saved states by group name, in a map that the caller may modify; empty for a new store
   * @throws RaftError `STORE_CORRUPT`, `STORE_IN_USE`, `STORE_MISMATCH` (it belongs to another host),
   *   `STORE_FAILED`
   */
  open(ip: string, lost?: (error: RaftError) => void): Promise<ReadonlyMap<string, StoredState>>;

  /**
   * Replaces the states of the given groups, atomically even across a failure or crash. It must not resolve
   * until they are durable: a lost vote can cause split brain. Concurrent saves must be applied in call
   * order.
   *
   * @param states keyed by group name, which is any string of 1 to 256 characters without control characters
   * @throws RaftError `STORE_FAILED`
   */
  save(states: ReadonlyMap<string, StoredState>): Promise<void>;

  /**
   * Closes the store, which can then be reopened. Idempotent, and safe to call before `open`.
   *
   * It can be called during a `save`, and must not resolve until that save has settled. Otherwise the old save
   * could overwrite a vote that is saved after the next `open`.
   */
  close(): Promise<void>;
}

/** A group store that lasts only as long as this object, like `MemoryStore`. */
export class MemoryGroupStore implements GroupStore {
  readonly durable = false;
  readonly #states = new Map<string, StoredState>();

  async open(): Promise<ReadonlyMap<string, StoredState>> {
    return new Map([...this.#states].map(([name, state]) => [name, { ...state }]));
  }

  async save(states: ReadonlyMap<string, StoredState>): Promise<void> {
    for (const [name, state] of states) this.#states.set(name, { ...state });
  }

  async close(): Promise<void> {}
}
