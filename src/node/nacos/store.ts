import type { NacosDatum } from '../../core/nacos/messages.ts';

/**
 * Persists one node's datums with `rules: 'nacos'`.
 *
 * It must be as durable as the node's `RaftStore`. Nacos treats the term as the version of the data, so a
 * node that keeps its term but loses its datums can win an election and then delete the data on every node.
 */
export interface NacosDatumStore {
  /**
   * Opens the store and returns all datums.
   *
   * @throws RaftError `STORE_CORRUPT`, `STORE_TOO_NEW` (written by a newer raftbeat), `STORE_FAILED`
   */
  open(): Promise<readonly NacosDatum[]>;

  /**
   * Inserts or replaces `datum`. Calls never overlap.
   *
   * @throws RaftError `STORE_FAILED`
   */
  write(datum: NacosDatum): Promise<void>;

  /**
   * Deletes the datum for `key`, if any.
   *
   * @throws RaftError `STORE_FAILED`
   */
  remove(key: string): Promise<void>;

  /** Closes the store, which can then be reopened. Idempotent, and safe to call before `open`. */
  close(): Promise<void>;
}
