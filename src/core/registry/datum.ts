import type { Revision } from '../revision.js';

/** A committed key and value, as they are stored and sent. */
export interface StoredDatum {
  readonly key: string;
  /** The value as JSON text. */
  readonly value: string;
  /** Grows with each write of the key, from 1, and is never used twice, even after the key was removed. */
  readonly timestamp: number;
  /** The batch that set it. */
  readonly revision: Revision;
}

/** One change of one key. It holds the result, so that followers compute nothing. */
export interface Op {
  readonly key: string;
  /** The new value as JSON text; null removes the key. */
  readonly value: string | null;
  /** The timestamp of the new value, or of the one that was removed. */
  readonly timestamp: number;
}

/** Changes that are committed together, at most one for each key: a log entry in Raft. A new leader's first is empty. */
export interface Batch {
  /** The term of its leader, and its position: one more than that of the batch before. */
  readonly revision: Revision;
  readonly ops: readonly Op[];
}

/** Everything that is committed up to `revision`. */
export interface Base {
  readonly revision: Revision;
  /** New keys start above this timestamp, so that a key that was removed and set again never repeats one. */
  readonly stampFloor: number;
  /** By key, in no particular order. A large store returns a subclass of `Map`, which `structuredClone` sees as empty: copy it with `new Map(datums)`. */
  readonly datums: ReadonlyMap<string, StoredDatum>;
}

/** The datum after `op` is committed with the batch `revision`; null if it removes the key. */
export function datumAfter({ key, value, timestamp }: Op, revision: Revision): StoredDatum | null {
  return value === null ? null : { key, value, timestamp, revision };
}

/** The `stampFloor` after an op is committed: a removal raises it to the timestamp that was removed. */
export function floorAfter(stampFloor: number, { value, timestamp }: Op): number {
  return value === null ? Math.max(stampFloor, timestamp) : stampFloor;
}

/** The data in a store: a base, which may be behind, and the batches after it, without gaps. */
export interface StoredData {
  readonly base: Base;
  readonly tail: readonly Batch[];
}

/** What one save changes, in this order. It must be atomic. */
export interface DataChanges {
  /** Replaces the base, and removes the whole tail. */
  readonly base?: Base;
  /** Removes the batches of the tail from this seq on. */
  readonly cutFrom?: number;
  /** Appends these batches to the tail. */
  readonly append?: readonly Batch[];
}

export const NO_DATA: StoredData = {
  base: { revision: { term: 0, seq: 0 }, stampFloor: 0, datums: new Map() },
  tail: [],
};
