import * as admission from './admission.ts';
import * as candidate from './candidate.ts';
import { becomeIneligible } from './election-timer.ts';
import { RAFTBEAT_ELECTIONS } from './elections.ts';
import { assert, type RaftError } from './errors.ts';
import * as follower from './follower.ts';
import { invalidTime, runInput, runRequest } from './input.ts';
import type { AwaitedVoter } from './joining/founding.ts';
import {
  awaitedVoters,
  beginRejoin,
  checkRejoined,
  initialState,
  joiningDue,
  joinPhase,
  onPeerReply,
  queryLeaderForRejoin,
  tickJoining,
} from './joining/joining.ts';
import { peerReply } from './joining/peer-reply.ts';
import * as leader from './leader.ts';
import { ageLease, holdsLease, leaseLeftMs } from './leadership.ts';
import type { Beat, BeatReply, PeerReply, RaftRequest, Transfer, Vote, VoteReply } from './messages.ts';
import type { NacosDatums } from './nacos/datums.ts';
import {
  checkCoreOptions,
  newNacosDatums,
  newRegistry,
  type RaftCoreOptions,
  readStored,
  reportMisplacedOptions,
} from './options.ts';
import { refusal, snapshot } from './outgoing.ts';
import type { Output, StoredState } from './outputs.ts';
import type { PeerSnapshot, RaftPeer } from './peer.ts';
import type { RaftPeerSet } from './peer-set.ts';
import { markDurable, saveForReply } from './persistence.ts';
import { isPromisedTo } from './promise.ts';
import { ElectionTimeouts } from './ranking.ts';
import type { DataChanges } from './registry/datum.ts';
import type { Datums } from './registry/datums.ts';
import type { MemberChange } from './registry/members.ts';
import type { DatumsReply, KeysReply, ListedKey } from './registry/messages.ts';
import type { Registry } from './registry/registry.ts';
import type { MembersWrite, Write } from './registry/writes.ts';
import { NO_REVISION, type Revision } from './revision.ts';
import type { SharedLease } from './shared-lease.ts';
import { type CoreState, type Elections, newCoreState } from './state.ts';
import { acceptSteady, isSteady } from './steady-heartbeat.ts';
import { restoreTerm, withNumericTerm } from './term.ts';
import { resolveTiming, type Timing } from './timing.ts';
import { applyMembers, votes } from './voting-rights.ts';

/**
 * One node's election protocol, as a pure state machine. A driver passes it messages and the time; it never
 * reads a clock, sets a timer or performs I/O.
 *
 * Each input takes `now`, in milliseconds on a monotonic clock, and runs to completion. It returns the reply
 * or throws a `RaftError` that rejects the request. It also queues outputs: take them after each input and
 * execute them in order (see `Output`). Call `tick` no later than `nextDeadline()`; calling it early is
 * harmless.
 *
 * Node ids are accepted in any spelling and normalized here, before they reach the role modules.
 *
 * Rules such as D8 are listed under "Differences from Nacos" in the package's `src/docs/protocol.md`.
 *
 * @example
 * ```ts
 * import { RaftCore, RaftPeerSet } from 'raftbeat';
 *
 * const peers = new RaftPeerSet({ local: 'a', members: ['a', 'b', 'c'] });
 * const core = new RaftCore({ peers, random: Math.random });
 * core.tick(performance.now());
 * console.log(core.takeOutputs()); // any state to persist and messages to send
 * ```
 */
export class RaftCore {
  readonly peers: RaftPeerSet;
  readonly timing: Timing;
  readonly nacosDatums: NacosDatums | null;
  /** @internal */
  readonly state: CoreState;
  /** @internal */
  readonly self: RaftPeer;
  /** @internal */
  readonly revision: Revision;
  /** @internal */
  readonly registry: Registry | null;
  /** @internal */
  readonly beatEveryMs: number;
  /** @internal */
  readonly timeouts: ElectionTimeouts;
  /** @internal */
  readonly elections: Elections;
  /** @internal */
  readonly isBootstrap: boolean;
  readonly #releases: boolean;
  #hasReportedTime = false;

