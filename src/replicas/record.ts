import type { RaftWarning } from '../runtime/health/warnings.ts';

/** Options of one call to a {@link SharedRecord}. */
export interface RecordCallOptions {
  /** Aborted when the caller stops waiting. The call should then reject and free its resources. */
  readonly signal: AbortSignal;
  /**
   * The caller's time limit, in ms. An implementation can pass the limit to its database server, so that the
   * server gives up too.
   */
  readonly timeoutMs?: number;
}

/**
 * One string that all instances of a service can read and update with compare-and-swap.
 *
 * Swaps must be atomic, totally ordered and never undone. Stale reads affect availability, never safety.
 * Reject with a `RaftError` for a problem that retrying cannot fix, such as a missing privilege; any other
 * error counts as an outage. Test an implementation with `recordContract` from `raftbeat/testing`.
 */
export interface SharedRecord {
  /**
   * The size of the largest value that the record can store, in UTF-8 bytes. Schedules shorten their history
   * to stay within it.
   * @default no limit
   */
  readonly maxBytes?: number | undefined;
  /** Returns the current value, or null if there is none. */
  read(options: RecordCallOptions): Promise<string | null>;
  /**
   * Stores `next` only if the record equals `expected`, and returns whether `next` was stored. A call that
   * rejects or is aborted may still take effect.
   */
  swap(expected: string | null, next: string, options: RecordCallOptions): Promise<boolean>;
  /**
   * Returns a `SharedRecord` for the same stored value that has its own connection, so that the application's
   * queries cannot delay its calls. A `Replica` calls this method at each `start()`, makes one call at a time
   * to the returned record, and closes that record at `stop()`. Omit this method if your implementation does
   * not share a connection pool.
   *
   * @param warn a callback that makes the replica emit a warning
   */
  dedicated?(warn?: (warning: RaftWarning) => void): DedicatedRecord;
}

/** A {@link SharedRecord} that owns its connection. */
export interface DedicatedRecord extends Pick<SharedRecord, 'read' | 'swap'> {
  /** Closes the connection without waiting for the server. */
  close(): void;
}
