import { RaftError } from '../errors.ts';
import type { Readmission } from '../joining/readmission.ts';
import type { StoreBinding } from '../joining/store-binding.ts';
import { findMember } from '../node-id.ts';
import type { RaftPeerSet } from '../peer-set.ts';
import type { Datums } from './datums.ts';
import type { Forwards } from './forwards.ts';
import {
  boundStore,
  canLead,
  changeMembers,
  encodeMembers,
  MEMBERS_KEY,
  type MemberChange,
  type StoredMember,
} from './members.ts';
import type { Replication } from './replication.ts';
import { type MembersWrite, noLeader, type Writes } from './writes.ts';

/**
 * How many committed batches a node may lack and still be promoted or readmitted as a voter. Uncommitted
 * batches do not count, because a busy leader can always have more than this in flight.
 */
const MAX_LAG = 100;

/** The time window in which a quorum must respond before a manual membership change is appended. */
export interface ChangeWait {
  /**
   * The start of the wait for a quorum, on the clock that the lease uses. An acknowledgement counts only if
   * its heartbeat was sent at or after this time. A follower that acknowledged an earlier heartbeat may have
   * crashed since.
   */
  readonly since: number;
  /** The time at which the leader gives up, on the core's clock. */
  readonly until: number;
}

export interface QueuedChange extends ChangeWait {
  readonly write: MembersWrite;
}

/** The parts of the registry that membership changes depend on. */
interface MemberChangesHost {
  readonly peers: RaftPeerSet;
  readonly datums: Datums;
  readonly binding: StoreBinding;
  readonly replication: Replication;
  readonly writes: Writes;
  readonly forwards: Forwards;
  /** Null if readmission is turned off. */
  readonly readmission: Readmission | null;
  readonly requireElectable: boolean;
  /** See `Registry.isCurrent`. */
  readonly isCurrent: () => boolean;
  /** Rejects a request after a quorum has confirmed this leader. Set only with `releaseOnDisconnect`. */
  readonly rejectOnceConfirmed: ((id: number, error: RaftError) => void) | undefined;
}

/**
 * Appends a leader's membership changes, manual and automatic, one at a time (section 4, members;
 * readmission).
 */
export class MemberChanges {
  /** The manual change that is waiting until it can commit or times out. */
  queued: QueuedChange | null = null;
  /** The sequence number of this leader's latest readmission step. */
  #readmissionSeq = 0;
  readonly #host: MemberChangesHost;
  readonly #replication: Replication;
  readonly #peers: RaftPeerSet;

  constructor(host: MemberChangesHost) {
    this.#host = host;
    this.#replication = host.replication;
    this.#peers = host.peers;
  }

  /** Rejects the queued change and forgets the latest readmission step, after this node loses leadership. */
  reset(): void {
    const { queued } = this;
    this.queued = null;
    this.#readmissionSeq = 0;
    if (queued !== null)
      this.#host.forwards.answered({ type: 'answer', id: queued.write.id, result: noLeader() });
  }

  /**
   * Appends the queued membership change, or else the next readmission step. Call this method after `ip` has
   * acknowledged the heartbeat sent at `sentAt`.
   *
   * @returns whether the member list may have changed
   */
  advance(ip: string, sentAt: number, term: number): boolean {
    if (!this.isIdle) return false;
    return this.retry(term, false) || this.#readmit(ip, sentAt, term);
  }

  /** Whether a change can be appended now. */
  get isIdle(): boolean {
    const { datums, isCurrent } = this.#host;
    return isCurrent() && !datums.isChangingMembers && datums.members !== null;
  }

  /**
   * Whether a readmission step is uncommitted. A manual change waits for that step instead of failing,
   * because the caller cannot know that an automatic readmission is in progress.
   */
  get isReadmitting(): boolean {
    return this.#readmissionSeq > this.#host.datums.base.seq;
  }