  /** @throws RaftError `BAD_OPTION` */
  constructor(options: RaftCoreOptions) {
    checkCoreOptions(options);
    this.peers = options.peers;
    this.self = options.peers.self;
    this.timing = resolveTiming(options.timing);
    reportMisplacedOptions(options, this.timing);
    this.revision = options.revision ?? NO_REVISION;
    this.registry = newRegistry(this, options);
    this.#releases = options.releaseOnDisconnect ?? false;
    this.isBootstrap = options.bootstrap === true && options.rejoin !== 'strict';
    this.beatEveryMs = options.group === undefined ? this.timing.heartbeatMs : Infinity;
    this.timeouts = new ElectionTimeouts(this.peers, this.timing, options.random, options.group);
    const stored = initialState(this.peers, readStored(options.stored));
    const durable = stored?.voteFor ? { ...stored, voteFor: this.peers.spelled(stored.voteFor) } : stored;
    this.state = newCoreState(Math.floor(options.random() * 2 ** 31), durable ?? undefined);
    restoreTerm(this.self, this.state.durable);
    this.nacosDatums = newNacosDatums(this, options);
    this.elections = this.nacosDatums?.elections ?? RAFTBEAT_ELECTIONS;
    if (stored === null) beginRejoin(this, options);
    // This comes last, so that a rejected option does not disturb a core that is running on the same set.
    this.#takeOverPeers();
  }

  /**
   * Whether this node is still recovering from an empty store. During recovery, a node neither votes nor
   * leads.
   */
  get rejoining(): boolean {
    return joinPhase(this) === 'empty';
  }

  /**
   * Whether this node is a learner. A learner lost its store in a cluster that holds data, and now replicates
   * without voting.
   */
  get isLearner(): boolean {
    return joinPhase(this) === 'learner';
  }

  /**
   * @internal The voters that the first election is waiting for. The list is empty unless the cluster may be
   *   new.
   */
  get awaitedVoters(): readonly AwaitedVoter[] {
    return awaitedVoters(this);
  }

  /** Whether this node is a voter in its latest member list. */
  get votes(): boolean {
    return votes(this);
  }

  /** The state known to be on disk, or null during recovery from an empty store. */
  get stored(): StoredState | null {
    return this.rejoining ? null : this.state.durable;
  }

  /**
   * Whether this node holds a valid lease at `now`. An expired lease stays expired for the rest of the term.
   *
   * @group Main methods
   */
  isLeader(now: number): boolean {
    this.#checkQueryTime(now);
    return holdsLease(this, now) && !this.peers.isInterimLeader;
  }

  /**
   * Returns the milliseconds left on the lease at `now`, or 0 if this node is not the leader. The result is
   * Infinity for a sole voter and under the Nacos rules, because neither needs a lease.
   */
  leaseLeftMs(now: number): number {
    return this.isLeader(now) ? leaseLeftMs(this, now) : 0;
  }

  /**
   * Returns the highest sequence number that `ip` is known to hold, and whether `ip` is a learner. Returns
   * null on a follower or without a registry.
   */
  progressOf(ip: string): { readonly seq: number; readonly isLearner: boolean } | null {
    return this.peers.isProtocolLeader ? (this.registry?.progressOf(this.peers.spelled(ip)) ?? null) : null;
  }

  /**
   * Returns the time by which `tick` must be called, in milliseconds on the caller's clock. Before the first
   * input, the result is -Infinity.
   *
   * @group Main methods
   */
  nextDeadline(): number {
    if (this.state.now === -Infinity) return -Infinity;
    return joiningDue(this) ?? this.elections.nextDeadline(this);
  }

  /**
   * Reports that the wall clock advanced `ms` more than the monotonic clock, as after a system suspend. This
   * shortens the lease, because the other nodes may have elected a new leader in the meantime.
   */
  wallClockGained(ms: number): void {
    assert(ms >= 0, 'wallClockGained requires ms >= 0');
    ageLease(this, ms);
  }

