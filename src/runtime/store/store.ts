import type { RaftError } from '../../core/errors.ts';
import type { StoredState } from '../../core/outputs.ts';
import type { DataChanges, StoredData } from '../../core/registry/datum.ts';

/** The contents of a store. `data` is absent if no registry data was ever saved. */
export interface Stored extends StoredState {
  readonly data?: StoredData;
}

/** Persists one node's term, vote and registry data. Nodes must never share a store. */
export interface RaftStore {
  /** Whether the contents survive a process restart. */
  readonly durable: boolean;

  /**
   * Opens the store for the node `ip` and loads its contents.
   *
   * @param lost call this if the store detects that another process has taken it over; the node then stops
   * @returns the saved contents, or null for an empty store. The snapshot (`base`) may predate the last
   *   `fold`, provided that the log (`tail`) continues from it
   * @throws RaftError `STORE_CORRUPT`, `STORE_IN_USE`, `STORE_MISMATCH` (it belongs to another node),
   *   `STORE_TOO_NEW` (written by a newer raftbeat), `STORE_FAILED`
   */
  open(ip: string, lost?: (error: RaftError) => void): Promise<Stored | null>;

  /**
   * Replaces the state and applies `data`. It must not resolve until both are durable: a lost vote can cause
   * split brain.
   *
   * The state and the data must each be updated atomically, and a failure or crash must never leave new data
   * with the old state. Calls never overlap, provided that `close` waits for a pending one.
   * `data` is passed only to stores that implement `fold`.
   *
   * @throws RaftError `STORE_FAILED`
   */
  save(state: StoredState, data?: DataChanges): Promise<void>;

  /**
   * Tells the store that the batches up to `seq` are committed, so it may compact them from the log (`tail`)
   * into the snapshot (`base`). Compaction can be lazy, but a batch must stay in the log until a snapshot
   * that includes it is durable. This method must not throw; report failures from the next `save`. Only the
   * registry requires it.
   */
  fold?(seq: number): void;

  /**
   * Closes the store, which can then be reopened. Idempotent, and safe to call before `open`.
   *
   * It can be called during a `save`, and must not resolve until that save has settled. Otherwise the old save
   * could overwrite a vote that is saved after the next `open`.
   */
  close(): Promise<void>;
}
