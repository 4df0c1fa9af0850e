import type { RaftError } from '../../core/errors.js';
import type { StoredState } from '../../core/outputs.js';
import type { DataChanges, StoredData } from '../../core/registry/datum.js';

/** The contents of a store: the state, and the data of the registry if it ever held any. */
export interface Stored extends StoredState {
  readonly data?: StoredData;
}

/** Keeps the term, the vote and the data of one peer. Never give two peers the same store. */
export interface RaftStore {
  /** Whether saved data survives the end of the process. */
  readonly durable: boolean;

  /**
   * Opens the store for the peer `ip` and reads it.
   *
   * @param lost must be called if another process takes the store over, where the store can notice that: this peer then stops
   * @returns what was saved last, or null if nothing was ever saved. The base may be older than the last `fold`, if the tail continues it
   * @throws RaftError `STORE_CORRUPT`, `STORE_IN_USE`, `STORE_MISMATCH` (it belongs to another ip), `STORE_TOO_NEW` (a newer
   * version of raftbeat wrote it), `STORE_FAILED`
   */
  open(ip: string, lost?: (error: RaftError) => void): Promise<Stored | null>;

  /**
   * Replaces the saved state, and changes the data. Must resolve only when all of it is durable: a peer that forgets its vote can make two
   * leaders possible. If it rejects, or the process dies meanwhile, the store holds the former or the new state, and the former or the new
   * data, but never new data with the former state. Calls do not overlap. Only a store with `fold` gets `data`.
   *
   * @throws RaftError `STORE_FAILED`
   */
  save(state: StoredState, data?: DataChanges): Promise<void>;

  /**
   * Called when all batches up to `seq` are committed. The store may now move them from the tail into the base, whenever it likes and
   * without a sync. But a batch may leave the durable tail only when a base with it is durable. Must not throw: the next `save` reports
   * a failure. A store without this method keeps no data.
   */
  fold?(seq: number): void;

  /** Closes the store; it can be opened again. Safe to call more than once, even if it was never opened. */
  close(): Promise<void>;
}
