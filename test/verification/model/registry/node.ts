import type { Batch, StoredDatum } from '../../../../src/core/registry/datum.ts';
import type { ListedKey, WriteReply } from '../../../../src/core/registry/messages.ts';
import type { Revision } from '../../../../src/core/revision.ts';

/** A snapshot, sorted by key. */
export interface ModelBase {
  readonly revision: Revision;
  readonly stampFloor: number;
  readonly datums: readonly StoredDatum[];
}

/** A pending write and its eventual reply or error code. */
export interface ModelWaiting {
  readonly seq: number;
  readonly id: number;
  readonly result: WriteReply | string;
  readonly isBatched: boolean;
}

/** The snapshot that a leader keeps for followers that catch up. */
export interface ModelSnapshot {
  readonly revision: Revision;
  readonly stampFloor: number;
  readonly total: number;
  readonly former: readonly (readonly [string, StoredDatum | null])[];
  readonly listed: readonly StoredDatum[];
}

/** State that only a leader has. */
export interface ModelLeadership {
  readonly ownSince: number;
  readonly savedSeq: number;
  /** The progress of each peer; null if it is unknown. */
  readonly progress: readonly ({ readonly match: number; readonly from: number } | null)[];
  readonly waiting: readonly ModelWaiting[];
  readonly pinned: ModelSnapshot | null;
}

/** A catch-up in progress. */
export interface ModelCatchUp {
  readonly term: number;
  readonly leader: number;
  readonly fetched: readonly StoredDatum[];
  readonly at: Revision | null;
  readonly stampFloor: number;
  /** The number of keys in the snapshot, or -1 if it is not known yet. */
  readonly total: number;
  readonly listed: number;
  readonly isListing: boolean;
  readonly staged: readonly StoredDatum[];
  readonly missing: readonly ListedKey[];
  readonly open: readonly (readonly ListedKey[])[];
}

/**
 * The abstract state of one registry node: its core and its store. Inputs are atomic, so the core and the
 * store have the same term and vote. Nodes are indexes, and membership is fixed.
 *
 * The model has no time, so it allows more than can happen in reality. At any moment, a follower may
 * campaign, a leader may step down, and a voter may vote for a rival right after acknowledging the leader. No
 * lease is gained, so there are no lease reads.
 *
 * The model omits what does not affect safety: peer views, events, retransmission timers (any heartbeat may
 * resend), forwarded writes, and `sendBeatOnly` state.
 */
export interface RegistryNode {
  readonly owner: number;
  readonly state: 'FOLLOWER' | 'CANDIDATE' | 'LEADER';
  readonly term: number;
  /** The node that this node voted for, or -1 if it has not voted. */
  readonly voteFor: number;
  /** The peers that voted for this candidate. */
  readonly votes: readonly number[];
  /** The contents of the store. */
  readonly stored: { readonly base: ModelBase; readonly tail: readonly Batch[] };
  readonly base: ModelBase;
  /**
   * The revision that precedes the first element of `batches`. The `batches` array holds the committed
   * history, followed by the uncommitted batches.
   */
  readonly since: Revision;
  readonly batches: readonly Batch[];
  readonly leads: ModelLeadership | null;
  readonly catchUp: ModelCatchUp | null;
  readonly reusable: readonly StoredDatum[];
}

/** Returns the node's state with every node index renamed according to the permutation `to`. */
export function renamedNode(node: RegistryNode, to: readonly number[]): RegistryNode {
  const peer = (at: number): number => to[at] ?? at;
  const { leads, catchUp } = node;
  return {
    ...node,
    owner: peer(node.owner),
    voteFor: peer(node.voteFor),
    votes: node.votes.map(peer).sort(),
    leads:
      leads === null
        ? null
        : { ...leads, progress: to.map((_, at) => leads.progress[to.indexOf(at)] ?? null) },
    catchUp: catchUp === null ? null : { ...catchUp, leader: peer(catchUp.leader) },
  };
}

/** Returns a fingerprint that is invariant under renaming nodes. */
export function signatureOf(node: RegistryNode): string {
  const { owner, voteFor, votes, leads, catchUp } = node;
  const progress = leads?.progress.map((of) => JSON.stringify(of)).sort();
  return JSON.stringify({
    ...node,
    owner: null,
    voteFor: voteFor === owner ? 'own' : voteFor < 0,
    votes: votes.length,
    leads: leads === null ? null : { ...leads, progress },
    catchUp: catchUp === null ? null : { ...catchUp, leader: null },
  });
}
