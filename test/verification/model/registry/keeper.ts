import type { Batch, StoredDatum } from '../../../../src/core/registry/datum.js';
import type { ListedKey, WriteReply } from '../../../../src/core/registry/messages.js';
import type { Revision } from '../../../../src/core/revision.js';

/** A base, with its datums sorted by key. */
export interface KeptBase {
  readonly revision: Revision;
  readonly stampFloor: number;
  readonly datums: readonly StoredDatum[];
}

/** A write that waits, and the answer that it will get: a reply, or the code of an error. */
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
 * All of one peer with data that can matter: its core and its store. Term and vote are the same in both, because no state lies within an
 * input. Peers are numbers.
 *
 * There is no time. Any peer that does not lead may campaign at any moment, any leader may lose its lease, and no promise holds, so that more
 * can happen than in reality. Leases are never gained, so nobody reads by one. Members do not change. Some fields are left out because safety
 * does not depend on them: views of other peers, events, when batches that were sent count as lost (each beat may repeat them or not),
 * forwards, and the state that belongs to `sendBeatOnly`.
 */
export interface Keeper {
  readonly owner: number;
  readonly state: 'FOLLOWER' | 'CANDIDATE' | 'LEADER';
  readonly term: number;
  /** -1: nobody. */
  readonly voteFor: number;
  /** The peers that voted for this candidate. */
  readonly votes: readonly number[];
  /** The contents of the store. */
  readonly stored: { readonly base: KeptBase; readonly tail: readonly Batch[] };
  readonly base: KeptBase;
  /** History first, then the tail. */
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

/** Returns everything that names no peer. It is the same for peers that differ only in their names. */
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
