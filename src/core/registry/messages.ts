import type { ErrorReply } from '../errors.js';
import type { Revision } from '../revision.js';
import type { Batch, StoredDatum } from './datum.js';
import type { MemberChange } from './members.js';

/** Identifies the store that a reply comes from (section 4, readmission). Only nodes with a registry send these fields. */
export interface StoreIdentity {
  /** The store id of a learner, whose reply never counts toward a quorum. */
  readonly learner?: number;
  /** The store id of any other member. Version 0.2.0 omits it. */
  readonly store?: number;
}

/** The data that a beat carries (section 4, message). Most beats have no batches. */
export interface BeatData {
  /** The revision just before the batches. */
  readonly prev: Revision;
  /** The batches after `prev`, without gaps. */
  readonly batches: readonly Batch[];
  /** Everything up to this is committed. */
  readonly committed: Revision;
  /** The batch that last changed the members, as far as the leader knows (section 4, members). */
  readonly membersRevision: Revision;
  /** Present for a follower that is too far behind for the history: it must fetch all data, at least up to this revision. */
  readonly catchUp?: Revision;
}

/** How far a follower has got (section 4, message). */
export interface BeatDataReply {
  /** Whether the follower has `prev`. If not, the leader goes further back. */
  readonly ok: boolean;
  /** If `ok`: up to here it has the same data as the leader. */
  readonly match: Revision;
  /** The follower's base, and its newest batch. */
  readonly base: Revision;
  readonly last: Revision;
}

/** Writes that one process forwards to the leader together; their order matters. */
export interface WritesRequest {
  /** Identifies the process that sent them. */
  readonly process: number;
  /** The term of the leader that should write them. No other leader does. */
  readonly term: number;
  readonly writes: readonly ForwardedWrite[];
}

/** A forwarded write; `value` null removes the key. */
export interface ForwardedWrite {
  /** Identifies the write within its process: 1, 2, 3 and so on. */
  readonly number: number;
  readonly key: string;
  /** JSON text. */
  readonly value: string | null;
  /** Write only if the key's timestamp is this one; 0: only if there is no such key. */
  readonly ifTimestamp?: number;
}

/** A change of the members that a process forwards to the leader. */
export interface MemberRequest
  extends Pick<WritesRequest, 'process' | 'term'>,
    Pick<ForwardedWrite, 'number'> {
  readonly change: MemberChange;
}

/** The reply to a write that is committed. */
export interface WriteReply {
  /** The timestamp of the value that was written or removed; null if there was nothing to remove. */
  readonly timestamp: number | null;
  /** The batch that the write is in. */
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

/** A key in the list for a follower that catches up, and the batch that set it. */
export interface ListedKey {
  readonly key: string;
  readonly revision: Revision;
}

/** One page of the list of all keys, for a follower that catches up. */
export interface KeysReply {
  /** The revision at which the list was made. */
  readonly at: Revision;
  readonly stampFloor: number;
  readonly keys: readonly ListedKey[];
  /** How many keys there are in all. */
  readonly total: number;
}

/** The values at that revision. If they are too many for one reply, some are left out: ask again for those. */
export interface DatumsReply {
  readonly at: Revision;
  readonly datums: readonly StoredDatum[];
}
