import type { NacosRequest } from './nacos/messages.js';
import type { PeerSnapshot } from './peer.js';
import type {
  BeatData,
  BeatDataReply,
  ListedKey,
  MemberRequest,
  StoreIdentity,
  WritesRequest,
} from './registry/messages.js';
import type { Revision } from './revision.js';

/** A message under construction. Setting each field is much cheaper than a spread. */
export type Draft<Message> = { -readonly [Name in keyof Message]: Message[Name] };

/** A request for a vote, or for a pre-vote (section 3). */
export interface Vote {
  /** The candidate. In a pre-vote its `term` is the one that it would enter. */
  readonly peer: PeerSnapshot;
  /** Whether this only asks if the vote would be granted. */
  readonly preVote?: boolean;
  /** The round of a pre-vote; the reply repeats it. */
  readonly round?: number;
  /** Whether the leader ordered this election. Then promises to it do not count. */
  readonly transfer?: boolean;
  /** How fresh the candidate's data is; `{ term: 0, seq: 0 }` when absent. */
  readonly revision?: Revision;
  /** The batch that last changed the members, as far as the candidate knows. */
  readonly membersRevision?: Revision;
}

/** A key that the leader holds, and the number of its newest change. */
export interface DatumKey {
  readonly key: string;
  readonly timestamp: number;
}

/** A leader's beat (section 1). */
export interface Beat {
  /** The leader. */
  readonly peer: PeerSnapshot;
  /** The keys that the leader holds. */
  readonly datums: readonly DatumKey[];
  /** The leader's own L in ms; the follower promises for at least as long. */
  readonly leaderTimeoutMs?: number;
  /** When it was sent, in ms of the leader's clock. The reply repeats it, and the lease is counted from it. */
  readonly sentAt?: number;
  /** Absent without a registry, and with `sendBeatOnly`. */
  readonly data?: BeatData;
}

/** The order of a leader that resigned: start an election now (section 3, transfer). */
export interface Transfer {
  /** The former leader; its `term` is the term in which it led. */
  readonly peer: PeerSnapshot;
}

/** The reply to a vote request: the state of the peer that answers, as in Nacos, and whether it granted the vote. */
export interface VoteReply extends PeerSnapshot, StoreIdentity {
  readonly granted: boolean;
  /** The round of the pre-vote that this answers. */
  readonly round?: number;
  /** For how many more ms a promise or a lease forbids the vote. */
  readonly promiseMs?: number;
}

/** The reply to a beat: the state of the peer that answers, as in Nacos, and which beat it acknowledges. */
export interface BeatReply extends PeerSnapshot, StoreIdentity {
  /** The term of the beat. */
  readonly requestTerm: number;
  /** `sentAt` of the beat. */
  readonly sentAt?: number;
  /** The answer to the data of the beat. */
  readonly data?: BeatDataReply;
}

/** A follower asks its leader to leave this request open. When it ends, each knows that the other may be gone (D17). */
export interface HoldRequest {
  /** The follower. */
  readonly ip: string;
  /** False: answer at once; this only asks whether the receiver would leave it open. */
  readonly wait: boolean;
}

/** A group, and the term in which the sender leads it. */
export interface LedGroup {
  readonly group: string;
  readonly term: number;
}

/** One beat for all groups that a host leads. Their list has a version, and only changes since an earlier version are sent. */
export interface Beats {
  /** The leader of them all. */
  readonly ip: string;
  /** Identifies the list, whose versions begin at 0: each process has one of its own, and may begin another one. */
  readonly process: number;
  /** L of the sender, in ms. */
  readonly leaderTimeoutMs: number;
  /** When it was sent, in ms of the sender's clock; the reply repeats it. */
  readonly sentAt: number;
  /** The version to which the changes apply; 0 if this is a complete new list. */
  readonly since: number;
  readonly version: number;
  /** The groups that the sender leads now, and did not at `since`, or in another term. */
  readonly led: readonly LedGroup[];
  /** The groups that it no longer leads. */
  readonly unled: readonly string[];
}

/** The requests between peers of one group, except beats. */
export type GroupRequest = Extract<RaftRequest, { readonly type: 'vote' | 'transfer' | 'peer' }>;

/** Requests of many groups, from one host to another. */
export interface GroupRequests {
  readonly requests: readonly { readonly group: string; readonly request: GroupRequest }[];
}

/** The reply to a request of the type `peer`: the state of the peer that answers, as in Nacos. */
export interface PeerReply extends PeerSnapshot, StoreIdentity {
  /** The id of the request, if it had one. */
  readonly id?: number;
  /**
   * Whether this peer is still recovering from an empty store. Also true, until the first election, if it began a new cluster
   * together with the process that asks.
   */
  readonly empty?: boolean;
  /** The id that this peer sends with its own questions while it recovers. */
  readonly rejoinId?: number;
  /** Whether this peer began a new cluster together with the process that asks, even if that was long ago. */
  readonly founder?: boolean;
  /** The role of the request's `sender` in this node's member list. Version 0.2.0 omits it. */
  readonly senderRole?: 'voter' | 'observer' | 'unlisted';
  /** The longest promise in ms that this peer ever made, or asks of others (its L). */
  readonly promisedMs?: number;
}

/** Asks a leader to hand over. Operators send it, not peers. */
export interface ResignRequest {
  /** The ip of the next leader; if absent, the leader chooses it. */
  readonly to?: string;
}

/** Asks for a change of the members. Operators send it, not peers. `action` is the method of the node to call. */
export interface MembersRequest {
  readonly action: 'addPeer' | 'promote' | 'removePeer';
  readonly ip: string;
}

/** All requests of peers and operators. */
export type RaftRequest =
  | ({ readonly type: 'vote' } & Vote)
  | ({ readonly type: 'beat' } & Beat)
  | ({ readonly type: 'transfer' } & Transfer)
  | { readonly type: 'peer'; readonly id?: number; readonly sender?: string }
  | ({ readonly type: 'writes' } & WritesRequest)
  | { readonly type: 'read'; readonly key: string }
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
