import type { Founding } from './joining/founding.ts';
import type { Rejoin } from './joining/rejoin.ts';
import { type LeaderPromise, Lease } from './lease.ts';
import type { Beat, DatumKey, Vote, VoteReply } from './messages.ts';
import type { StoredState } from './outputs.ts';
import type { RaftPeer } from './peer.ts';
import type { RaftPeerSet } from './peer-set.ts';
import type { ElectionTimeouts } from './ranking.ts';
import type { Registry } from './registry/registry.ts';
import type { Revision } from './revision.ts';
import { resolveTiming, type Timing } from './timing.ts';

// The state that a node keeps between inputs, grouped as in Figure 2 of the Raft paper. It consists of plain
// objects, so that the model checker can load any state and apply one input.
//
// Some fields are assigned in only one place: the term and vote in `term.ts`, the election timer in
// `election-timer.ts`, the promise in `promise.ts`, the saved state in `persistence.ts`, and the joining
// state in `joining/`.

/** The state of a `RaftCore`, except for its role, term and vote, which are in `peers.self`. */
export interface CoreState {
  // ---- Durable, or being saved

  /** The newest state that was queued to be saved. */
  saving: StoredState;
  /** The state that is known to be on disk. */
  durable: StoredState;
  openSaves: number;
  /**
   * A random store id, set while this node is a learner. The node generates the id when it starts with an
   * empty store in a cluster that holds data. It is saved and sent as `learner`.
   */
  learnerId: number | undefined;

  // ---- Volatile

  now: number;
  /** The leader that this node promised not to replace, and until when. */
  readonly promise: LeaderPromise;
  /** The latest leader of another member list that this node has heard from, or null. */
  unlistedLeader: UnlistedLeader | null;
  electionDue: number;
  heartbeatDue: number;
  campaignBackoffUntil: number;
  /** Until this time, this node neither campaigns nor accepts a transfer. */
  ineligibleUntil: number;
  /** The pre-vote round in progress, or null. */
  round: PreVoteRound | null;
  /** The number of the latest pre-vote round. */
  roundNumber: number;
  /** Set during recovery from an empty store. */
  rejoin: Rejoin | null;
  /** Set while this node waits for the other voters of a new cluster to save their initial state. */
  founding: Founding | null;
  /** The random ids of the processes that created the cluster together with this process. */
  bootstrapPeerIds: readonly number[];
  /**
   * The term in which the cluster was created. It is normally 0. It is higher if the initial voters had seen
   * a higher term from nodes that later lost their stores.
   */
  bootstrapTerm: number;
  /** The current member list, as encoded in the registry. */
  membersValue: string | null;

  // ---- Volatile, leader only

  /**
   * The lease of the latest term that this node won. Until the node first wins an election, the value is the
   * shared and immutable `NO_LEASE`.
   */
  lease: Lease;
  /**
   * How far lease time is ahead of the monotonic clock, in milliseconds. It grows when the machine is
   * suspended.
   */
  aheadMs: number;
  /** When the latest heartbeat was sent, on the clock that the lease uses. */
  lastSentAt: number;
}

/** The sender of the latest heartbeat that was rejected because the sender is not a member. */
export interface UnlistedLeader {
  readonly ip: string;
  /** Until this time, the receiver neither leads, campaigns nor votes. In ms of the core's clock. */
  readonly until: number;
}

/** A pre-vote in progress. */
export interface PreVoteRound {
  readonly number: number;
  readonly grants: Set<string>;
}

/**
 * Creates the initial state of a core.
 * @param durable the stored state; by default, an intact store at term 0
 */
export function newCoreState(
  roundNumber: number,
  durable: StoredState = { term: 0, voteFor: null, promisedMs: 0 },
): CoreState {
  return {
    saving: durable,
    durable,
    openSaves: 0,
    learnerId: durable.learner,
    now: -Infinity,
    promise: { holder: null, until: -Infinity },
    unlistedLeader: null,
    electionDue: 0,
    heartbeatDue: 0,
    campaignBackoffUntil: -Infinity,
    ineligibleUntil: -Infinity,
    round: null,
    roundNumber,
    rejoin: null,
    founding: null,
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
  /** Whether a quorum may start a new cluster without the other voters. */
  readonly isBootstrap: boolean;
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
 * The steps that differ between the default rules (`elections.ts`) and the Nacos rules
 * (`nacos/elections.ts`). `NacosDatums` supplies the Nacos steps, so that only programs that use
 * `NacosDatums` have to bundle them.
 */
export interface Elections {
  /** Sets the timers on the first input. */
  start(core: Core): void;
  tick(core: Core): void;
  nextDeadline(core: Core): number;
  /** Schedules a retry, in case the election that starts now does not succeed. */
  scheduleRetry(core: Core): void;
  answerVote(core: Core, vote: Vote): VoteReply;
  becomeFollower(core: Core, beat: Beat): void;
}
