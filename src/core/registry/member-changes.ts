import { RaftError } from '../errors.js';
import type { Readmission } from '../joining/readmission.js';
import type { StoreBinding } from '../joining/store-binding.js';
import { findMember } from '../node-id.js';
import type { Datums } from './datums.js';
import {
  changeMembers,
  encodeMembers,
  MEMBERS_KEY,
  type MemberChange,
  type StoredMember,
} from './members.js';
import type { Replication } from './replication.js';
import type { MembersWrite } from './writes.js';

/** How many batches a node may lack and still be given a vote. */
const MAX_LAG = 100;

/** The part of the registry that membership changes depend on. */
interface LeaderView {
  readonly datums: Datums;
  readonly binding: StoreBinding;
  readonly readmission: Readmission | null;
  readonly isCurrent: boolean;
}

/** Decides which membership change, manual or automatic, a leader may append next (section 4, members; readmission). */
export class MemberChangePlanner {
  /** A manual change that waits for a readmission step to commit. Its caller could not have foreseen a `BUSY` error. */
  queued: MembersWrite | null = null;
  /** The position of this leader's latest readmission step. */
  automaticSeq = 0;
  readonly #registry: LeaderView;
  readonly #replication: Replication;

  constructor(registry: LeaderView, replication: Replication) {
    this.#registry = registry;
    this.#replication = replication;
  }

  /** Whether a change can be appended now. */
  get isIdle(): boolean {
    const { datums, isCurrent } = this.#registry;
    return isCurrent && !datums.isChangingMembers && datums.members !== null;
  }

  /** Whether a manual change would be queued behind a readmission step. */
  get wouldQueue(): boolean {
    return this.queued === null && this.automaticSeq > this.#registry.datums.base.seq;
  }

  /** The encoded member list after a manual change. @throws RaftError `BUSY`, `BAD_TARGET` */
  listAfter(change: MemberChange): string {
    if (!this.isIdle && !this.wouldQueue)
      throw new RaftError('BUSY', 'a membership change or leader change is in progress; retry later');
    const { action, ip } = change;
    const isPromotion = action === 'promote';
    if (isPromotion && this.#hasOtherStore(ip))
      throw new RaftError(
        'BAD_TARGET',
        `${ip} has lost its store since it was added; remove it and add it again`,
      );
    const value = encodeMembers(changeMembers(this.#registry.datums.memberList, change));
    // A new voter that is far behind would delay every commit that needs it for a quorum.
    if (isPromotion && !this.#hasCaughtUp(ip, 1))
      throw new RaftError('BUSY', `${ip} is still catching up; retry later`);
    return value;
  }

  /** Appends the next readmission step, if one is due now that `ip` has acknowledged the heartbeat sent at `sentAt`. */
  readmit(ip: string, sentAt: number, term: number): boolean {
    const entry = this.#nextEntry(ip, sentAt);
    if (entry === undefined) return false;
    const { datums } = this.#registry;
    const value = encodeMembers(datums.memberList.map((member) => (member.ip === entry.ip ? entry : member)));
    const timestamp = (datums.newest(MEMBERS_KEY)?.timestamp ?? 0) + 1;
    this.automaticSeq = datums.last.seq + 1;
    datums.append({
      revision: { term, seq: this.automaticSeq },
      ops: [{ key: MEMBERS_KEY, value, timestamp }],
    });
    return true;
  }

  #nextEntry(ip: string, sentAt: number): StoredMember | undefined {
    const { datums, binding, readmission } = this.#registry;
    if (readmission === null) return undefined;
    // This needs nothing from the suspended node, so one that has died cannot block the readmission of others.
    if (binding.suspended !== undefined) return readmission.bind(binding.suspended);
    const store = readmission.eligibleStore(ip, sentAt);
    if (store === undefined || !this.#hasCaughtUp(ip, datums.membersRevision.seq)) return undefined;
    const member = findMember(datums.memberList, ip);
    return member && readmission.suspend(member, store);
  }

  /** A learner with the store that its entry names has merely not received that entry yet. */
  #hasOtherStore(ip: string): boolean {
    const bound = findMember(this.#registry.datums.memberList, ip)?.learner;
    return this.#replication.isLearner(ip) && (bound === undefined || bound !== this.#replication.store(ip));
  }

  #hasCaughtUp(ip: string, minSeq: number): boolean {
    return this.#replication.match(ip) >= Math.max(minSeq, this.#registry.datums.last.seq - MAX_LAG);
  }
}
