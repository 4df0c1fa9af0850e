import type { RaftErrorCode } from '../errors.ts';

/** What a leader knows about one follower in the current term. Only `Replication` changes it. */
export interface Progress {
  /**
   * The highest sequence number known to match the leader's log. It decreases only if the follower loses its
   * store.
   */
  match: number;
  /** Replication resumes after this sequence number. */
  from: number;
  /** Until this time, the last batches sent are considered in flight. */
  busyUntil: number;
  /** Set while the follower is unreachable. Until this time, its messages carry only one batch. */
  backlogDue?: number | undefined;
  /** How many messages in a row have failed with `UNREACHABLE`. */
  unreachableCount?: number;
  /**
   * Whether the last reply did not count toward a quorum, because it came from a learner, a suspended member
   * or a replaced store.
   */
  isExcluded: boolean;
  /** The id of the store that `match` describes, if the follower reported a store id. */
  store?: number | undefined;
  /**
   * The send time of the heartbeat that the last reply acknowledged; undefined after a failed heartbeat.
   * Unlike `Lease.sentAt`, it can decrease: the last reply to arrive sets `isExcluded`, so the send time must
   * come from that same reply.
   *
   * Counterexample: a follower sends a reply, loses its store, and replies to a newer heartbeat as a learner.
   * The first reply is delayed and arrives last. If the leader kept the newer send time, it would mistake the
   * reply from the lost store for a fresh reply.
   */
  sentAt?: number | undefined;
  /** Whether the follower is running, but rejected the last heartbeat; see `isRejection`. */
  isRejecting?: boolean;
  /** Set while the follower is listed as a voter, but replies as a learner. */
  applicant?: Applicant | undefined;
}

/** The new store of a voter that awaits readmission. */
export interface Applicant {
  readonly store: number;
  /** When the leader first heard from this store, on the clock that the lease uses. */
  since: number;
}

/** Whether `code` shows that a peer is running, but lacks a store or the current member list. */
export function isRejection(code: RaftErrorCode): boolean {
  return code === 'REJOINING' || code === 'UNKNOWN_PEER';
}
