import type { RaftError } from '../errors.ts';
import { Readmission } from '../joining/readmission.ts';
import { checkFounder, type ReceiverStatus } from '../joining/second-cluster.ts';
import { drawFounderId, SoleFounder } from '../joining/sole-founder.ts';
import { StoreBinding } from '../joining/store-binding.ts';
import type { Beat, BeatReply, RaftRequest } from '../messages.ts';
import type { Output } from '../outputs.ts';
import type { RaftPeerSet } from '../peer-set.ts';
import type { Revision } from '../revision.ts';
import type { Timing } from '../timing.ts';
import { accept } from './acceptance.ts';
import { CatchUp } from './catch-up.ts';
import { type Base, type DataChanges, NO_DATA, type StoredData } from './datum.ts';
import { Datums, sizeOfOp } from './datums.ts';
import { Forwards } from './forwards.ts';
import { InterimLeadership } from './interim-leadership.ts';
import { REGISTRY_LIMITS, type RegistryLimits, validateWrite } from './limits.ts';
import { type ChangeWait, MemberChanges } from './member-changes.ts';
import { type MemberChange, type StoredMember, withFounder } from './members.ts';
import type { BeatData, BeatDataReply, DatumsReply, KeysReply, ListedKey } from './messages.ts';
import { PinnedBase } from './pinned-base.ts';
import { type Addressed, Replication } from './replication.ts';
import type { Read, RegistryProgress } from './state.ts';
import { type MembersWrite, noLeader, type Write, Writes } from './writes.ts';

/** The part of the core that the registry uses. */
export interface RegistryHost {
  readonly peers: RaftPeerSet;
  readonly timing: Timing;
  /**
   * Returns the latest heartbeat's send time. Set only with `releaseOnDisconnect`. With that option, a lease
   * cannot rule out split brain, so reads wait until a quorum acknowledges a later heartbeat.
   */
  readonly lastSentAt?: () => number;
}

/** Options of `Registry`. */
export interface RegistryOptions {
  /** The data from the store. @default no data */
  readonly stored?: StoredData | undefined;
  /**
   * @internal The precomputed size of `stored`. If this is given, the registry takes ownership of the map in
   *   `stored`, which avoids a slow copy.
   */
  readonly ownSize?: number | undefined;
  /** Overrides for the default limits. */
  readonly limits?: Partial<RegistryLimits>;
  /** Whether this node, as leader, restores the vote of a voter that lost its store. @default true */
  readonly readmit?: boolean;
  /**
   * Whether this node, as leader, rejects the removal of the last voter with a priority above 0.
   * @default false
   */
  readonly requireElectable?: boolean;
}

/**
 * One node's replica of the key-value store, covering both the leader and follower roles (section 4).
 * `RaftCore` drives it and handles terms and elections. It performs no I/O.
 */
export class Registry {
  readonly datums: Datums;
  /** @internal The volatile state, which tracks follower progress, pending writes and catch-ups. */
  readonly state: RegistryProgress;
  /** @internal */
  readonly binding: StoreBinding;
  /** @internal */
  readonly soleFounder: SoleFounder;
  /** @internal */
  readonly memberChanges: MemberChanges;
  /** @internal */
  readonly interim: InterimLeadership;
  /**
   * Omits replication data from heartbeats when there is nothing new to replicate, as in Nacos. Writes and
   * commits are still replicated, but a follower that misses those messages catches up only on the next
   * write.
   */
  sendBeatOnly = false;
  /** @internal Set by the driver of a leader that is being removed, while its successor catches up. */
  holdsCommits = false;
  readonly #limits: Required<RegistryLimits>;
  readonly #peers: RaftPeerSet;
  readonly #writes: Writes;
  readonly #forwards: Forwards;
  readonly #replication: Replication;
  readonly #pinned: PinnedBase;
  readonly #lastSentAt: (() => number) | undefined;
  /** The outputs that must wait until the current input's changes are saved. */
  #afterSave: Output[] = [];