  /**
   * Sends heartbeats, starts an election or steps down, whichever is due at `now`.
   *
   * @group Main methods
   */
  tick(now: number): void {
    runInput(this, now, () => {
      if (joiningDue(this) === null) this.elections.tick(this);
      else tickJoining(this);
    });
  }

  /**
   * Handles a vote or pre-vote request.
   *
   * @returns this node's state, and whether the vote was granted
   * @throws RaftError `UNKNOWN_PEER`, `DUPLICATE_PEER`, `NOT_A_VOTER`, `REJOINING`
   * @group Main methods
   */
  receivedVote(asked: Vote, now: number): VoteReply {
    const vote = this.peers.normalized(asked);
    return runRequest(this, now, () => {
      admission.checkCandidate(this, vote);
      return this.elections.answerVote(this, vote);
    });
  }

  /**
   * Accepts a leader's heartbeat and promises not to elect another node for one election timeout. After
   * checking the sender, this method runs the same steps as `RaftCore.receivedBeat` in Nacos, in the same
   * order.
   *
   * @returns this node's state, and fields that identify the acknowledged heartbeat
   * @throws RaftError `INVALID_STATE`, `OUT_OF_DATE`, `CONFLICTING_LEADER`, `UNKNOWN_PEER`, `DUPLICATE_PEER`,
   *   `REJOINING`
   * @group Main methods
   */
  receivedBeat(beat: Beat, now: number): BeatReply {
    // Take a shortcut if the heartbeat changes nothing except the timers. The steps below would give the
    // same result.
    if (isSteady(this, beat)) return acceptSteady(this, beat, now);

    const heartbeat = this.peers.normalized(beat);
    const remote = heartbeat.peer;
    const local = this.self;
    return runRequest(this, now, () => {
      admission.checkCluster(this, heartbeat);
      admission.noteUnlistedLeader(this, heartbeat);
      admission.checkBeatSender(this, remote.ip, heartbeat.data?.membersRevision);
      if (heartbeat.data !== undefined) queryLeaderForRejoin(this, remote.ip);
      checkRejoined(this, remote);

      if (remote.state !== 'LEADER')
        throw refusal(this, 'INVALID_STATE', `invalid state from master, state: ${remote.state}`);
      if (local.term > remote.term) {
        this.nacosDatums?.refusedBeat(heartbeat);
        const message = `out of date beat, beat-from-term: ${remote.term}, beat-to-term: ${local.term}`;
        throw refusal(this, 'OUT_OF_DATE', message);
      }
      this.elections.becomeFollower(this, heartbeat); // By default, this is `follower.becomeFollower`.
      follower.resetTimers(this, heartbeat);
      if (heartbeat.interim === true) this.peers.followInterim(remote);
      else this.peers.makeLeader(remote);
      const progress = follower.syncData(this, heartbeat); // Does nothing if `sendBeatOnly` is set.
      return follower.localPeerReply(this, heartbeat, progress);
    });
  }

  /**
   * Handles a leadership transfer by starting an election immediately.
   *
   * @returns this node's state as a candidate
   * @throws RaftError `REFUSED_TRANSFER`, `UNKNOWN_PEER`, `DUPLICATE_PEER`, `REJOINING`
   * @group Main methods
   */
  receivedTransfer(order: Transfer, now: number): PeerSnapshot {
    const { peer } = this.peers.normalized(order);
    return runRequest(this, now, () => {
      admission.checkSender(this, peer.ip);
      checkRejoined(this, peer);
      admission.checkTransfer(this, peer);
      candidate.campaign(this, true);
      return snapshot(this);
    });
  }

  /**
   * Returns this node's state. A peer that is recovering from an empty store passes its recovery id as `id`
   * and its node id as `sender`.
   *
   * @group Main methods
   */
  getPeer(now: number, id?: number, sender?: string): PeerReply {
    this.#checkQueryTime(now);
    saveForReply(this);
    return peerReply(this, Math.max(now, this.state.now), id, sender);
  }

