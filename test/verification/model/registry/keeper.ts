import type { Batch, StoredDatum } from '../../../../src/core/registry/datum.js';
import type { ListedKey, WriteReply } from '../../../../src/core/registry/messages.js';
import type { Revision } from '../../../../src/core/revision.js';

/** A snapshot, sorted by key. */
export interface KeptBase {
  readonly revision: Revision;
  readonly stampFloor: number;
  readonly datums: readonly StoredDatum[];
}

/** A pending write and its eventual reply or error code. */
export interface KeptWaiting {
  readonly seq: number;
  readonly id: number;
  readonly result: WriteReply | string;
  readonly isBatched: boolean;
}

/** The snapshot that a leader keeps for followers that catch up. */
export interface KeptSnapshot {
  readonly revision: Revision;
  readonly stampFloor: number;
  readonly total: number;
  readonly former: readonly (readonly [string, StoredDatum | null])[];
  readonly listed: readonly StoredDatum[];
}

/** State that only a leader has. */
export interface KeptLeadership {
  readonly ownSince: number;
  readonly savedSeq: number;
  /** The progress of each peer; null if it is unknown. */
  readonly progress: readonly ({ readonly match: number; readonly from: number } | null)[];
  readonly waiting: readonly KeptWaiting[];
  readonly pinned: KeptSnapshot | null;
}

/** A catch-up that is under way. */
export interface KeptCatchUp {
  readonly term: number;
  readonly leader: number;
  readonly fetched: readonly StoredDatum[];
  readonly at: Revision | null;
  readonly stampFloor: number;
  /** -1 if it is unknown. */
  readonly total: number;
  readonly listed: number;
  readonly isListing: boolean;
  readonly staged: readonly StoredDatum[];
  readonly missing: readonly ListedKey[];
  readonly open: readonly (readonly ListedKey[])[];
}

/**
 * The abstract state of one registry node: its core and its store. Inputs are atomic, so both have the same
 * term and vote. Nodes are indexes, and membership is fixed.
 *
 * The model is untimed, which over-approximates reality: a follower may campaign and a leader may step down
 * at any moment, and promises do not bind. No lease is gained, so there are no lease reads.
 *
 * Omitted because they do not affect safety: peer views, events, retransmission timers (any heartbeat may
 * resend), forwarded writes, and `sendBeatOnly` state.
 */
export interface Keeper {
  readonly owner: number;
  readonly state: 'FOLLOWER' | 'CANDIDATE' | 'LEADER';
  readonly term: number;
  /** -1 if it has not voted. */
  readonly voteFor: number;
  /** The peers that voted for this candidate. */
  readonly votes: readonly number[];
  /** The contents of the store. */
  readonly stored: { readonly base: KeptBase; readonly tail: readonly Batch[] };
  readonly base: KeptBase;
  /** The log after this revision: committed history, then uncommitted batches. */
  readonly since: Revision;
  readonly batches: readonly Batch[];
  readonly leads: KeptLeadership | null;
  readonly catchUp: KeptCatchUp | null;
  readonly reusable: readonly StoredDatum[];
}

/** Returns the same peer in a cluster whose peers are renamed. */
export function renamedKeeper(keeper: Keeper, to: readonly number[]): Keeper {
  const peer = (at: number): number => to[at] ?? at;
  const { leads, catchUp } = keeper;
  return {
    ...keeper,
    owner: peer(keeper.owner),
    voteFor: peer(keeper.voteFor),
    votes: keeper.votes.map(peer).sort(),
    leads:
      leads === null
        ? null
        : { ...leads, progress: to.map((_, at) => leads.progress[to.indexOf(at)] ?? null) },
    catchUp: catchUp === null ? null : { ...catchUp, leader: peer(catchUp.leader) },
  };
}

/** Returns a fingerprint that is invariant under renaming nodes. */
export function colourOf(keeper: Keeper): string {
  const { owner, voteFor, votes, leads, catchUp } = keeper;
  const progress = leads?.progress.map((of) => JSON.stringify(of)).sort();
  return JSON.stringify({
    ...keeper,
    owner: null,
    voteFor: voteFor === owner ? 'own' : voteFor < 0,
    votes: votes.length,
    leads: leads === null ? null : { ...leads, progress },
    catchUp: catchUp === null ? null : { ...catchUp, leader: null },
  });
}
