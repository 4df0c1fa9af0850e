import type * as raftbeat from 'raftbeat';

/** The classes of one version of the library. */
export type Version = Pick<typeof raftbeat, 'RaftCore' | 'RaftPeerSet' | 'Registry'>;

/** What may happen to the nodes a, b and c, of which a starts as the leader of term 1. Numbers are upper limits per run. */
export interface MembershipBounds {
  readonly registry: boolean;
  /** Whether a lists only itself, while b and c start empty and list all three. */
  readonly growing: boolean;
  readonly terms: number;
  /** The length of any log. Two processes with one node id could otherwise be readmitted in turn forever. */
  readonly batches: number;
  /** The nodes that lose their stores, in this order, each at any moment. */
  readonly wipes: readonly string[];
  /** Whether the first wiped process stays alive with its store, and may receive any request for its node id. */
  readonly survivor: boolean;
  readonly writes: number;
  /** Requests or replies that are delayed for any length of time, one at a time. Message loss is unlimited. */
  readonly delays: number;
  /** Crashes in the middle of a save, after the state is written and before the data is. */
  readonly tornSaves: number;
  /** Manual removals of c. */
  readonly removals: number;
  /** The nodes that run another version. */
  readonly versions: Readonly<Record<string, Version>>;
  readonly states: number;
}

export const SMALL_MEMBERSHIP: MembershipBounds = {
  registry: true,
  growing: false,
  terms: 2,
  batches: 8,
  wipes: ['c'],
  survivor: false,
  writes: 0,
  delays: 0,
  tornSaves: 0,
  removals: 0,
  versions: {},
  states: 100_000_000,
};
