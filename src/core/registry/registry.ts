import { RaftError } from '../errors.js';
import type { RaftRequest } from '../messages.js';
import type { Output } from '../outputs.js';
import type { RaftPeerSet } from '../peer-set.js';
import type { Revision } from '../revision.js';
import type { Timing } from '../timing.js';
import { accept } from './acceptance.js';
import { CatchUp } from './catch-up.js';
import { type Base, type DataChanges, NO_DATA, type StoredData } from './datum.js';
import { Datums, sizeOfOp } from './datums.js';
import { Forwards } from './forwards.js';
import { objection, REGISTRY_LIMITS, type RegistryLimits } from './limits.js';
import { MemberChanges } from './member-changes.js';
import { encodeMembers, MEMBERS_KEY, type MemberChange, type StoredMember } from './members.js';
import type { BeatData, BeatDataReply, DatumsReply, KeysReply, ListedKey } from './messages.js';
import { PinnedBase } from './pinned-base.js';
import { Readmission } from './readmission.js';
import { type Addressed, Replication } from './replication.js';
import type { Read, RegistryState } from './state.js';
import { StoreBinding } from './store-binding.js';
import { type MembersWrite, noLeader, type Write, Writes } from './writes.js';

/** The part of the core that the registry uses. */
export interface RegistryHost {
  readonly peers: RaftPeerSet;
  readonly timing: Timing;
  /**
   * When the newest beat was sent. Present with `releaseOnDisconnect` only: then a lease does not rule out a second leader, so
   * an answer that depends on this leader's data waits until a majority has acknowledged a later beat.
   */
  readonly lastSentAt?: () => number;
}

/** Options of `Registry`. */
export interface RegistryOptions {
  /** The data from the store. @default no data */
  readonly stored?: StoredData | undefined;
  /** @internal The size of `stored`, if its very map may be used: to copy and count it would take long. */
  readonly ownSize?: number | undefined;
  /** Limits that differ from the defaults. */
  readonly limits?: Partial<RegistryLimits>;
  /** Whether this node, as leader, restores the vote of a voter that lost its store. @default true */
  readonly readmit?: boolean;
}

/**
 * The replicated registry of one peer (section 4): how a leader and a follower handle data. `RaftCore` calls it, and knows the
 * terms; the registry never elects or sends anything itself.
 */
export class Registry {
  readonly datums: Datums;
  /** @internal Followers, waiting writes and catch-ups. */
  readonly state: RegistryState;
  /** @internal */
  readonly binding: StoreBinding;
  /** @internal Null if readmission is turned off. */
  readonly readmission: Readmission | null;
  /** @internal */
  readonly memberChanges: MemberChanges;
  /**
   * Whether the leader's beats carry no data, as in Nacos. Followers still receive each write and its commit. But one that
   * missed something does not get it before the next write.
   */
  sendBeatOnly = false;
  readonly #limits: Required<RegistryLimits>;
  readonly #peers: RaftPeerSet;
  readonly #writes: Writes;
  readonly #forwards: Forwards;
  readonly #replication: Replication;
  readonly #pinned: PinnedBase;
  readonly #lastSentAt: (() => number) | undefined;
  /** Outputs that must follow the save of this input. */
  #afterSave: Output[] = [];

