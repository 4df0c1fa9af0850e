import { RaftError } from '../errors.js';
import type { Readmission } from '../joining/readmission.js';
import type { StoreBinding } from '../joining/store-binding.js';
import { findMember } from '../node-id.js';
import type { RaftPeerSet } from '../peer-set.js';
import type { Datums } from './datums.js';
import { canLead, changeMembers, type MemberChange, type StoredMember } from './members.js';
import type { Replication } from './replication.js';

/** How many batches a node may lag behind the leader and still be promoted or readmitted as a voter. */
const MAX_LAG = 100;

/** The part of the registry that membership changes depend on. */
interface LeaderView {
  readonly datums: Datums;
  readonly binding: StoreBinding;
  readonly readmission: Readmission | null;
  readonly isCurrent: boolean;
  readonly requireElectable: boolean;
}

/**
 * Decides which membership change, manual or automatic, a leader may append next (section 4, members;
 * readmission).
 */
export class MemberChangePlanner {
  /** The sequence number of this leader's latest readmission step. */
  automaticSeq = 0;
  readonly #registry: LeaderView;
  readonly #replication: Replication;
  readonly #peers: RaftPeerSet;

  constructor(registry: LeaderView, replication: Replication, peers: RaftPeerSet) {
    this.#registry = registry;
    this.#replication = replication;
    this.#peers = peers;
  }

  /** Whether a change can be appended now. */
  get isIdle(): boolean {
    const { datums, isCurrent } = this.#registry;
    return isCurrent && !datums.isChangingMembers && datums.members !== null;
  }

  /**
   * Whether a readmission step is uncommitted. A manual change waits for that step instead of failing,
   * because the caller cannot know that an automatic readmission is in progress.
   */
  get isReadmitting(): boolean {
    return this.automaticSeq > this.#registry.datums.base.seq;
  }

  /**
   * Returns the member list after a manual change.
   * @throws RaftError `BUSY`, `BAD_TARGET`
   */
  listAfter(change: MemberChange): readonly StoredMember[] {
    const { action, ip } = change;
    const isPromotion = action === 'promote';
    if (isPromotion && this.#hasOtherStore(ip))
      throw new RaftError(
        'BAD_TARGET',
        `${ip} started with an empty store after it was listed; remove it and add it again`,
      );
    const members = changeMembers(this.#registry.datums.memberList, change);
    if (this.#registry.requireElectable && !members.some(canLead))
      throw new RaftError(
        'BAD_TARGET',
        `cannot ${action} ${ip}: it is the last voter with a priority above 0`,
      );
    // A new voter that is far behind would delay every commit that needs it for a quorum.
    if (isPromotion && !this.#hasCaughtUp(ip, 1)) throw stillCatchingUp(ip);
    return members;
  }

  /**
   * Returns the reason why `change` cannot be appended yet, or null. A quorum of the new member list must be
   * available first. The list takes effect as soon as it is appended, and only a quorum of that list can
   * commit it or elect the next leader. If the list were appended without that quorum, the change could never
   * be undone.
   *
   * @param isLastChance whether the change has waited as long as it may, so that this is its last attempt. On
   *   the last attempt, an observer may be promoted even if it is still down, provided that the other voters
   *   form a quorum
   * @throws RaftError in the same cases as `listAfter`
   */
  obstacleTo(change: MemberChange, since: number, isLastChance: boolean): RaftError | null {
    const { action, ip } = change;
    const members = this.listAfter(change);
    if (action === 'promote') {
      const mayBeLearner = !isLastChance && !this.#replication.isResponsive(ip, since);
      if (mayBeLearner || this.#replication.isExcluded(ip) || this.#replication.get(ip)?.isRejecting)
        return stillCatchingUp(ip);
    }
    const voters = members.filter(({ observer }) => !observer);
    const absent = new Map(
      voters.map((voter) => [voter, this.#whyAbsent(this.#peers.spelled(voter.ip), since)]),
    );
    const present = voters.filter((voter) => absent.get(voter) === null);
    const hasQuorum = present.length > voters.length / 2;
    if (hasQuorum && (present.some(canLead) || !voters.some(canLead))) return null;
    const problem = hasQuorum
      ? 'no available voter could become the leader'
      : `only ${present.length} of ${voters.length} voters could vote, which is not a quorum`;
    const reasons = [...absent.values()].filter((reason) => reason !== null).join('; ');
    return new RaftError('BUSY', `cannot ${action} ${ip} now: ${problem} (${reasons}); retry later`);
  }

  #whyAbsent(ip: string, since: number): string | null {
    if (ip === this.#peers.self.ip) return null;
    if (this.#replication.get(ip)?.isRejecting) return `${ip} rejects heartbeats`;
    if (!this.#replication.isResponsive(ip, since)) return `${ip} is not responding`;
    return this.#replication.isExcluded(ip) ? `${ip} lost its data and has not been readmitted` : null;
  }

  /**
   * Whether a running follower needs data before it can follow this leader or become a voter. If so,
   * heartbeats carry data even with `sendBeatOnly`.
   */
  get needsData(): boolean {
    const { datums, readmission } = this.#registry;
    const isBehind = (ip: string): boolean =>
      this.#replication.get(ip)?.sentAt !== undefined && !this.#hasCaughtUp(ip, datums.membersRevision.seq);
    const isReadmitting = readmission !== null && this.#replication.hasApplicants;
    return (
      isReadmitting || this.#peers.others.some((ip) => this.#replication.get(ip)?.isRejecting || isBehind(ip))
    );
  }

  /**
   * Appends the next readmission step if one is due. Call it when `ip` has acknowledged the heartbeat sent at
   * `sentAt`.
   */
  readmit(ip: string, sentAt: number, term: number): boolean {
    const entry = this.#nextEntry(ip, sentAt);
    if (entry === undefined) return false;
    const { datums } = this.#registry;
    datums.appendMembers(
      datums.memberList.map((member) => (member.ip === entry.ip ? entry : member)),
      term,
    );
    this.automaticSeq = datums.last.seq;
    return true;
  }

  #nextEntry(ip: string, sentAt: number): StoredMember | undefined {
    const { datums, binding, readmission } = this.#registry;
    if (readmission === null) return undefined;
    // If a member is already suspended, finish its readmission without waiting for a reply from that member.
    // Otherwise a member that died during its readmission would block the readmission of others.
    if (binding.suspended !== undefined) return readmission.bind(binding.suspended);
    const store = readmission.eligibleStore(this.#replication.get(ip)?.applicant, sentAt);
    if (store === undefined || !this.#hasCaughtUp(ip, datums.membersRevision.seq)) return undefined;
    const member = findMember(datums.memberList, ip);
    return member && readmission.suspend(member, store);
  }

  /**
   * Whether `ip` is a learner whose store is not the store that the member list names for `ip`. A learner
   * with the named store is excluded, because it is a learner only until it receives that member list.
   */
  #hasOtherStore(ip: string): boolean {
    const bound = findMember(this.#registry.datums.memberList, ip)?.learner;
    return (
      this.#replication.isExcluded(ip) && (bound === undefined || bound !== this.#replication.get(ip)?.store)
    );
  }

  #hasCaughtUp(ip: string, minSeq: number): boolean {
    return this.#replication.match(ip) >= Math.max(minSeq, this.#registry.datums.last.seq - MAX_LAG);
  }
}

function stillCatchingUp(ip: string): RaftError {
  return new RaftError('BUSY', `${ip} is still catching up; retry later`);
}
