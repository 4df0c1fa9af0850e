import type { Revision } from '../revision.ts';

/** A committed key-value pair, in its storage and wire format. */
export interface StoredDatum {
  readonly key: string;
  /** The value as JSON text. */
  readonly value: string;
  /**
   * The key's version, a positive integer. It increases with every write and is never reused, even after a
   * removal.
   */
  readonly timestamp: number;
  /** The revision of the batch that wrote this value. */
  readonly revision: Revision;
}

/**
 * A write or removal of one key. The op contains the final value and timestamp, so followers do not have to
 * compute them.
 */
export interface Op {
  readonly key: string;
  /** The new value as JSON text; null removes the key. */
  readonly value: string | null;
  /** The timestamp of the value being written or removed. */
  readonly timestamp: number;
}

/** A log entry: changes that commit atomically, at most one per key. */
export interface Batch {
  /** The batch's position in the log. Sequence numbers are consecutive. */
  readonly revision: Revision;
  readonly ops: readonly Op[];
}

/** A snapshot of the committed data at `revision`. */
export interface Base {
  readonly revision: Revision;
  /** New keys start above this timestamp, so that a re-created key never reuses a timestamp. */
  readonly stampFloor: number;
  /** The datums by key, in no particular order. */
  readonly datums: ReadonlyMap<string, StoredDatum>;
}

/** Returns the datum that results from applying `op` at `revision`, or null for a removal. */
export function datumAfter({ key, value, timestamp }: Op, revision: Revision): StoredDatum | null {
  return value === null ? null : { key, value, timestamp, revision };
}

/**
 * Returns the new `stampFloor` after an op is committed. A removal raises the floor to the timestamp of the
 * removed value.
 */
export function floorAfter(stampFloor: number, { value, timestamp }: Op): number {
  return value === null ? Math.max(stampFloor, timestamp) : stampFloor;
}

/**
 * A store's registry data: a snapshot, which may lag behind the latest commit, and the contiguous log that
 * follows it.
 */
export interface StoredData {
  readonly base: Base;
  readonly tail: readonly Batch[];
}

/** The changes in one save. The store must apply them atomically, in the order listed. */
export interface DataChanges {
  /** Replaces the snapshot and clears the log. */
  readonly base?: Base;
  /** Truncates the log from this sequence number, inclusive. */
  readonly cutFrom?: number;
  /** Appends these batches to the log. */
  readonly append?: readonly Batch[];
}

export const NO_DATA: StoredData = {
  base: { revision: { term: 0, seq: 0 }, stampFloor: 0, datums: new Map() },
  tail: [],
};