  constructor(
    { peers, timing, lastSentAt }: RegistryHost,
    { stored = NO_DATA, ownSize, limits: given, readmit = true }: RegistryOptions = {},
  ) {
    const limits = { ...REGISTRY_LIMITS, ...given };
    this.datums = new Datums(stored, limits.maxHistorySize, ownSize);
    this.#limits = limits;
    this.#peers = peers;
    this.state = {
      ownSince: Infinity,
      savedSeq: this.datums.last.seq,
      toldSeq: 0,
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
    this.#replication = new Replication(
      datums,
      state.progress,
      limits.maxMessageSize,
      timing.requestTimeoutMs,
    );
    this.#pinned = new PinnedBase(datums, state, limits.maxMessageSize, 2 * timing.leaderTimeoutMs);
    this.#lastSentAt = lastSentAt;
    this.binding = new StoreBinding(datums, peers.self.ip);
    this.readmission = readmit ? new Readmission(timing.leaderTimeoutMs) : null;
    this.memberChanges = new MemberChanges(this, this.#replication);
  }

  /** Returns the changes to save, if any. */
  takeChanges(): DataChanges | null {
    return this.datums.takeChanges();
  }

  /** Returns the outputs that must follow that save. */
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
   * Begins to lead `term`, with an empty batch: a leader may commit batches of older terms only together with one of its own
   * (5.4.2 in the Raft paper). In a new cluster that batch holds the members from the options.
   */
  lead(term: number, members: readonly StoredMember[]): void {
    this.state.catchUp = null;
    this.#replication.begin();
    this.#forwards.begin(term);
    // A peer that was elected has saved all that it holds. An older `savedSeq` may count batches that were cut or replaced
    // since.
    this.state.savedSeq = this.datums.last.seq;
    this.state.ownSince = this.state.savedSeq + 1;
    const seed = { key: MEMBERS_KEY, value: encodeMembers(members), timestamp: this.datums.stampFloor + 1 };
    const ops = this.datums.members === null ? [seed] : [];
    this.datums.append({ revision: { term, seq: this.state.ownSince }, ops });
  }

  /**
   * Changes the members, at the leader of `term`. The change takes effect at once, or right after an uncommitted readmission
   * step, and is answered when it is committed.
   *
   * @throws RaftError `BUSY` while another change is open, this leader has not committed anything yet, or the peer to promote
   * is far behind; `BAD_TARGET`, which with `releaseOnDisconnect` arrives as an answer. Nothing was changed
   */
  changeMembers(write: MembersWrite, term: number): void {
    const { id, forward } = write;
    if (forward !== undefined) this.#forwards.note(id, forward);
    if (this.memberChanges.wouldQueue) this.memberChanges.queued = write;
    // A forwarded request may be delivered twice, and both copies must get the same answer.
    else this.#appendChange(write, term, forward === undefined ? 'throw' : 'answer');
  }

  /**
   * Appends a queued manual change or else the next readmission step, after `ip` has acknowledged the heartbeat sent at `sentAt`.
   *
   * @returns whether the member list may have changed
   * @internal
   */
  advanceMembers(ip: string, sentAt: number, term: number): boolean {
    const { isIdle, queued } = this.memberChanges;
    if (!isIdle) return false;
    if (queued === null) return this.memberChanges.readmit(ip, sentAt, term);
    this.memberChanges.queued = null;
    this.#appendChange(queued, term, 'answer');
    return true;
  }

  #appendChange({ id, change }: MembersWrite, term: number, onError: 'throw' | 'answer'): void {
    try {
      this.#writes.take([{ id, key: MEMBERS_KEY, value: this.memberChanges.listAfter(change) }], term);
      this.readmission?.applicants.delete(change.ip);
    } catch (error) {
      if (!(error instanceof RaftError)) throw error;
      // A newer leader may know other members, so first make sure that there is none.
      if (error.code === 'BAD_TARGET' && this.#lastSentAt !== undefined) this.#read(id, () => error);
      else if (onError === 'answer') this.#forwards.answered({ type: 'answer', id, result: error });
      else throw error;
    }
  }

  /** Whether the leader would accept `change` now. */
  mayChangeMembers(change: MemberChange): boolean {
    try {
      this.memberChanges.listAfter(change);
      return true;
    } catch {
      return false;
    }
  }

  /** Stops leading. Does nothing if this peer did not lead. */
  follow(): void {
    if (this.state.ownSince === Infinity) return;
    this.state.ownSince = Infinity;
    this.#pinned.drop();
    this.#writes.lost();
    this.readmission?.applicants.clear();
    const { queued } = this.memberChanges;
    this.memberChanges.queued = null;
    this.memberChanges.automaticSeq = 0;
    if (queued !== null) this.#forwards.answered({ type: 'answer', id: queued.id, result: noLeader() });
    for (const { id } of this.state.reads.splice(0))
      this.#forwards.answered({ type: 'answer', id, result: noLeader() });
  }

  /** The messages to send at `now`; see `Replication.messages`. */
  messages(followers: readonly string[], isBeat: boolean, now: number): readonly Addressed[] {
    if (isBeat) {
      this.#pinned.release(now);
      this.state.toldSeq = this.datums.base.seq;
    }
    return this.#replication.messages(followers, isBeat, now);
  }

  /** Whether some writes, or their commits, were not sent to followers yet, or a learner needs data to be readmitted. */
  get hasNews(): boolean {
    return this.datums.last.seq > this.state.toldSeq || (this.readmission?.applicants.size ?? 0) > 0;
  }

  /** Takes the answer of `ip` to the data of a beat of this term. */
  answered(ip: string, reply: BeatDataReply, isLearner: boolean, store?: number): void {
    this.#replication.answered(ip, reply, isLearner, store);
  }

  /** `ip` did not answer `request`, or refused it. */
  failed(ip: string, request: RaftRequest, error: RaftError): void {
    if (request.type === 'beat') this.#replication.failed(ip);
    else if (ip === this.state.catchUp?.leader) this.#catchUpFailed(request, error);
  }

  /** The newest seq that `ip` is known to hold. */
  match(ip: string): number {
    return this.#replication.match(ip);
  }

  /** @internal See `RaftCore.progressOf`. */
  progressOf(ip: string): { readonly seq: number; readonly isLearner: boolean } {
    return { seq: this.match(ip), isLearner: this.isLearner(ip) };
  }

  /** Whether `ip` reported that it only learns. */
  isLearner(ip: string): boolean {
    return this.#replication.isLearner(ip);
  }

  /** Commits what a majority of `voters` holds, once that includes a batch of this leadership. Returns whether it did. */
  commit(voters: readonly string[], self: string): boolean {
    const seq = this.#replication.majorityMatch(voters, self, this.state.savedSeq);
    if (seq < this.state.ownSince || seq <= this.datums.base.seq) return false;
    this.#fold(seq);
    this.#writes.committed(seq);
    return true;
  }

  /** Whether a batch of this leadership is committed. Only then does this leader know everything that is committed. */
  get isCurrent(): boolean {
    return this.datums.base.seq >= this.state.ownSince;
  }

  /** Writes at the leader of `term`. All outcomes, refusals too, arrive as `answer` outputs. */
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

  /** Whether this is a forwarded write that has arrived before, or may have. Then it gets the same answer as the first. */
  isRepeated({ id, forward }: Pick<Write, 'id' | 'forward'>): boolean {
    return forward !== undefined && this.#forwards.isRepeated(id, forward);
  }

  /** Answers writes with `NO_LEADER`, because this peer does not lead. */
  refuse(writes: readonly Write[]): void {
    for (const write of writes) {
      if (this.isRepeated(write)) continue;
      const { id } = write;
      this.#afterSave.push({ type: 'answer', id, result: noLeader() });
    }
  }

  /**
   * Reads `key` linearizably: `answerReads` answers when it is certain that this peer leads and knows all commits.
   *
   * @param after a majority must acknowledge a beat that was sent later than this
   */
  read(id: number, key: string, after?: number): void {
    this.#read(id, () => ({ datum: this.datums.get(key) }), after);
  }

  #read(id: number, result: Read['result'], after?: number): void {
    const sentAfter = after ?? this.#lastSentAt?.() ?? -Infinity;
    this.state.reads.push({ id, result, after: sentAfter });
  }

