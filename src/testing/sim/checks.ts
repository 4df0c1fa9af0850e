/**
 * The checks after every event (protocol, section 3).
 *
 * S1: at most one peer wins a term, with the votes of a majority. S2: two peers never have `isLeader()` true at the same real
 * time; a majority is bound to a leader, and votes for nobody else. S3: a peer's term never decreases, and is not below that of
 * a leader whose beat it accepts. S4: a peer votes once a term, and sends nothing that is not saved. L1: after the faults all
 * peers know one leader in time. L2: a peer raises its term only with a transfer order or a majority of pre-votes, and no vote
 * request unseats a leader. JOB: a job that runs while its peer leads begins no step without the lease, and the next leader is
 * not ordered before the running step ends. ERROR: an assertion failed, or a rejection was not handled.
 * HEALTH: once the faults have settled, every member's health agrees with the real state.
 *
 * With a registry also (protocol, section 4): COMMIT: a revision names one batch after one other; all peers commit the same
 * batches in one order, none before a majority has saved it; each later leader has them, and nobody removes them. BASE: equal
 * revisions mean equal data, committed data never goes backwards, and a peer shows what it saved and committed. OUTCOME: an
 * acknowledged write is committed, one that certainly failed was never in a batch, and none is in two. LISTEN: listeners get
 * the present data, then each committed change once, in order. LINEAR: the history of each key is linearizable. L3: after the
 * faults writes succeed, all peers get the same data, and voters that lost their disks vote again.
 */
export type CheckName =
  | 'S1'
  | 'S2'
  | 'S3'
  | 'S4'
  | 'L1'
  | 'L2'
  | 'L3'
  | 'COMMIT'
  | 'BASE'
  | 'OUTCOME'
  | 'LISTEN'
  | 'LINEAR'
  | 'JOB'
  | 'HEALTH'
  | 'ERROR';

/** A broken rule. */
export interface Violation {
  readonly check: CheckName;
  /** Ms of virtual time. */
  readonly at: number;
  /** The peer that broke it. */
  readonly ip: string;
  readonly what: string;
}

export type Report = (check: CheckName, ip: string, what: string) => void;
