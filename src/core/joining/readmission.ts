import type { StoredMember } from '../registry/members.js';

/** A node that is listed as a voter, but whose replies say that it is a learner. */
interface Applicant {
  readonly store: number;
  /** When the leader first heard from this store, on the clock that the lease uses. */
  since: number;
}

/** A leader's decisions about restoring the vote of a node that lost its store (section 4, readmission). */
export class Readmission {
  /** @internal */
  readonly applicants: Map<string, Applicant> = new Map();
  readonly #waitMs: number;

  constructor(waitMs: number) {
    this.#waitMs = waitMs;
  }

  /**
   * Records a heartbeat reply from a voter. If the voter replied as a learner, `learner` is the voter's store
   * id.
   */
  onReply(ip: string, learner: number | undefined, now: number): void {
    if (learner === undefined) this.applicants.delete(ip);
    else if (this.applicants.get(ip)?.store !== learner)
      this.applicants.set(ip, { store: learner, since: now });
  }

  /**
   * Returns the id of the new store with which the node `ip` may be readmitted as a voter. A store qualifies
   * once the replies from `ip` have carried only that store's id for a whole election timeout.
   *
   * Counterexample without this wait: a node is started briefly without its volume. The leader readmits the
   * node with its empty store, so the intact store on the volume may no longer vote. A two-node cluster would
   * then never have a quorum again.
   *
   * @param sentAt the send time of the heartbeat that the learner has just acknowledged
   */
  eligibleStore(ip: string, sentAt: number): number | undefined {
    const applicant = this.applicants.get(ip);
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
