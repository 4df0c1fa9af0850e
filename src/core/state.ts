import { assert, RaftError, type RaftErrorCode } from './errors.js';
import { type LeaderPromise, Lease } from './lease.js';
import type { Beat, DatumKey, RaftRequest, Vote, VoteReply } from './messages.js';
import type { StoredState } from './outputs.js';
import type { PeerSnapshot, RaftPeer } from './peer.js';
import type { RaftPeerSet } from './peer-set.js';
import type { ElectionTimeouts } from './ranking.js';
import type { DataChanges } from './registry/datum.js';
import type { Registry } from './registry/registry.js';
import type { Rejoin } from './rejoin.js';
import type { Revision } from './revision.js';
import { MAX_MS, resolveTiming, type Timing } from './timing.js';

// Everything that a peer remembers between two inputs, in the groups of Figure 2 of the Raft paper. These are plain objects, so
// that a test can load a state and give it one input. Each is created with all its fields: adding one later costs an allocation
// at each tick.

/** The state of a `RaftCore`, except its role, term and vote: these are in `peers.self`. */
export interface CoreState {
  // ---- Durable, or on its way to the disk

  /** The newest state that was queued to be saved. */
  saving: StoredState;
  /** The state that is known to be on disk. */
  durable: StoredState;
  openSaves: number;
  /** Set while this peer only learns: a random id, drawn when it found its store empty in a cluster that holds data. */
  learner: number | undefined;

  // ---- Volatile

  now: number;
  /** The leader that this peer promised not to replace, and until when. */
  readonly promise: LeaderPromise;
  electionDue: number;
  heartbeatDue: number;
  noCampaignBefore: number;
  /** Before this time this peer does not lead, not even by order. */
  awayUntil: number;
  /** The open round of pre-votes, and the number of the newest one. */
  round: PreVoteRound | null;
  roundNumber: number;
  /** Set while this peer recovers from an empty store. */
  rejoin: Rejoin | null;
  /** The ids of the processes that began a new cluster together with this one. */
  founders: readonly number[];
  /** The term in which they began it: 0, unless they remembered a term from nodes that have since lost their stores. */
  foundingTerm: number;
  /** The list of members in force, as the registry stores it. */
  membersValue: string | null;

  // ---- Volatile, of a leader

  /** The lease of this peer's newest leadership; before the first one the shared `NO_LEASE`, which never changes. */
  lease: Lease;
  /** How many ms lease time is ahead of the clock, because the machine was suspended. */
  aheadMs: number;
  /** When the newest beat was sent, in lease time. */
  lastSentAt: number;
}

/** An open round of pre-votes: this peer asks whether it would win, before it starts an election. */
export interface PreVoteRound {
  readonly number: number;
  readonly grants: Set<string>;
}

/** @param durable the state from the store; if absent, that of an intact store of term 0 */
export function newCoreState(
  roundNumber: number,
  durable: StoredState = { term: 0, voteFor: null, promisedMs: 0 },
): CoreState {
  return {
    saving: durable,
    durable,
    openSaves: 0,
    learner: durable.learner,
    now: -Infinity,
    promise: { holder: null, until: -Infinity },
    electionDue: 0,
    heartbeatDue: 0,
    noCampaignBefore: -Infinity,
    awayUntil: -Infinity,
    round: null,
    roundNumber,
    rejoin: null,
    founders: NOBODY,
    foundingTerm: 0,
    membersValue: null,
    lease: NO_LEASE,
    aheadMs: 0,
    lastSentAt: -Infinity,
  };
}

export const NO_LEASE: Lease = new Lease(resolveTiming());
export const NOBODY: readonly number[] = [];

/** The inside of a `RaftCore`, for the functions of its roles. */
export interface Core {
  readonly state: CoreState;
  /** The members as this peer knows them; listen to its events. */
  readonly peers: RaftPeerSet;
  readonly self: RaftPeer;
  readonly timing: Timing;
  readonly elections: Elections;
  readonly timeouts: ElectionTimeouts;
  /** How fresh this peer's data is, if it has no registry. */
  readonly revision: Revision;
  readonly registry: Registry | null;
  /** The data as original Nacos peers keep it; null under raftbeat's own rules. */
  readonly nacosDatums: NacosData | null;
  /** Ms between two beats; infinity if a host sends them for all its groups together. */
  readonly beatEveryMs: number;
}

/** The part of `NacosDatums` that the roles use. */
export interface NacosData {
  readonly due: number;
  beatKeys(): readonly DatumKey[];
  reconcile(beat: Beat): void;
  seeksLacking(): boolean;
  expire(now: number): void;
}

/**
 * The steps that differ between the default rules (`elections.ts`) and those of Nacos (`nacos/elections.ts`). The latter come
 * with `NacosDatums`, so other programs do not bundle them.
 */
export interface Elections {
  /** Sets the timers on the first input. */
  start(core: Core): void;
  tick(core: Core): void;
  nextDeadline(core: Core): number;
  /** When an election that starts now is retried. */
  retryDue(core: Core): number;
  answerVote(core: Core, vote: Vote): VoteReply;
  becomeFollower(core: Core, beat: Beat): void;
}

/** Sets lease time ahead of the clock by `ms` more. */
export function ageLease(core: Core, ms: number): void {
  core.state.aheadMs += ms;
  if (core.state.lease !== NO_LEASE) core.state.lease.age(ms);
}