  /**
   * Handles a vote or pre-vote reply. The vote is attributed to `from`, even if the reply names an unlisted
   * id. Like any reply, it is ignored if it names another member (D6).
   *
   * @group Main methods
   */
  receivedVoteReply(from: string, given: VoteReply, now: number): void {
    const sender = this.peers.spelled(from);
    const reply = withNumericTerm(given);
    runInput(this, now, () => {
      if (admission.isMisrouted(this, sender, reply)) return;
      if (admission.admitReply(this, sender, reply)) candidate.onVoteReply(this, sender, reply);
    });
  }

  /**
   * Handles a heartbeat acknowledgement, which extends the lease.
   *
   * @group Main methods
   */
  receivedBeatReply(from: string, given: BeatReply, now: number): void {
    const sender = this.peers.spelled(from);
    const reply = withNumericTerm(given);
    runInput(this, now, () => {
      if (admission.isMisrouted(this, sender, reply)) return;
      if (admission.admitReply(this, sender, reply)) leader.onHeartbeatReply(this, sender, reply);
    });
  }

  /**
   * Extends this group's lease with the acknowledgements that its host collected while the group had nothing
   * to send. Each acknowledgement must cover this group in its current term. This call queues no outputs,
   * never grants a first lease, and never revives an expired lease.
   *
   * @internal
   */
  extendLease(shared: SharedLease): void {
    if (this.peers.isProtocolLeader) shared.extend(this.state.lease);
  }

  /**
   * Handles the reply to a `fetchPeer` output. The core queries former leaders after a leader change (D14),
   * and queries all voters while this node recovers from an empty store or founds a cluster.
   *
   * @group Main methods
   */
  receivedPeer(from: string, given: PeerReply, now: number): void {
    const sender = this.peers.spelled(from);
    const reply = withNumericTerm(given);
    runInput(this, now, () => {
      if (admission.isMisrouted(this, sender, reply)) return this.peers.fetchFailed(sender);
      if (admission.admitReply(this, sender, reply)) this.peers.receivedPeer(sender, reply);
      onPeerReply(this, sender, reply);
    });
  }

  /**
   * Reports that `to` rejected `request` or did not reply. A rejection with a higher term makes a leader step
   * down (D1).
   *
   * @group Main methods
   */
  requestFailed(to: string, request: RaftRequest, error: RaftError, now: number): void {
    const target = this.peers.spelled(to);
    runInput(this, now, () => {
      if (error.code === 'CONFLICTING_LEADER') this.peers.report(error);
      leader.noteFailure(this, target, request.type);
      if (request.type === 'peer') this.peers.fetchFailed(target);
      else (this.registry ?? this.nacosDatums)?.failed(target, request, error);
      this.registry?.interim.onFailure(target, error.code, this.state.now);
      // Ignore the term of a peer that does not know this node. That peer may belong to another cluster,
      // whose terms are unrelated.
      if (error.term !== undefined && error.code !== 'UNKNOWN_PEER')
        admission.admitReply(this, target, { term: Number(error.term) });
    });
  }

  /**
   * Reports that `state` and `data` are on disk.
   *
   * @group Main methods
   */
  saved(state: StoredState, now: number, data?: DataChanges): void {
    runInput(this, now, () => {
      markDurable(this, state);
      if (data !== undefined) this.registry?.saved(data);
      if (this.peers.isProtocolLeader) leader.commit(this);
      // A candidate's own vote does not count until the vote is on disk (D4). In any other role, `decide` has
      // no effect.
      if (state.term === this.self.term) candidate.decide(this, this.self);
    });
  }