  /**
   * Whether a running follower needs data before it can follow this leader or become a voter. If so,
   * heartbeats carry data even with `sendBeatOnly`.
   */
  get needsData(): boolean {
    const { datums, readmission } = this.#host;
    const isBehind = (ip: string): boolean =>
      this.#replication.get(ip)?.sentAt !== undefined && !this.#hasCaughtUp(ip, datums.membersRevision.seq);
    const isReadmitting = readmission !== null && this.#replication.hasApplicants;
    return (
      isReadmitting || this.#peers.others.some((ip) => this.#replication.get(ip)?.isRejecting || isBehind(ip))
    );
  }

  // ---- Manual changes

  /** Appends a change, queues it or rejects it. */
  submit(change: QueuedChange, term: number): void {
    const { id, forward, isDryRun } = change.write;
    if (forward !== undefined && isDryRun !== true) this.#host.forwards.note(id, forward);
    this.#rejectOnError(change.write, true, () => {
      if (!this.#isAvailable) throw changeInProgress();
      if (!this.isReadmitting) {
        if (this.#tryAppend(change, term, false)) return;
        // Reject a lagging node only here. Once the change is queued, another follower's reply can commit
        // many batches just before this node acknowledges them.
        if (this.#promotesLaggingNode(change.write.change)) throw stillCatchingUp(change.write.change.ip);
      }
      this.queued = change;
    });
  }

  /** Whether `change` would be accepted, judging by the latest replies. */
  wouldAccept(change: MemberChange): boolean {
    try {
      return this.#isAvailable && this.obstacleTo(change, -Infinity, false) === null;
    } catch {
      return false;
    }
  }

  /**
   * Tries the queued change again, and returns whether it left the queue.
   *
   * @param isLastChance whether the wait is over, in which case the change is rejected unless it can be
   *   appended now
   */
  retry(term: number, isLastChance: boolean): boolean {
    const change = this.queued;
    if (change === null) return false;
    this.queued = null;
    this.#rejectOnError(change.write, false, () => {
      if (!this.isIdle) throw changeInProgress();
      if (!this.#tryAppend(change, term, isLastChance)) this.queued = change;
    });
    return this.queued === null;
  }

