/**
 * The invariants that the simulator checks. See section 3 of the protocol specification.
 *
 * - `S1`: each term has at most one winner, elected by a quorum.
 * - `S2`: no split brain. `isLeader()` is never true on two nodes at the same real time, and a quorum has
 * promised the leader not to vote for another node.
 * - `S3`: a node's term never decreases, and is at least the term of any heartbeat it accepts.
 * - `S4`: a node votes once per term, and persists its state before sending it.
 * - `L1`: within six election timeouts after the faults end, all running members agree on a leader, even if a
 *   minority stays down. By the same deadline, a wiped node that started a second cluster has stopped leading
 *   it. The leader then stays the same, except that balancing may move groups until the shares are even.
 * - `L2`: only a transfer or a pre-vote quorum starts a new term, and a vote request never deposes a leader.
 * - `JOB`: a job step starts only under the lease and never on a node with priority 0, and a handover waits
 *   for the running step. It does not pass over a ready voter with a higher priority.
 * - `EVENTS`: a node that announced its own leadership emits exactly one `leaderLost` when that leadership
 *   ends, even if it stops, or its disk fails or hangs.
 * - `HEALTH`: after the faults end, each node's reported health matches the real state.
 * - `ERROR`: no failed assertions or unhandled rejections.
 *
 * With a registry (section 4):
 *
 * - `COMMIT`: a revision identifies one batch and its predecessor. All nodes commit the same batches in the
 * same order, after a quorum has persisted them. Every later leader has them, and no node discards them.
 * - `BASE`: equal revisions hold equal data, committed data never rolls back, and reads match what the node
 * persisted and committed.
 * - `OUTCOME`: an acknowledged write is committed, a write that was reported as failed is not in any batch,
 *   and no write appears in two batches.
 * - `LISTEN`: listeners receive the current data, then each committed change once, in order.
 * - `LINEAR`: the history of each key is linearizable.
 * - `L3`: after the faults end, writes succeed, the data converges, and wiped voters are readmitted. Some
 *   seeds check `L1` and `L3` while writes continue on slow disks.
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
  | 'EVENTS'
  | 'HEALTH'
  | 'ERROR';

/** A violated invariant. */
export interface Violation {
  readonly check: CheckName;
  /** Virtual time, in ms. */
  readonly at: number;
  /** The id of the offending node. */
  readonly ip: string;
  readonly what: string;
}

export type Report = (check: CheckName, ip: string, what: string) => void;
