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

// The state that a node keeps between inputs, grouped as in Figure 2 of the Raft paper. It consists of plain objects, so that
// the model checker can load any state and apply one input.

/** The state of a `RaftCore`, except its role, term and vote: these are in `peers.self`. */
export interface CoreState {
  // ---- Durable, or being saved

  /** The newest state that was queued to be saved. */
  saving: StoredState;
  /** The state that is known to be on disk. */
  durable: StoredState;
  openSaves: number;
  /** Set while this node is a learner: a random id, generated when it found its store empty in a cluster that holds data. */
  learner: number | undefined;

  // ---- Volatile

  now: number;
  /** The leader that this node promised not to replace, and until when. */
  readonly promise: LeaderPromise;
  electionDue: number;
  heartbeatDue: number;
  campaignBackoffUntil: number;
  /** Until this time, this node neither campaigns nor accepts a transfer. */
  ineligibleUntil: number;
  /** The pre-vote round in progress, and the number of the latest round. */
  round: PreVoteRound | null;
  roundNumber: number;
  /** Set during recovery from an empty store. */
  rejoin: Rejoin | null;
  /** The recovery ids of the processes that founded the cluster with this one. */
  bootstrapPeerIds: readonly number[];
  /** The term at founding: 0, unless the founders had seen a term from nodes that have since lost their stores. */
  bootstrapTerm: number;
  /** The current member list, as encoded in the registry. */
  membersValue: string | null;

  // ---- Volatile, leader only

  /** The lease of the latest term that this node won. Until then, the shared and immutable `NO_LEASE`. */
  lease: Lease;
  /** How many ms lease time is ahead of the clock, because the machine was suspended. */
  aheadMs: number;
  /** When the latest heartbeat was sent, in lease time. */
  lastSentAt: number;
}

/** A pre-vote in progress. */
export interface PreVoteRound {
  readonly number: number;
  readonly grants: Set<string>;
}

/** @param durable the stored state; by default, an intact store at term 0 */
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
    campaignBackoffUntil: -Infinity,
    ineligibleUntil: -Infinity,
    round: null,
    roundNumber,
    rejoin: null,
    bootstrapPeerIds: NO_IDS,
    bootstrapTerm: 0,
    membersValue: null,
    lease: NO_LEASE,
    aheadMs: 0,
    lastSentAt: -Infinity,
  };
}

export const NO_LEASE: Lease = new Lease(resolveTiming());
export const NO_IDS: readonly number[] = [];

/** The internals of a `RaftCore`, as the role modules see them. */
export interface Core {
  readonly state: CoreState;
  /** This node's view of the cluster, which emits the events. */
  readonly peers: RaftPeerSet;
  readonly self: RaftPeer;
  readonly timing: Timing;
  readonly elections: Elections;
  readonly timeouts: ElectionTimeouts;
  /** The revision of the caller's own data, used when there is no registry. */
  readonly revision: Revision;
  readonly registry: Registry | null;
  /** The Nacos data store, or null under the default rules. */
  readonly nacosDatums: NacosStore | null;
  /** The heartbeat interval in milliseconds; Infinity for a group, whose host sends the heartbeats. */
  readonly beatEveryMs: number;
}

/** The part of `NacosDatums` that the roles use. */
export interface NacosStore {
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

/** Advances lease time by `ms` relative to the clock. */
export function ageLease(core: Core, ms: number): void {
  core.state.aheadMs += ms;
  if (core.state.lease !== NO_LEASE) core.state.lease.age(ms);
}

export function isLeader(core: Core, now: number): boolean {
  return core.self.state === 'LEADER' && core.state.lease.checkValid(Math.max(now, core.state.now));
}

export function leaseLeftMs(core: Core, now: number): number {
  return isLeader(core, now) ? core.state.lease.leftMs(Math.max(now, core.state.now)) : 0;
}

/**
 * How many more milliseconds a promise or lease blocks a vote or pre-vote for `ip`, including this node's own candidacy; 0 if
 * nothing does. This also covers the start-up wait.
 *
 * A leader with a valid lease grants no vote, even for a transfer. Otherwise it could form a quorum with a flapping node and
 * depose itself.
 *
 * @param transfer whether the leader requested the election. It gave up its lease first, so promises to it no longer apply
 */
export function promisedForMs(core: Core, ip: string, transfer: boolean): number {
  const { holder, until } = core.state.promise;
  const leaseMs = leaseLeftMs(core, core.state.now);
  if (leaseMs <= 0 && (transfer || ip === holder)) return 0;
  return Math.max(0, leaseMs, until - core.state.now);
}

/** The local peer, as sent in messages. */
export function snapshot(core: Core, now: number = core.state.now): PeerSnapshot {
  core.self.leaderDueMs = toWireMs(core.state.electionDue - now);
  core.self.heartbeatDueMs = toWireMs(core.state.heartbeatDue - now);
  return core.self.snapshot();
}

export function refusal(core: Core, code: RaftErrorCode, message: string): RaftError {
  return new RaftError(code, message, { term: core.self.term, ip: core.self.ip });
}

/** A rejection that is also emitted as an `error` event, because it needs an operator's attention. */
export function reportedRefusal(core: Core, code: RaftErrorCode, message: string): RaftError {
  const error = refusal(core, code, message);
  core.peers.report(error);
  return error;
}

export function send(core: Core, to: readonly string[], request: RaftRequest): void {
  if (to.length > 0) core.peers.output({ type: 'send', to, request });
}

/** This node's latest revision. Voters compare it so that a node with stale data cannot win (D11). */
export function lastRevision(core: Core): Revision {
  return core.registry?.datums.last ?? core.revision;
}

/** Enters a higher term as a follower, with no vote cast and no known leader (D1). */
export function adoptTerm(core: Core, term: number): void {
  core.state.round = null;
  core.peers.adopt(term);
  scheduleCampaign(core);
}

/** Schedules the next campaign for when the promise expires. */
export function scheduleCampaign(core: Core): void {
  core.state.electionDue = core.timeouts.after(Math.max(core.state.now, core.state.promise.until));
}

/** Schedules the next campaign one election timeout from now. */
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
  // The founders are irrelevant after the first election, except with a registry: a founder that is still recovering
  // needs confirmation that it has not lost any data.
  if (term > core.state.bootstrapTerm && core.registry === null) core.state.bootstrapPeerIds = NO_IDS;
  queueSave(core, data);
}

export function queueSave(core: Core, data: DataChanges | null): void {
  core.state.openSaves++;
  const state = core.state.saving;
  core.peers.output(data === null ? { type: 'save', state } : { type: 'save', state, data });
}

/**
 * Queues another save if one is pending, so that the reply waits for it. Counterexample: b votes for a, a retries while b is
 * saving, and b replies immediately. Then b crashes, forgets its vote and votes for c, so the term has two leaders.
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

/** Rounds and clamps a remaining time for the wire, where Nacos expects a non-negative integer. */
export function toWireMs(ms: number): number {
  return Math.round(Math.min(Math.max(ms, 0), MAX_MS));
}