export function isLeader(core: Core, now: number): boolean {
  return core.self.state === 'LEADER' && core.state.lease.lasts(Math.max(now, core.state.now));
}

export function leaseLeftMs(core: Core, now: number): number {
  return isLeader(core, now) ? core.state.lease.leftMs(Math.max(now, core.state.now)) : 0;
}

/**
 * For how many more ms promises and leases forbid a vote or a pre-vote for `ip`, or this peer's own candidacy; 0 if it is allowed.
 * All of them are checked here, even the first ones after a start.
 *
 * A leader within its lease grants nothing, not even by order. Otherwise it could form a majority with a peer that has a bad
 * connection, and unseat itself.
 *
 * @param transfer whether the leader ordered the election. It gave up its lease first, so promises to it do not count
 */
export function promisedForMs(core: Core, ip: string, transfer: boolean): number {
  const { holder, until } = core.state.promise;
  const leaseMs = leaseLeftMs(core, core.state.now);
  if (leaseMs <= 0 && (transfer || ip === holder)) return 0;
  return Math.max(0, leaseMs, until - core.state.now);
}

/** This peer's own state, as it is sent to others. */
export function snapshot(core: Core, now: number = core.state.now): PeerSnapshot {
  core.self.leaderDueMs = left(core.state.electionDue - now);
  core.self.heartbeatDueMs = left(core.state.heartbeatDue - now);
  return core.self.snapshot();
}

export function refusal(core: Core, code: RaftErrorCode, message: string): RaftError {
  return new RaftError(code, message, { term: core.self.term, ip: core.self.ip });
}

/** A refusal that is also reported as an `error` event, because an operator should see it. */
export function reported(core: Core, code: RaftErrorCode, message: string): RaftError {
  const error = refusal(core, code, message);
  core.peers.report(error);
  return error;
}

export function send(core: Core, to: readonly string[], request: RaftRequest): void {
  if (to.length > 0) core.peers.output({ type: 'send', to, request });
}

/** How fresh this peer's data is. Votes compare it, so that no peer with older data wins (D11). */
export function newestOf(core: Core): Revision {
  return core.registry?.datums.last ?? core.revision;
}

/**
 * Enters a higher term, in which this peer has not voted and knows no leader. A leader or candidate becomes a follower (D1).
 */
export function adoptTerm(core: Core, term: number): void {
  core.state.round = null;
  core.peers.adopt(term);
  standAfterPromise(core);
}

/** Plans the next election of this peer for when its promise ends. */
export function standAfterPromise(core: Core): void {
  core.state.electionDue = core.timeouts.after(Math.max(core.state.now, core.state.promise.until));
}

/** Plans the next election of this peer for L from now. */
export function postponeElection(core: Core): void {
  core.state.electionDue = core.timeouts.after(core.state.now + core.timing.leaderTimeoutMs);
}

/**
 * Queues a save if anything changed. Call it before queueing a message that depends on the change: otherwise a peer that
 * crashes can forget its vote and vote twice in one term (D4).
 */
export function save(core: Core, promisedMs: number = core.state.saving.promisedMs): void {
  const { term, voteFor } = core.self;
  const { saving: last, learner } = core.state;
  const data = core.registry === null ? null : core.registry.takeChanges();
  const isSame =
    term === last.term &&
    voteFor === last.voteFor &&
    promisedMs <= last.promisedMs &&
    learner === last.learner;
  if (isSame && data === null) return;
  assert(term >= last.term, `a term never decreases: ${last.term}, ${term}`);
  assert(
    term > last.term || last.voteFor === null || voteFor === last.voteFor || core.peers.isNacos,
    'a vote never changes within its term',
  );
  const state = { term, voteFor, promisedMs: Math.max(promisedMs, last.promisedMs) };
  core.state.saving = learner === undefined ? state : { ...state, learner };
  // After its first election a cluster is no longer new, and its founders can be forgotten. Not with a registry: a founder that
  // is still recovering must be able to learn that there was no data that it could have lost.
  if (term > core.state.foundingTerm && core.registry === null) core.state.founders = NOBODY;
  queueSave(core, data);
}

export function queueSave(core: Core, data: DataChanges | null): void {
  core.state.openSaves++;
  const state = core.state.saving;
  core.peers.output(data === null ? { type: 'save', state } : { type: 'save', state, data });
}

/**
 * Queues another save if one is still running, so that the reply waits for it. Otherwise: b votes for a, a repeats its request
 * while b still saves, and b answers at once. Now b crashes, has forgotten its vote, and votes for c: two leaders in one term.
 */
export function saveForReply(core: Core): void {
  if (core.state.openSaves > 0 && !core.peers.hasSaveQueued()) queueSave(core, null);
}

export function assertOwnVoteSaved(core: Core): void {
  const { term, voteFor, ip } = core.self;
  assert(
    voteFor === ip && (core.state.durable.term === term || core.peers.isNacos),
    'a leader has saved its own vote',
  );
}

/** `ms` as a message carries it: a whole number, as in Nacos, from 0 to `MAX_MS`. */
export function left(ms: number): number {
  return Math.round(Math.min(Math.max(ms, 0), MAX_MS));
}