  get #isAvailable(): boolean {
    return this.queued === null && (this.isIdle || this.isReadmitting);
  }

  /**
   * Appends a change if the change can commit now. Returns false if the change must keep waiting.
   * @throws RaftError if the change is invalid, or if it still cannot be appended on the last attempt
   *   (`isLastChance`)
   */
  #tryAppend({ write, since }: QueuedChange, term: number, isLastChance: boolean): boolean {
    const obstacle = this.obstacleTo(write.change, since, isLastChance);
    if (obstacle !== null && isLastChance) throw obstacle;
    if (obstacle !== null) return false;
    const { datums, writes, forwards } = this.#host;
    const { id, change, isDryRun } = write;
    if (isDryRun === true)
      forwards.answered({ type: 'answer', id, result: { timestamp: null, revision: datums.base } });
    else {
      writes.take([{ id, key: MEMBERS_KEY, value: encodeMembers(this.listAfter(change)) }], term);
      this.#replication.dropApplicant(change.ip);
    }
    return true;
  }

  #rejectOnError(write: MembersWrite, mayThrow: boolean, act: () => void): void {
    try {
      act();
    } catch (error) {
      if (!(error instanceof RaftError) || error.code === 'INTERNAL') throw error;
      this.#reject(write, error, mayThrow);
    }
  }

  #reject({ id, forward, isDryRun }: MembersWrite, error: RaftError, mayThrow: boolean): void {
    const { forwards, rejectOnceConfirmed } = this.#host;
    // A leader that is asked to remove itself may first try the change as a dry run. If the dry run of a
    // forwarded request fails, record the failure as the request's outcome. Otherwise a duplicate of the
    // rejected request could be applied later.
    if (forward !== undefined && isDryRun === true) forwards.note(id, forward);
    // A newer leader could have a different member list, so confirm leadership before rejecting.
    if (error.code === 'BAD_TARGET' && rejectOnceConfirmed !== undefined) rejectOnceConfirmed(id, error);
    // Throw only for a local request. A forwarded request may be delivered twice, so its error goes through
    // `forwards`, which gives both copies the same answer.
    else if (mayThrow && forward === undefined) throw error;
    else forwards.answered({ type: 'answer', id, result: error });
  }

  // ---- Whether a manual change is valid and can commit

  /**
   * Returns the member list after a manual change.
   * @throws RaftError `BAD_TARGET`
   */
  listAfter(change: MemberChange): readonly StoredMember[] {
    const { action, ip } = change;
    if (action === 'promote' && this.#hasOtherStore(ip))
      throw new RaftError(
        'BAD_TARGET',
        `"${ip}" started with an empty store after it was listed; remove it and add it again`,
      );
    const members = changeMembers(this.#host.datums.memberList, change);
    if (this.#host.requireElectable && !members.some(canLead))
      throw new RaftError(
        'BAD_TARGET',
        `cannot ${action} "${ip}": it is the last voter with a priority above 0`,
      );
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
    if (this.#promotesLaggingNode(change)) return stillCatchingUp(ip);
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
    return new RaftError('BUSY', `cannot ${action} "${ip}" now: ${problem} (${reasons}); retry later`);
  }

  #whyAbsent(ip: string, since: number): string | null {
    if (ip === this.#peers.self.ip) return null;
    if (this.#replication.get(ip)?.isRejecting) return `${ip} rejects heartbeats`;
    if (!this.#replication.isResponsive(ip, since)) return `${ip} is not responding`;
    return this.#replication.isExcluded(ip) ? `${ip} lost its data and has not been readmitted` : null;
  }

  // ---- Readmission

  /**
   * Appends the next readmission step if one is due. Call it when `ip` has acknowledged the heartbeat sent at
   * `sentAt`.
   */
  #readmit(ip: string, sentAt: number, term: number): boolean {
    const entry = this.#nextEntry(ip, sentAt);
    if (entry === undefined) return false;
    const { datums } = this.#host;
    datums.appendMembers(
      datums.memberList.map((member) => (member.ip === entry.ip ? entry : member)),
      term,
    );
    this.#readmissionSeq = datums.last.seq;
    return true;
  }

  #nextEntry(ip: string, sentAt: number): StoredMember | undefined {
    const { datums, binding, readmission } = this.#host;
    if (readmission === null) return undefined;
    // If a member is already suspended, finish its readmission without waiting for a reply from that member.
    // Otherwise a member that died during its readmission would block the readmission of others.
    if (binding.suspended !== undefined) return readmission.bind(binding.suspended);
    const store = readmission.eligibleStore(this.#replication.get(ip)?.applicant, sentAt);
    if (store === undefined || !this.#hasCaughtUp(ip, datums.membersRevision.seq)) return undefined;
    const member = findMember(datums.memberList, ip);
    return member && readmission.suspend(member, store);
  }

  // ---- Helpers

  /**
   * Whether `ip` is a learner whose store is not the store that the member list names for `ip`. A learner
   * with the named store is excluded, because it is a learner only until it receives that member list.
   */
  #hasOtherStore(ip: string): boolean {
    const bound = boundStore(findMember(this.#host.datums.memberList, ip));
    return (
      this.#replication.isExcluded(ip) && (bound === undefined || bound !== this.#replication.get(ip)?.store)
    );
  }

  /** A new voter that is far behind would delay every commit that needs it for a quorum. */
  #promotesLaggingNode({ action, ip }: MemberChange): boolean {
    return action === 'promote' && !this.#hasCaughtUp(ip, 1);
  }

  #hasCaughtUp(ip: string, minSeq: number): boolean {
    return this.#replication.match(ip) >= Math.max(minSeq, this.#host.datums.base.seq - MAX_LAG);
  }
}

function changeInProgress(): RaftError {
  return new RaftError('BUSY', 'a membership change or leader change is in progress; retry later');
}

function stillCatchingUp(ip: string): RaftError {
  return new RaftError('BUSY', `"${ip}" is still catching up; retry later`);
}
