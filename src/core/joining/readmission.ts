import type { StoredMember } from '../registry/members.js';

/** A voter that replies as a learner. */
interface Applicant {
  readonly store: number;
  /** When the leader first heard from this store, in lease time. */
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

  /** Records a heartbeat reply from a voter. `learner` is its store id if it replied as a learner. */
  onReply(ip: string, learner: number | undefined, now: number): void {
    if (learner === undefined) this.applicants.delete(ip);
    else if (this.applicants.get(ip)?.store !== learner)
      this.applicants.set(ip, { store: learner, since: now });
  }

  /**
   * Returns the store to readmit, once it has been the only store to reply as `ip` for a whole election
   * timeout. Without the wait, a node started briefly without its volume would displace its intact store, and
   * a two-node cluster would never have a quorum again.
   *
   * @param sentAt when the heartbeat that the learner has just acknowledged was sent
   */
  eligibleStore(ip: string, sentAt: number): number | undefined {
    const applicant = this.applicants.get(ip);
    return applicant !== undefined && sentAt - applicant.since >= this.#waitMs ? applicant.store : undefined;
  }

  /**
   * Returns the entry for the first step of a readmission. No store counts for `member` under this entry, so
   * the other voters must commit it. Without this step, a deposed leader a could readmit c and commit with
   * it, although c had elected b and acknowledged b's writes before the wipe.
   */
  suspend(member: StoredMember, store: number): StoredMember {
    return { ...member, readmit: store };
  }

  /** Returns the entry for the second step of a readmission, under which only the new store counts. */
  bind({ readmit, ...member }: StoredMember): StoredMember {
    return readmit === undefined ? member : { ...member, learner: readmit };
  }
}
