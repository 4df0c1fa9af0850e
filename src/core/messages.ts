import type { NacosRequest } from './nacos/messages.ts';
import type { PeerSnapshot } from './peer.ts';
import type {
  BeatData,
  BeatDataReply,
  Founder,
  ListedKey,
  MemberRequest,
  StoreIdentity,
  WritesRequest,
} from './registry/messages.ts';
import type { Revision } from './revision.ts';

/** A mutable form of a message, used while building it. Setting each field is much cheaper than a spread. */
export type Draft<Message> = { -readonly [Name in keyof Message]: Message[Name] };

/** A request for a vote, or for a pre-vote (section 3). */
export interface Vote {
  /** The candidate. In a pre-vote, `term` is the proposed next term. */
  readonly peer: PeerSnapshot;
  /** Marks a pre-vote, which asks whether the vote would be granted and changes no state. */
  readonly preVote?: boolean;
  /** The number of the candidate's pre-vote attempt, echoed in the reply. */
  readonly round?: number;
  /**
   * Marks an election started by a leadership transfer, in which voters may vote even though they promised
   * the leader not to elect another node.
   */
  readonly transfer?: boolean;
  /** Marks a pre-vote from a voter with priority 0, which would become an interim leader. */
  readonly interim?: boolean;
  /** The candidate's latest revision. Defaults to `{ term: 0, seq: 0 }`. */
  readonly revision?: Revision;
  /** The revision of the candidate's member list. */
  readonly membersRevision?: Revision;
}

/** A key and its version on the leader. */
export interface DatumKey {
  readonly key: string;
  readonly timestamp: number;
}

/** A heartbeat (section 1). */
export interface Beat {
  /** The leader. */
  readonly peer: PeerSnapshot;
  /** The leader's keys under the Nacos rules; otherwise empty. */
  readonly datums: readonly DatumKey[];
  /**
   * The leader's election timeout in milliseconds. The follower promises not to elect another node for at
   * least this long.
   */
  readonly leaderTimeoutMs?: number;
  /**
   * The send time in milliseconds on the leader's clock. The reply echoes it, and the lease is measured from
   * it.
   */
  readonly sentAt?: number;
  /**
   * The replication data. It is omitted if there is no registry. If `sendBeatOnly` is set, it is also omitted
   * when there is nothing new to replicate.
   */
  readonly data?: BeatData;
  /** Set if the cluster grew from a single voter that is still a member (section 4, sole founder). */
  readonly founder?: Founder;
  /**
   * Set if the sender has priority 0, and leads only to bring another voter up to date (section 4, interim
   * leader). Followers do not announce such a leader.
   */
  readonly interim?: boolean;
}

/** A resigning leader's request that the receiver campaign immediately (section 3, transfer). */
export interface Transfer {
  /** The sender's state just before it stepped down. */
  readonly peer: PeerSnapshot;
}

/** The voter's state, as in Nacos, and whether it granted the vote. */
export interface VoteReply extends PeerSnapshot, StoreIdentity {
  readonly granted: boolean;
  /** The request's pre-vote round. */
  readonly round?: number;
  /**
   * If the vote was denied, the time in ms until the voter can grant one. A voter must wait if it has
   * promised a leader not to elect another node, holds a lease itself, or is waiting for the other voters of
   * a new cluster.
   */
  readonly promiseMs?: number;
}

/** A heartbeat acknowledgement. As in Nacos, it includes the follower's state. */
export interface BeatReply extends PeerSnapshot, StoreIdentity {
  /** The heartbeat's term. */
  readonly requestTerm: number;
  /** The heartbeat's `sentAt`. */
  readonly sentAt?: number;
  /** Replication progress, if the heartbeat carried `data`. */
  readonly data?: BeatDataReply;
  /**
   * Set if the follower has a failed `retry` job that has not succeeded since. The core ignores this field.
   */
  readonly jobFailed?: boolean;
  /** Set if a failed or hung job makes the follower a poor successor. */
  readonly jobFault?: boolean;
  /** Whether the follower has a job or schedule. Absent means unknown, not false. The core ignores this field. */
  readonly hasJobs?: boolean;
}

