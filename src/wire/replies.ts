import type { ErrorReply, RaftErrorCode } from '../core/errors.js';
import type { Member } from '../core/membership.js';
import type { BeatReply, PeerReply, VoteReply } from '../core/messages.js';
import type { NacosDatumsReply, NacosDoneReply } from '../core/nacos/messages.js';
import type { PeerSnapshot } from '../core/peer.js';
import type {
  DatumsReply,
  KeysReply,
  ReadReply,
  WriteReply,
  WritesReply,
} from '../core/registry/messages.js';
import type { Revision } from '../core/revision.js';
import type { Health, HostMetrics, RaftMetrics } from './metrics-reply.js';

/** The answer to a `hold` request: it would be held, or is not held any longer. */
export interface HoldReply {
  readonly held: true;
}

/** A group whose beat was refused, and the reason. */
export interface RefusedBeat {
  readonly group: string;
  readonly code: RaftErrorCode;
  readonly term?: number;
}

/** The answer to the beats of a host. They were accepted for all groups of its list, except those in `refused`. */
export interface BeatsReply {
  /** A number that no other process has, even if it uses the same ip. */
  readonly process: number;
  readonly sentAt: number;
  /** The version of the list that the receiver holds now. If the beats had another one, nothing was accepted. */
  readonly version: number;
  readonly refused: readonly RefusedBeat[];
  /** The groups whose job has failed or hangs on the receiver, if any. A hint for balancing. */
  readonly faulty?: readonly string[];
}

/** One reply to each request, in their order. */
export interface GroupReplies {
  readonly replies: readonly (VoteReply | PeerSnapshot | PeerReply | ErrorReply)[];
}

/** The answer of a host to `state`. */
export interface HostStateReply {
  readonly ip: string;
  /** How many groups it takes part in, and how many of them it leads. */
  readonly groups: number;
  readonly leads: number;
  /** How many of its groups have no leader. Older versions send neither this nor the following fields. */
  readonly leaderless?: number;
  /** Whether any group is recovering from an empty store. */
  readonly rejoining?: boolean;
  /** The remaining startup wait. */
  readonly startupWaitMs?: number;
  readonly members?: readonly Required<Member>[];
  readonly health?: Health;
}

/** The answer to `leader`: the leader, as far as this peer knows. */
export interface LeaderReply {
  readonly leader: PeerSnapshot | null;
}

/** The answer to `state`, for people and health checks. */
export interface StateReply {
  readonly ip: string;
  readonly state: PeerSnapshot['state'];
  readonly term: number;
  /** The ip of the leader, or null. */
  readonly leader: string | null;
  /** The result of `isLeader()` when this reply was made. */
  readonly isLeader: boolean;
  /** How many ms of its lease were left then. Absent if it does not lead, or if its lease has no end (a single voter). */
  readonly leaseMs?: number;
  /** The newest batch of data on this peer; absent without a registry. */
  readonly revision?: Revision;
  /** True while the peer recovers from an empty store, and does not take part yet. */
  readonly rejoining: boolean;
  /** Whether it votes, as far as it knows. Observers do not, nor does a peer that lost its data. */
  readonly votes: boolean;
  /** All members, as this peer last heard of them. */
  readonly peers: readonly PeerSnapshot[];
  /** The members with their roles; absent in older versions. */
  readonly members?: readonly Required<Member>[];
  /** The remaining startup wait; absent in older versions. */
  readonly startupWaitMs?: number;
  /** The state of the cluster, as far as this peer knows; absent if it has no metrics. */
  readonly health?: Health;
}

/** The answer to `resign`. */
export interface ResignReply {
  /** The ip of the peer that accepted to take over. */
  readonly successor: string;
}

/** The answer to `members`: the change is committed. */
export interface MembersReply {
  readonly changed: true;
}

/** All answers of a peer. */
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