  /**
   * Reports a lost connection to or from `ip`. This call has an effect only with `releaseOnDisconnect` (D17).
   * If `ip` is this node's leader, this node may vote for another node immediately. If this node is the
   * leader, it discards the acknowledgements from `ip`.
   */
  disconnected(ip: string, now: number): void {
    const peer = this.peers.spelled(ip);
    runInput(this, now, () => {
      if (!this.#releases) return;
      if (this.peers.isProtocolLeader) leader.lostFollower(this, peer);
      else if (isPromisedTo(this, peer)) follower.releasePromise(this);
    });
  }

  /**
   * Writes to the registry, in one batch if possible. This node must be the leader. Each result arrives as an
   * `answer` output with the write's id. The result is either a RaftError or, after the write has committed,
   * a `WriteReply`.
   *
   * The codes `NO_LEADER`, `BAD_REQUEST`, `BUSY`, `TOO_LARGE` and `CONFLICT` mean that nothing was written.
   * After `OUTCOME_UNKNOWN`, the write may still commit.
   *
   * @throws RaftError `UNSUPPORTED` without a registry
   */
  write(writes: readonly Write[], now: number): void {
    runInput(this, now, () => {
      const registry = this.#data();
      if (this.peers.isApplicationLeader) registry.write(writes, this.self.term);
      else registry.refuse(writes);
      leader.sendData(this, false);
      leader.startReadRound(this);
    });
  }

  /**
   * Adds, promotes or removes a member. This node must be the leader of `asked.term`. Only one change can be
   * pending. The change takes effect after a quorum of the new member list has acknowledged a heartbeat. An
   * `answer` output follows when the change is committed.
   *
   * Some rejections arrive as an `answer` output instead of being thrown:
   * - `BUSY`, if no quorum of the new member list responds within one election timeout.
   * - Any rejection of a forwarded change.
   * - `BAD_TARGET` with `releaseOnDisconnect`, because the leader must first confirm its leadership.
   *
   * @throws RaftError `NOT_LEADER`, `BUSY`, `BAD_TARGET` or `UNSUPPORTED`. After any of these errors, the
   *   members are unchanged
   */
  changeMembers(asked: MembersWrite, now: number): void {
    runInput(this, now, () => {
      const registry = this.#data();
      if (registry.isRepeated(asked)) return;
      leader.checkLeads(this, asked.term);
      leader.requestChange(this, registry, { ...asked, change: this.#normalized(asked.change) });
    });
  }

  /** Whether this node is the leader and would accept `change`, judging by the latest replies. */
  mayChangeMembers(change: MemberChange): boolean {
    return (
      this.peers.isApplicationLeader && this.registry?.mayChangeMembers(this.#normalized(change)) === true
    );
  }

  /**
   * Performs a linearizable read on the leader: the result reflects every write committed before the call.
   * The result arrives as an `answer` output that carries `id`, and is either a `ReadReply` or a RaftError
   * `NO_LEADER`.
   *
   * Normally the lease proves that there is no other leader. With `releaseOnDisconnect` the lease cannot
   * prove that, so the read waits until a quorum has acknowledged a new heartbeat.
   *
   * @throws RaftError `NOT_LEADER`, `UNSUPPORTED`
   */
  read(id: number, key: string, now: number): void {
    runInput(this, now, () => {
      const registry = this.#data();
      leader.checkLeads(this);
      registry.read(id, key);
      leader.startReadRound(this);
    });
  }

  /** This node's view of the committed data, or null without a registry. */
  get datums(): Datums | null {
    return this.registry?.datums ?? null;
  }

  /**
   * Whether heartbeats omit data, like the Nacos switch of the same name. Always true for a core that stores
   * no data.
   */
  get sendBeatOnly(): boolean {
    return (this.registry ?? this.nacosDatums)?.sendBeatOnly ?? true;
  }

  set sendBeatOnly(value: boolean) {
    const keeper = this.registry ?? this.nacosDatums;
    if (keeper !== null) keeper.sendBeatOnly = value;
  }

  /**
   * Returns one page of the leader's key list for a follower that is catching up.
   *
   * @throws RaftError `NOT_LEADER`, `GONE`, `UNSUPPORTED`
   */
  listKeys(at: Revision | undefined, from: number, now: number): KeysReply {
    return this.#serveCatchUp(now, (registry) => registry.keys(at, from, this.state.now));
  }

  /**
   * Returns the values of `keys` for a follower that is catching up. The values come from the snapshot whose
   * revision is `at`.
   *
   * @throws RaftError `NOT_LEADER`, `GONE`, `UNSUPPORTED`
   */
  listDatums(at: Revision, keys: readonly ListedKey[], now: number): DatumsReply {
    return this.#serveCatchUp(now, (registry) => registry.values(at, keys, this.state.now));
  }

  /** Handles a page of the leader's keys that starts at offset `place`. */
  receivedKeys(from: string, place: number, reply: KeysReply, now: number): void {
    runInput(this, now, () => {
      this.registry?.receivedKeys(this.peers.spelled(from), place, reply, this.self.term);
      applyMembers(this);
    });
  }

  /** Handles the leader's values for the keys in `asked`. */
  receivedDatums(from: string, asked: readonly ListedKey[], reply: DatumsReply, now: number): void {
    runInput(this, now, () => {
      this.registry?.receivedDatums(this.peers.spelled(from), asked, reply, this.self.term);
      applyMembers(this);
    });
  }

  /**
   * Steps down and transfers leadership to the node `to`. The default target is the voter with the highest
   * priority among those that are responsive and up to date.
   *
   * @returns the target's node id
   * @throws RaftError in the same cases as `successor`. After an error, this node has not stepped down
   * @group Main methods
   */
  resign(now: number, to?: string): string {
    return runInput(this, now, () => leader.handOver(this, this.successor(to)));
  }

  /**
   * Returns the voter that would become the leader if this node resigned now.
   *
   * @throws RaftError `NOT_LEADER`; `BAD_TARGET` unless the target is another voter with a priority above 0;
   * `UNSUPPORTED` under the Nacos rules
   */
  successor(to?: string): string {
    leader.checkLeads(this);
    return leader.successor(this, to === undefined ? undefined : this.peers.spelled(to));
  }

  /**
   * Steps down, and transfers leadership if possible. For the next `ms` milliseconds, this node neither
   * campaigns nor accepts a leadership transfer.
   */
  standBack(ms: number, now: number): void {
    runInput(this, now, () => {
      if (this.peers.isProtocolLeader) leader.retire(this);
      becomeIneligible(this, ms);
    });
  }

  /**
   * Returns the outputs queued since the last call. Execute them in order.
   *
   * @group Main methods
   */
  takeOutputs(): readonly Output[] {
    return this.peers.takeOutputs();
  }

  /** Marks the peer set as driven by a core, and ends any leadership that this core has not won. */
  #takeOverPeers(): void {
    const { peers, self } = this;
    peers.state.hasCore = true;
    if (!peers.isProtocolLeader && peers.leader !== self) return;
    peers.hold();
    peers.state.lastLeader = null; // Otherwise the real leader of that term would be rejected (D5).
    peers.become('FOLLOWER');
    peers.loseLeader();
    peers.release();
  }

  /**
   * Emits an `error` event the first time that a query is called without `now`. Such a query cannot see that
   * a lease has expired. The error is emitted rather than thrown, because queries never throw.
   */
  #checkQueryTime(now: number): void {
    if (typeof now === 'number' || this.#hasReportedTime) return;
    this.#hasReportedTime = true;
    this.peers.report(invalidTime(now));
  }

  #normalized(change: MemberChange): MemberChange {
    return { ...change, ip: this.peers.spelled(change.ip) };
  }

  #data(): Registry {
    if (this.registry !== null) return this.registry;
    throw refusal(this, 'UNSUPPORTED', `the registry is not enabled on ${this.self.ip}`);
  }

  /** Answers a catch-up request, which needs a leader or an interim leader. */
  #serveCatchUp<T>(now: number, answer: (registry: Registry) => T): T {
    return runInput(this, now, () => {
      const registry = this.#data();
      if (!this.peers.isInterimLeader) leader.checkLeads(this);
      return answer(registry);
    });
  }
}