  /** Whether any reads wait, or writes that change nothing. */
  get hasReads(): boolean {
    return this.state.reads.length > 0;
  }

  /** Whether reads wait for a beat that is not sent yet, and the last one has been acknowledged by a majority. */
  needsBeat(majoritySentAt: number, now: number): boolean {
    const lastSentAt = this.#lastSentAt?.() ?? Infinity;
    return this.hasReads && majoritySentAt >= lastSentAt && now > lastSentAt;
  }

  /** Answers the reads that need not wait any longer. Call it only at a leader with a lease. */
  answerReads(majoritySentAt: number): void {
    if (!this.hasReads || !this.isCurrent) return;
    const waiting = this.state.reads.findIndex(({ after }) => after >= majoritySentAt);
    for (const { id, result } of this.state.reads.splice(0, waiting < 0 ? this.state.reads.length : waiting))
      this.#forwards.answered({ type: 'answer', id, result: result() });
  }

  /** A page of the key list, for a follower that catches up. @throws RaftError `GONE` */
  keys(at: Revision | undefined, from: number, now: number): KeysReply {
    return this.#pinned.keys(at, from, now);
  }

  /** Values, for a follower that catches up. @throws RaftError `GONE` */
  values(at: Revision, keys: readonly ListedKey[], now: number): DatumsReply {
    return this.#pinned.datums(at, keys, now);
  }

