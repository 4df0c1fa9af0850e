import { findMember } from '../node-id.ts';
import type { Datums } from '../registry/datums.ts';
import { boundStore, type StoredMember } from '../registry/members.ts';
import type { StoreIdentity } from '../registry/messages.ts';

/**
 * The store id that a node has until the member list assigns a store id to that node. For example, the
 * cluster's initial nodes have this id.
 */
export const ORIGINAL_STORE = 0;

/**
 * Ties each vote to one store, so that two stores never count under the same node id (section 4,
 * readmission).
 */
export class StoreBinding {
  readonly #datums: Datums;
  readonly #self: string;
  /** This node's store id according to the member list; undefined if the node is not a member. */
  #store: number | undefined;
  /**
   * The members whose votes are restricted: each of them either may vote only with one specific store, or may
   * not vote until its readmission completes. The list is cached because it is searched for every reply. It
   * is usually empty.
   */
  #bound: readonly StoredMember[] = [];

  constructor(datums: Datums, self: string) {
    this.#datums = datums;
    this.#self = self;
    this.#readMembers();
  }

  /** Returns the fields that identify this node's store in a reply. */
  identity(learnerId: number | undefined): StoreIdentity {
    if (learnerId !== undefined) return { learner: learnerId };
    return this.#store === undefined ? {} : { store: this.#store };
  }

  /**
   * Whether a reply from `ip` may count toward a quorum. If the member list ties the node to one store, only
   * replies from that store count, which prevents a double vote. Suppose that node C was restarted with a new
   * store while its old process kept running. Without the check, the old process could vote for node A, and
   * the new process for node B, in the same term.
   */
  counts(ip: string, { learner, store }: StoreIdentity): boolean {
    if (learner !== undefined) return false;
    const entry = findMember(this.#bound, ip);
    if (entry === undefined) return true;
    return entry.readmit === undefined && (store === undefined || store === boundStore(entry));
  }

  /**
   * Handles a new member list. If the list assigns this node a store id that is not the id of its own store,
   * this node becomes a learner. If it remained a voter, it would vote under the id of a different store.
   *
   * @returns this node's learner id from now on, or undefined if it is not a learner
   */
  onMembersChanged(learnerId: number | undefined): number | undefined {
    const store = learnerId ?? this.#store;
    const own = this.#readMembers();
    if (own?.readmit !== undefined) return store ?? ORIGINAL_STORE;
    if (boundStore(own) === undefined) return learnerId;
    return boundStore(own) === store ? undefined : store;
  }

  /** Refreshes the fields derived from the member list, and returns the member that represents this node. */
  #readMembers(): StoredMember | undefined {
    const members = this.#datums.memberList;
    const own = findMember(members, this.#self);
    const isUnlisted = own === undefined && members.length > 0;
    this.#store = isUnlisted ? undefined : (boundStore(own) ?? ORIGINAL_STORE);
    this.#bound = members.filter(
      (member) => boundStore(member) !== undefined || member.readmit !== undefined,
    );
    return own;
  }

  /** The voter whose readmission is in progress, if any. */
  get suspended(): StoredMember | undefined {
    return this.#bound.find(({ readmit }) => readmit !== undefined);
  }
}
