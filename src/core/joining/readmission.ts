import type { StoredMember } from '../registry/members.ts';
import type { Applicant } from '../registry/progress.ts';

/** A leader's decisions about restoring the vote of a node that lost its store (section 4, readmission). */
export class Readmission {
  readonly #waitMs: number;

  constructor(waitMs: number) {
    this.#waitMs = waitMs;
  }

  /**
   * Returns the id of the new store with which a node may be readmitted as a voter. A store qualifies
   * once the node's replies have carried only that store's id for a whole election timeout.
   *
   * Counterexample without this wait: a node is started briefly without its volume. The leader readmits the
   * node with its empty store, so the intact store on the volume may no longer vote. A two-node cluster would
   * then never have a quorum again.
   *
   * @param sentAt the send time of the heartbeat that the learner has just acknowledged
   */
  eligibleStore(applicant: Applicant | undefined, sentAt: number): number | undefined {
    return applicant !== undefined && sentAt - applicant.since >= this.#waitMs ? applicant.store : undefined;
  }

  /**
   * Returns `member` marked as suspended, the first step of restoring its vote after it lost its store. No
   * reply from a suspended member counts toward a quorum, so the other voters must commit this change.
   *
   * Counterexample without this step: node C votes for node B, acknowledges B's writes, and then loses its
   * store. Node A, the deposed leader, readmits C and forms a quorum with C to commit conflicting writes.
   */
  suspend(member: StoredMember, store: number): StoredMember {
    return { ...member, readmit: store };
  }

  /**
   * Returns the member with its suspension lifted and the id of its new store set, the second step of
   * readmission. From then on, only replies from that store count toward a quorum.
   */
  bind({ readmit, ...member }: StoredMember): StoredMember {
    return readmit === undefined ? member : { ...member, learner: readmit };
  }
}