  // ---- The follower

  /** Stores the data of an accepted beat (section 4, acceptance). */
  accept(data: BeatData, leader: string, term: number): BeatDataReply {
    const match = accept(this.datums, data);
    if (match !== null) this.#fold(Math.min(data.committed.seq, match.seq));
    this.#maybeCatchUp(data.catchUp, leader, term);
    const { base, last } = this.datums;
    return { ok: match !== null, match: match ?? base, base, last };
  }

  /** Takes a page of the key list, which begins at position `place`. */
  receivedKeys(from: string, place: number, reply: KeysReply, term: number): void {
    this.#catchUpBy(from, term, (catchUp) => catchUp.receivedKeys(place, reply));
  }

  /** Takes the values of the keys `asked`. */
  receivedDatums(from: string, asked: readonly ListedKey[], reply: DatumsReply, term: number): void {
    this.#catchUpBy(from, term, (catchUp) => catchUp.receivedDatums(asked, reply));
  }

  // ---- Helpers

  #admit(write: Write, tailSize: number): boolean {
    const { id, forward } = write;
    if (this.isRepeated(write)) return false;
    if (forward !== undefined) this.#forwards.note(id, forward);
    const error = objection(write, this.datums, this.#limits, tailSize);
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
    this.#askOn(this.state.catchUp);
  }

  /** Goes on with the catch-up after an answer of `leader`, unless that belongs to an earlier one. */
  #catchUpBy(leader: string, term: number, take: (catchUp: CatchUp) => void): void {
    const { catchUp } = this.state;
    if (catchUp === null || leader !== catchUp.leader || term !== catchUp.term) return;
    take(catchUp);
    const base = catchUp.whole();
    if (base === null) this.#askOn(catchUp);
    else this.#swap(base);
  }

  #askOn(catchUp: CatchUp): void {
    for (const request of catchUp.questions())
      this.#peers.output({ type: 'send', to: [catchUp.leader], request });
  }

  /** Repeats a failed question at the next beat. If the leader no longer keeps that list, the catch-up starts over. */
  #catchUpFailed(request: RaftRequest, error: RaftError): void {
    this.state.catchUp?.failed(request);
    if (error.code === 'GONE') this.#dropCatchUp();
  }

  #dropCatchUp(): void {
    this.state.reusable = this.state.catchUp?.reusable() ?? this.state.reusable;
    this.state.catchUp = null;
  }

  /** Replaces all data by what was fetched from the leader. */
  #swap(base: Base): void {
    this.state.catchUp = null;
    this.state.reusable = new Map();
    const { seq } = base.revision;
    if (seq <= this.datums.base.seq || this.datums.holds(base.revision)) {
      this.#fold(seq);
      return;
    }
    // Output it even if nothing changed: before its last start this peer may have shown more.
    this.#afterSave.push({ type: 'changes', changes: this.datums.replace(base) });
  }
}
