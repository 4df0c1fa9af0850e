import type { Keeper } from './keeper.js';

/** A write of the model. Each one has its own value. */
export interface ModelWrite {
  readonly key: string;
  readonly removes?: boolean;
  readonly ifTimestamp?: number;
}

/** How much a run with data explores, and when it stops. */
export interface RegistryBounds {
  readonly voters: number;
  /** The highest term. */
  readonly terms: number;
  /** The most crashes with a restart. */
  readonly crashes: number;
  /** The writes, in this order. Each is made once, by any peer that leads or believes that it does. */
  readonly writes: readonly ModelWrite[];
  /** Whether the base of a store may be old. Then batches that were folded are found in the tail again. */
  readonly lag: boolean;
  /** How much committed history is kept for followers that are behind, and how much fits into one message. */
  readonly history: number;
  readonly messageSize: number;
  /**
   * Whether to include messages and moves that cannot matter by the rules, because a defect may make them matter. Such moves are that a lease
   * merely ends, and that a peer learns of a term: a peer that has not done so can do everything that one can that has.
   */
  readonly keepDead: boolean;
  /** For a directed run, as in an election's bounds. */
  readonly waypoints: readonly ((peers: readonly Keeper[]) => boolean)[];
  /** The depth and the number of states at which a run stops if it has not ended before. */
  readonly depth: number;
  readonly states: number;
}

/** Three voters, two terms, one write, no crash, and unlimited history. */
export const SMALL_REGISTRY: RegistryBounds = {
  voters: 3,
  terms: 2,
  crashes: 0,
  writes: [{ key: 'x' }],
  lag: false,
  history: 2 ** 20,
  messageSize: 2 ** 20,
  keepDead: false,
  waypoints: [],
  depth: 10_000,
  states: 100_000_000,
};