/** A long poll from a follower to its leader, which lets both nodes detect a disconnect (D17). */
export interface HoldRequest {
  /** The follower. */
  readonly ip: string;
  /** If false, the request is a probe: the receiver replies immediately instead of holding it open. */
  readonly wait: boolean;
}

/** A group, and the term in which the sender leads it. */
export interface LedGroup {
  readonly group: string;
  readonly term: number;
}

/**
 * A coalesced heartbeat for all the groups that a host leads. The group list is versioned and sent as a
 * delta.
 */
export interface Beats {
  /** The sending host. */
  readonly ip: string;
  /**
   * The id of the sender's group list. Each process has its own list, and may replace it with a new list. The
   * versions of each list start at 0.
   */
  readonly process: number;
  /** The sender's election timeout in milliseconds. */
  readonly leaderTimeoutMs: number;
  /** The send time in milliseconds on the sender's clock, echoed in the reply. */
  readonly sentAt: number;
  /** The version that the delta applies to, or 0 for a full list. */
  readonly since: number;
  readonly version: number;
  /**
   * The groups that have changed after version `since`: either the group was added to the list, or the sender
   * now leads the group in another term.
   */
  readonly led: readonly LedGroup[];
  /** The groups that the sender no longer leads. */
  readonly unled: readonly string[];
}

/** A request within one group. Heartbeats are sent separately, as `Beats`. */
export type GroupRequest = Extract<RaftRequest, { readonly type: 'vote' | 'transfer' | 'peer' }>;

/** A batch of group requests from one host to another. */
export interface GroupRequests {
  readonly requests: readonly { readonly group: string; readonly request: GroupRequest }[];
}

/** The reply to a `peer` request. As in Nacos, it holds the responder's state. */
export interface PeerReply extends PeerSnapshot, StoreIdentity {
  /** The id of the request, if it had one. */
  readonly id?: number;
  /**
   * Whether the responder is recovering from an empty store. If the requester co-founded the cluster with the
   * responder, this field stays true until the first election.
   */
  readonly empty?: boolean;
  /** A random id of the responder's process, set while the responder recovers from an empty store. */
  readonly rejoinId?: number;
  /**
   * Whether the responder and the requesting process founded the cluster together, or are still founding it.
   */
  readonly founder?: boolean;
  /** Whether the responder's registry has never held any data. A learner omits this field. */
  readonly blank?: boolean;
  /** The role of the request's `sender` in the responder's member list, if the request names one. */
  readonly senderRole?: 'voter' | 'observer' | 'unlisted';
  /**
   * The longest time for which the responder has promised a leader not to elect another node, in
   * milliseconds. It is at least the responder's election timeout.
   */
  readonly promisedMs?: number;
}

/** An admin command that asks the leader to transfer leadership. */
export interface ResignRequest {
  /** The successor's node id. By default, the leader chooses. */
  readonly to?: string;
}

/** An admin command that changes the membership. `action` names the `RaftNode` method to call. */
export interface MembersRequest {
  readonly action: 'addPeer' | 'promote' | 'removePeer';
  readonly ip: string;
  /** The new member's priority, for `addPeer`. @default 1 */
  readonly priority?: number;
}

/** Any protocol request or admin command. */
export type RaftRequest =
  | ({ readonly type: 'vote' } & Vote)
  | ({ readonly type: 'beat' } & Beat)
  | ({ readonly type: 'transfer' } & Transfer)
  | { readonly type: 'peer'; readonly id?: number; readonly sender?: string }
  | ({ readonly type: 'writes' } & WritesRequest)
  | { readonly type: 'read'; readonly key: string; readonly founder?: Founder }
  | ({ readonly type: 'member' } & MemberRequest)
  | ({ readonly type: 'hold' } & HoldRequest)
  | ({ readonly type: 'beats' } & Beats)
  | ({ readonly type: 'groups' } & GroupRequests)
  | { readonly type: 'keys'; readonly at?: Revision; readonly from: number }
  | { readonly type: 'datums'; readonly at: Revision; readonly keys: readonly ListedKey[] }
  | { readonly type: 'leader' }
  | { readonly type: 'state' }
  | ({ readonly type: 'resign' } & ResignRequest)
  | ({ readonly type: 'members' } & MembersRequest)
  | { readonly type: 'metrics' }
  | NacosRequest;