  constructor({ peers, timing, lastSentAt }: RegistryHost, options: RegistryOptions = {}) {
    const { stored = NO_DATA, ownSize, limits: given, readmit = true, requireElectable = false } = options;
    const limits = { ...REGISTRY_LIMITS, ...given };
    this.datums = new Datums(stored, limits.maxHistorySize, ownSize);
    this.#limits = limits;
    this.#peers = peers;
    this.state = {
      ownSince: Infinity,
      savedSeq: this.datums.last.seq,
      announcedCommitSeq: 0,
      progress: new Map(),
      waiting: new Map(),
      reads: [],
      pinned: null,
      pinnedAskedAt: -Infinity,
      catchUp: null,
      reusable: new Map(),
    };
    this.#forwards = new Forwards((answer) => this.#afterSave.push(answer));
    this.#writes = new Writes(
      this.datums,
      this.state.waiting,
      limits.maxMessageSize,
      (answer) => this.#forwards.answered(answer),
      ({ id, result }) => this.#read(id, () => result),
    );
    const { state, datums } = this;
    this.#replication = new Replication(datums, state.progress, limits.maxMessageSize, timing);
    this.#pinned = new PinnedBase(datums, state, limits.maxMessageSize, 2 * timing.leaderTimeoutMs);
    this.#lastSentAt = lastSentAt;
    this.binding = new StoreBinding(datums, peers.self.ip);
    this.memberChanges = new MemberChanges({
      peers,
      datums,
      binding: this.binding,
      replication: this.#replication,
      writes: this.#writes,
      forwards: this.#forwards,
      readmission: readmit ? new Readmission(timing.leaderTimeoutMs) : null,
      requireElectable,
      isCurrent: () => this.isCurrent,
      rejectOnceConfirmed: lastSentAt && ((id, error) => this.#read(id, () => error)),
    });
    this.interim = new InterimLeadership({ peers, timing, datums, replication: this.#replication, readmit });
    this.soleFounder = new SoleFounder(datums, peers.self.ip);
    // A node that lost its store may have created a second cluster by mistake, and then stepped down
    // permanently when it found the original cluster. No leader will ever send such a node a commit point.
    // Apply its stored log now, because the log may contain committed batches that are not applied yet.
    if (this.soleFounder.supersededBy !== undefined) datums.fold(datums.last.seq);
  }

  /** Returns the changes to save, if any. */
  takeChanges(): DataChanges | null {
    return this.datums.takeChanges();
  }

  /** Returns the outputs that must wait until the changes from `takeChanges` are saved. */
  takeAfterSave(): readonly Output[] {
    if (this.#afterSave.length === 0) return this.#afterSave;
    return this.#afterSave.splice(0);
  }

  /** Reports that `changes` are on disk. */
  saved({ append = [] }: DataChanges): void {
    const newest = append.at(-1);
    if (newest !== undefined && this.datums.holds(newest.revision)) this.state.savedSeq = newest.revision.seq;
  }

  // ---- The leader

  /**
   * Appends this leader's first batch in `term`. Batches from older terms can only be committed along with a
   * batch from the current term (Raft paper, 5.4.2). The first batch is normally empty. In a new cluster, it
   * contains the configured members.
   *
   * @param random draws the founder id of a sole voter
   */
  lead(term: number, members: readonly StoredMember[], random?: () => number): void {
    this.state.catchUp = null;
    this.#replication.begin();
    this.#forwards.begin(term);
    // Set `savedSeq` to the end of the log, because a node that wins an election has already saved its entire
    // log. The previous value cannot be kept, because it may refer to batches that have since been truncated.
    this.state.savedSeq = this.datums.last.seq;
    this.state.ownSince = this.state.savedSeq + 1;
    if (this.datums.members !== null)
      this.datums.append({ revision: { term, seq: this.state.ownSince }, ops: [] });
    else if (random === undefined || !this.#peers.isAlone) this.datums.appendMembers(members, term);
    else this.datums.appendMembers(withFounder(members, drawFounderId(term, random)), term);
  }

  /**
   * Queues a membership change as the leader of `term`. The change is appended as soon as it can commit. Its
   * result is emitted when it has committed.
   *
   * @throws RaftError `BUSY` if another change is pending, this leader has yet to commit a batch, or the node
   *   to promote is lagging. `BAD_TARGET` if the change is invalid; with `releaseOnDisconnect`, that error
   *   arrives as an `answer` output instead. After any of these errors, the members are unchanged
   */
  changeMembers(
    write: MembersWrite,
    term: number,
    wait: ChangeWait = { since: -Infinity, until: Infinity },
  ): void {
    this.memberChanges.submit({ ...wait, write }, term);
  }

  /** Whether the leader would accept `change`, judging by the latest replies. */
  mayChangeMembers(change: MemberChange): boolean {
    return this.memberChanges.wouldAccept(change);
  }

  /**
   * @internal Checks that a heartbeat comes from this node's cluster (see `checkFounder`). Returns true if
   *   this node has yielded to the sender, and must step down. The node then applies its whole log, because
   *   no leader will ever send it a commit point.
   */
  checkCluster(beat: Beat, status: ReceiverStatus): boolean {
    if (!checkFounder(this.soleFounder, this.#peers, beat, status)) return false;
    this.soleFounder.yieldTo(beat.peer.ip, this.#peers.self.term);
    this.#fold(this.datums.last.seq);
    return true;
  }

  /** Fails pending operations after this node loses leadership. Does nothing on a follower. */
  follow(): void {
    if (this.state.ownSince === Infinity) return;
    this.state.ownSince = Infinity;
    this.#pinned.drop();
    this.#writes.lost();
    this.memberChanges.reset();
    for (const { id } of this.state.reads.splice(0))
      this.#forwards.answered({ type: 'answer', id, result: noLeader() });
  }

  /** @internal The optional heartbeat fields that describe this leader and its cluster. */
  get beatFields(): Pick<Beat, 'founder' | 'interim'> {
    const founder = this.soleFounder.announced;
    return { ...(founder && { founder }), ...(this.#peers.isInterimLeader && { interim: true }) };
  }

  /** Returns the messages to send at `now`; see `Replication.messages`. */
  messages(followers: readonly string[], isBeat: boolean, now: number): readonly Addressed[] {
    if (isBeat) {
      this.#pinned.release(now);
      this.state.announcedCommitSeq = this.datums.base.seq;
    }
    return this.#replication.messages(followers, isBeat, now);
  }

  /**
   * @internal Returns the followers whose batches cannot wait for a heartbeat. Followers that are down are left
   *   out, unless a commit needs them.
   */
  urgentFollowers(): readonly string[] {
    const { others, voters, self } = this.#peers;
    const working = voters.filter(({ ip }) => ip === self.ip || this.#replication.isAcknowledging(ip));
    if (working.length < this.#peers.majorityCount()) return others;
    return others.filter((ip) => !this.#replication.isDown(ip));
  }

  /**
   * Whether the leader has data to send. This is true if there are unsent writes or commits. It is also true
   * if a follower needs data before it can follow this leader, become a voter or succeed an interim leader.
   */
  get hasNews(): boolean {
    const isUnsent = this.datums.last.seq > this.state.announcedCommitSeq;
    return isUnsent || this.memberChanges.needsData || this.#peers.isInterimLeader;
  }

  /**
   * @internal Records a heartbeat acknowledgement in the current term.
   *
   * @param counts whether the reply counts toward a quorum
   * @param now the current time, on the clock that the lease uses
   */
  onHeartbeatReply(ip: string, reply: BeatReply, counts: boolean, now: number): void {
    const { sentAt, data, learner, store } = reply;
    this.answered(ip, data, !counts, learner ?? store);
    if (sentAt !== undefined) this.#replication.acknowledged(ip, sentAt);
    if (learner !== undefined && this.#peers.isVoter(ip)) this.#replication.noteApplicant(ip, learner, now);
    else this.#replication.dropApplicant(ip);
  }

  /**
   * Records a follower's replication progress in the current term.
   *
   * @param isExcluded whether the reply does not count toward a quorum
   */
  answered(ip: string, reply: BeatDataReply | undefined, isExcluded: boolean, store?: number): void {
    this.#replication.answered(ip, reply, isExcluded, store);
  }

  /** Reports that `ip` rejected `request` or did not reply. */
  failed(ip: string, request: RaftRequest, error: RaftError): void {
    if (request.type === 'beat') this.#replication.failed(ip, error.code);
    else if (ip === this.state.catchUp?.leader) this.#catchUpFailed(request, error);
  }

  /** Returns the highest sequence number known to be replicated on `ip`. */
  match(ip: string): number {
    return this.#replication.match(ip);
  }

  /** @internal See `RaftCore.progressOf`. */
  progressOf(ip: string): { readonly seq: number; readonly isLearner: boolean } {
    return { seq: this.match(ip), isLearner: this.isLearner(ip) };
  }

  /** Whether `ip` last replied as a learner, or from any other store that does not count toward a quorum. */
  isLearner(ip: string): boolean {
    return this.#replication.isExcluded(ip);
  }

  /**
   * Commits the batches that a quorum holds, provided that at least one of them is from the current term.
   * Returns whether the commit point advanced.
   */
  commit(voters: readonly string[], self: string): boolean {
    const seq = this.#replication.majorityMatch(voters, self, this.state.savedSeq);
    if (this.holdsCommits || seq < this.state.ownSince || seq <= this.datums.base.seq) return false;
    this.#fold(seq);
    this.#writes.committed(seq);
    return true;
  }

  /**
   * Whether this leader has committed a batch in its own term. Until then, it may be unaware of earlier
   * commits.
   */
  get isCurrent(): boolean {
    return this.datums.base.seq >= this.state.ownSince;
  }

  /** Appends writes as the leader of `term`. Every outcome, including a rejection, is an `answer` output. */
  write(writes: readonly Write[], term: number): void {
    let size = this.datums.tailSize;
    const admitted = writes.filter((write) => {
      const isAdmitted = this.#admit(write, size);
      if (isAdmitted) size += sizeOfOp(write);
      return isAdmitted;
    });
    this.#writes.take(admitted, term);
    if (this.isCurrent) this.#writes.committed(this.datums.base.seq);
  }

  /**
   * Whether a forwarded write may be a duplicate. If so, this method answers the write with the original
   * outcome or with `OUTCOME_UNKNOWN`.
   */
  isRepeated({ id, forward }: Pick<Write, 'id' | 'forward'>): boolean {
    return forward !== undefined && this.#forwards.isRepeated(id, forward);
  }

  /** Rejects writes with `NO_LEADER`, because this node is not the leader. */
  refuse(writes: readonly Write[]): void {
    for (const write of writes) {
      if (this.isRepeated(write)) continue;
      const { id } = write;
      this.#afterSave.push({ type: 'answer', id, result: noLeader() });
    }
  }

  /**
   * Queues a linearizable read, which `answerReads` completes after leadership is confirmed.
   *
   * @param after a quorum must acknowledge a heartbeat sent after this time
   */
  read(id: number, key: string, after?: number): void {
    this.#read(id, () => ({ datum: this.datums.get(key) }), after);
  }

  #read(id: number, result: Read['result'], after?: number): void {
    const sentAfter = after ?? this.#lastSentAt?.() ?? -Infinity;
    this.state.reads.push({ id, result, after: sentAfter });
  }

  /** Whether any reads or no-op writes are pending. */
  get hasReads(): boolean {
    return this.state.reads.length > 0;
  }

  /**
   * Whether to send a heartbeat now, because reads are pending and a quorum has acknowledged the previous
   * heartbeat.
   */
  needsBeat(majoritySentAt: number, now: number): boolean {
    const lastSentAt = this.#lastSentAt?.() ?? Infinity;
    return this.hasReads && majoritySentAt >= lastSentAt && now > lastSentAt;
  }

  /** Completes the reads that are ready. The caller must hold a valid lease. */
  answerReads(majoritySentAt: number): void {
    if (!this.hasReads || !this.isCurrent) return;
    const waiting = this.state.reads.findIndex(({ after }) => after >= majoritySentAt);
    for (const { id, result } of this.state.reads.splice(0, waiting < 0 ? this.state.reads.length : waiting))
      this.#forwards.answered({ type: 'answer', id, result: result() });
  }

  /**
   * Returns a page of keys for a lagging follower.
   * @throws RaftError `GONE`
   */
  keys(at: Revision | undefined, from: number, now: number): KeysReply {
    return this.#pinned.keys(at, from, now);
  }

  /**
   * Returns snapshot values for a lagging follower.
   * @throws RaftError `GONE`
   */
  values(at: Revision, keys: readonly ListedKey[], now: number): DatumsReply {
    return this.#pinned.datums(at, keys, now);
  }

  // ---- The follower

  /**
   * @internal Set on an observer whose only voter has lost its store. The value is that voter's id. The
   *   observer follows the voter, but does not accept the voter's data.
   */
  get followsWithoutData(): string | undefined {
    const ip = this.soleFounder.secondFounder;
    return ip === this.#peers.leader?.ip ? ip : undefined;
  }

  /** Appends and applies the data in an accepted heartbeat (section 4, acceptance). */
  accept(data: BeatData, leader: string, term: number): BeatDataReply {
    const match = accept(this.datums, data);
    if (match !== null) this.#fold(Math.min(data.committed.seq, match.seq));
    this.#maybeCatchUp(data.catchUp, leader, term);
    const { base, last } = this.datums;
    return { ok: match !== null, match: match ?? base, base, last };
  }

  /** Handles a page of keys that starts at offset `place`. */
  receivedKeys(from: string, place: number, reply: KeysReply, term: number): void {
    this.#onCatchUpReply(from, term, (catchUp) => catchUp.receivedKeys(place, reply));
  }

  /** Handles the values for the keys in `asked`. */
  receivedDatums(from: string, asked: readonly ListedKey[], reply: DatumsReply, term: number): void {
    this.#onCatchUpReply(from, term, (catchUp) => catchUp.receivedDatums(asked, reply));
  }

  // ---- Helpers

  #admit(write: Write, tailSize: number): boolean {
    const { id, forward } = write;
    if (this.isRepeated(write)) return false;
    if (forward !== undefined) this.#forwards.note(id, forward);
    const error = validateWrite(write, this.datums, this.#limits, tailSize);
    if (error !== null) this.#forwards.answered({ type: 'answer', id, result: error });
    return error === null;
  }

  #fold(seq: number): void {
    if (seq <= this.datums.base.seq) return;
    const changes = this.datums.fold(seq);
    this.datums.trim(this.#pinned.keepSince);
    this.#afterSave.push({ type: 'fold', seq });
    if (changes.length > 0) this.#afterSave.push({ type: 'changes', changes });
  }

  #maybeCatchUp(catchUp: Revision | undefined, leader: string, term: number): void {
    if (this.state.catchUp !== null && this.state.catchUp.term !== term) this.#dropCatchUp();
    if (catchUp === undefined || catchUp.seq <= this.datums.base.seq) return;
    this.state.catchUp ??= new CatchUp(term, leader, this.datums, this.state.reusable);
    this.#requestMore(this.state.catchUp);
  }

  /** Advances the catch-up with a reply, ignoring replies from another leader or term. */
  #onCatchUpReply(leader: string, term: number, take: (catchUp: CatchUp) => void): void {
    const { catchUp } = this.state;
    if (catchUp === null || leader !== catchUp.leader || term !== catchUp.term) return;
    take(catchUp);
    const base = catchUp.whole();
    if (base === null) this.#requestMore(catchUp);
    else this.#swap(base);
  }

  #requestMore(catchUp: CatchUp): void {
    for (const request of catchUp.questions(this.#limits.maxMessageSize))
      this.#peers.output({ type: 'send', to: [catchUp.leader], request });
  }

  /**
   * Handles a failed catch-up request. The next heartbeat retries the request, or restarts the catch-up if
   * the leader has released its snapshot.
   */
  #catchUpFailed(request: RaftRequest, error: RaftError): void {
    this.state.catchUp?.failed(request);
    if (error.code === 'GONE') this.#dropCatchUp();
  }

  #dropCatchUp(): void {
    this.state.reusable = this.state.catchUp?.reusable() ?? this.state.reusable;
    this.state.catchUp = null;
  }

  /** Installs a downloaded snapshot, unless the local log already covers it. */
  #swap(base: Base): void {
    this.state.catchUp = null;
    this.state.reusable = new Map();
    const { seq } = base.revision;
    if (seq <= this.datums.base.seq || this.datums.holds(base.revision)) {
      this.#fold(seq);
      return;
    }
    // Emit the change list even if it is empty, because listeners may have seen newer data before this node
    // restarted.
    this.#afterSave.push({ type: 'changes', changes: this.datums.replace(base) });
  }
}
