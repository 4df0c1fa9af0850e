import type { ErrorReply, RaftErrorCode } from '../core/errors.ts';
import type { Member } from '../core/membership.ts';
import type { BeatReply, PeerReply, VoteReply } from '../core/messages.ts';
import type { NacosDatumsReply, NacosDoneReply } from '../core/nacos/messages.ts';
import type { PeerSnapshot } from '../core/peer.ts';
import type {
  DatumsReply,
  KeysReply,
  ReadReply,
  WriteReply,
  WritesReply,
} from '../core/registry/messages.ts';
import type { Revision } from '../core/revision.ts';
import type { GroupReport } from './group-report.ts';
import type { Health, HostMetrics, RaftMetrics } from './metrics-reply.ts';

/**
 * The reply to a `hold` request, the long poll that detects a disconnect. A probe gets this reply
 * immediately. Any other `hold` request gets it when the long poll ends.
 */
export interface HoldReply {
  readonly held: true;
}

/** A group that rejected a heartbeat, and why. */
export interface RefusedBeat {
  readonly group: string;
  readonly code: RaftErrorCode;
  readonly term?: number;
}

/** The reply to a coalesced heartbeat. It acknowledges every listed group except those in `refused`. */
export interface BeatsReply {
  /** The id of the host that replies. */
  readonly ip?: string;
  /** A random number that distinguishes processes with the same node id. */
  readonly process: number;
  readonly sentAt: number;
  /**
   * The receiver's version of the group list. If this differs from the version in the heartbeat, the reply
   * acknowledges no group.
   */
  readonly version: number;
  readonly refused: readonly RefusedBeat[];
  /**
   * The groups that have a failed or hung job on the receiver, if any. The host that sent the heartbeat
   * avoids transferring the leadership of these groups to the receiver.
   */
  readonly faulty?: readonly string[];
  /** The groups in which the receiver has a failed `retry` job that has not succeeded since. */
  readonly failed?: readonly string[];
}

/** The replies to a batch of group requests, in request order. */
export interface GroupReplies {
  readonly replies: readonly (VoteReply | PeerSnapshot | PeerReply | ErrorReply)[];
}

/** A host's reply to a `state` request. */
export interface HostStateReply {
  readonly ip: string;
  /** The number of open groups. */
  readonly groups: number;
  /** The number of groups that this host leads. */
  readonly leads: number;
  /** How many of this host's groups have no leader. */
  readonly leaderless: number;
  /** Whether any group is recovering from an empty store. */
  readonly rejoining: boolean;
  /** The remaining startup wait. */
  readonly startupWaitMs: number;
  readonly members: readonly Required<Member>[];
  readonly health: Health;
  /** @internal */
  readonly groupReport?: GroupReport;
}

/** The reply to a `leader` request, which names the leader that this node knows. */
export interface LeaderReply {
  readonly leader: PeerSnapshot | null;
}

/** The reply to a `state` request, which operators and health checks send. */
export interface StateReply {
  readonly ip: string;
  readonly state: PeerSnapshot['state'];
  readonly term: number;
  /** The id of the known leader, or null. */
  readonly leader: string | null;
  /** The result of `isLeader()` when this reply was made. */
  readonly isLeader: boolean;
  /**
   * The time left on the lease. Absent if the node is not the leader. Also absent for a single voter, whose
   * lease is unlimited.
   */
  readonly leaseMs?: number;
  /** The newest local registry revision; absent without a registry. */
  readonly revision?: Revision;
  /** Whether the node started with an empty store and is waiting to hear from its peers before it votes. */
  readonly rejoining: boolean;
  /** Whether the node considers itself a voter. False for observers and for nodes that lost their data. */
  readonly votes: boolean;
  /**
   * Whether the node started with an empty store and is waiting for a leader to admit it. Absent without a
   * registry.
   */
  readonly isLearner?: boolean;
  /** The last known state of every member. */
  readonly peers: readonly PeerSnapshot[];
  /** The members with their roles. */
  readonly members: readonly Required<Member>[];
  /** The remaining startup wait; absent in the reply of a bare `RaftController`. */
  readonly startupWaitMs?: number;
  /** Cluster health as this node sees it; absent if it collects no metrics. */
  readonly health?: Health;
}

/** The reply to a `resign` request. */
export interface ResignReply {
  /** The id of the node that accepted the leadership transfer. */
  readonly successor: string;
}

/** The reply to a `members` request. It is sent after the change has committed. */
export interface MembersReply {
  readonly changed: true;
  /** Repeats the request's `priority`, if it had one. */
  readonly priority?: number;
}

/** Any reply from a node or host. */
export type RaftReply =
  | VoteReply
  | BeatReply
  | PeerSnapshot
  | PeerReply
  | WriteReply
  | WritesReply
  | ReadReply
  | HoldReply
  | BeatsReply
  | GroupReplies
  | HostStateReply
  | KeysReply
  | DatumsReply
  | LeaderReply
  | StateReply
  | ResignReply
  | MembersReply
  | RaftMetrics
  | HostMetrics
  | NacosDatumsReply
  | NacosDoneReply
  | ErrorReply;
