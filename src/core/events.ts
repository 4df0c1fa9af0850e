import type { RaftError } from './errors.ts';
import type { PeerSnapshot, PeerState } from './peer.ts';

abstract class LeaderEvent {
  /** The leader that was elected or lost. */
  readonly leader: PeerSnapshot;
  /** The local node's state at the time of the event. */
  readonly local: PeerSnapshot;

  constructor(leader: PeerSnapshot, local: PeerSnapshot) {
    this.leader = leader;
    this.local = local;
  }

  /**
   * The term in which `leader` was elected: its fencing token. `JSON.stringify(event)` and `{ ...event }` leave
   * this getter out, so read `leader.term` there.
   */
  get term(): number {
    return this.leader.term;
  }
}

/** Emitted when this node learns of a new leader, including itself. A re-elected leader is announced again. */
export class MakeLeaderEvent extends LeaderEvent {}

/**
 * Emitted when this node wins an election. The node must not act as the leader until `MakeLeaderEvent`
 * signals that it has gained a lease.
 */
export class LeaderElectFinishedEvent extends LeaderEvent {}

/**
 * Emitted when the leader announced by the last `MakeLeaderEvent` is lost. On the leader itself, it follows the
 * end of the jobs in a handover or a shutdown, and comes at once after `STORE_FAILED`.
 */
export class LeaderLostEvent extends LeaderEvent {}

/** Emitted when this node changes role, or starts another election as a candidate. */
export class StateChangeEvent {
  readonly from: PeerState;
  readonly to: PeerState;
  readonly term: number;

  constructor(from: PeerState, to: PeerState, term: number) {
    this.from = from;
    this.to = to;
    this.term = term;
  }
}

/** Election events. They are emitted in this order, after the state has been fully updated. */
export interface RaftEvents {
  /** This node's role changed. */
  stateChange: (event: StateChangeEvent) => void;
  /** The leader was lost. `makeLeader` may follow immediately. */
  leaderLost: (event: LeaderLostEvent) => void;
  /** This node won an election, but does not hold a lease yet. */
  leaderElectFinished: (event: LeaderElectFinishedEvent) => void;
  /** There is a new leader, possibly this node. */
  makeLeader: (event: MakeLeaderEvent) => void;
  /** A problem needs an operator's attention, such as two leaders in one term or a listener that threw. */
  error: (error: RaftError) => void;
}
