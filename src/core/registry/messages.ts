import type { ErrorReply } from '../errors.ts';
import type { Revision } from '../revision.ts';
import type { Batch, StoredDatum } from './datum.ts';
import type { MemberChange } from './members.ts';

/**
 * Identifies the store that a reply comes from (section 4, readmission). Only nodes with a registry send
 * these fields.
 */
export interface StoreIdentity {
  /** The store id of a learner, whose reply never counts toward a quorum. */
  readonly learner?: number;
  /** The store id of a member that is not a learner. */
  readonly store?: number;
}

/** The voter that founded a cluster alone. */
export interface Founder {
  readonly ip: string;
  /**
   * A random id that the voter drew when it founded the cluster from an empty store, or 0 if the cluster
   * began in another way.
   */
  readonly id: number;
}

/** The replication part of a heartbeat (section 4, message). */
export interface BeatData {
  /** The revision just before the batches. */
  readonly prev: Revision;
  /** Consecutive batches following `prev`; empty in a plain heartbeat. */
  readonly batches: readonly Batch[];
  /** The leader's latest committed revision. */
  readonly committed: Revision;
  /** The revision of the leader's member list (section 4, members). */
  readonly membersRevision: Revision;
  /** Tells a follower that is behind the retained history to fetch a snapshot at this revision or later. */
  readonly catchUp?: Revision;
}

/** A follower's replication progress (section 4, message). */
export interface BeatDataReply {
  /** Whether the follower has `prev`. If not, the leader retries from an earlier revision. */
  readonly ok: boolean;
  /** The last revision that is known to match the leader's log. It is meaningful only if `ok` is true. */
  readonly match: Revision;
  /** The follower's latest committed revision. */
  readonly base: Revision;
  /** The revision of the last batch in the follower's log. */
  readonly last: Revision;
}

/** An ordered list of writes forwarded to the leader. */
export interface WritesRequest {
  /**
   * The voter that created the sender's cluster. Set only if a single voter created the cluster alone. If
   * that voter later loses its store, it may create a second cluster by mistake. It then uses this field to
   * recognize and reject requests from the original cluster.
   */
  readonly founder?: Founder;
  /** A random id of the sending process, used for deduplication. */
  readonly process: number;
  /** Only the leader of this term may apply the writes. */
  readonly term: number;
  readonly writes: readonly ForwardedWrite[];
}

/** A forwarded write. A null `value` removes the key. */
export interface ForwardedWrite {
  /** A per-process sequence number, starting at 1. */
  readonly number: number;
  readonly key: string;
  /** JSON text. */
  readonly value: string | null;
  /** Compare-and-swap: the timestamp that the key must have, or 0 if it must not exist. */
  readonly ifTimestamp?: number;
}

/** A membership change forwarded to the leader. */
export interface MemberRequest
  extends Pick<WritesRequest, 'process' | 'term' | 'founder'>,
    Pick<ForwardedWrite, 'number'> {
  readonly change: MemberChange;
}

/** The result of a committed write. */
export interface WriteReply {
  /** The timestamp of the value that was written or removed; null if there was nothing to remove. */
  readonly timestamp: number | null;
  /** The revision at which the write committed. */
  readonly revision: Revision;
}

/** The outcome of each forwarded write, in the same order. */
export interface WritesReply {
  readonly outcomes: readonly (WriteReply | ErrorReply)[];
}

/** The reply to a linearizable read. */
export interface ReadReply {
  readonly datum: StoredDatum | null;
}

/** A key in a snapshot, and the revision of its last write. */
export interface ListedKey {
  readonly key: string;
  readonly revision: Revision;
}

/** One page of a snapshot's key list. */
export interface KeysReply {
  /** The snapshot's revision. */
  readonly at: Revision;
  readonly stampFloor: number;
  readonly keys: readonly ListedKey[];
  /** The number of keys across all pages. */
  readonly total: number;
}

/**
 * A reply with values from the snapshot whose revision is `at`. Values that do not fit in the reply are
 * omitted and must be requested again.
 */
export interface DatumsReply {
  readonly at: Revision;
  readonly datums: readonly StoredDatum[];
}
