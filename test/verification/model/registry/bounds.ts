import type { RegistryNode } from './node.ts';

/** A write that the model submits. Each write has a distinct value. */
export interface ModelWrite {
  readonly key: string;
  readonly removes?: boolean;
  readonly ifTimestamp?: number;
}

/** The bounds of a registry model run. */
export interface RegistryBounds {
  readonly voters: number;
  /** The highest term. */
  readonly terms: number;
  /** The maximum number of crashes, each followed by a restart. */
  readonly crashes: number;
  /** The writes to submit. Each is submitted once, in order, to any node in the LEADER state. */
  readonly writes: readonly ModelWrite[];
  /** Whether the stored snapshot may lag, so that applied batches are back in the log after a restart. */
  readonly lag: boolean;
  /** How much committed history is kept for followers that are behind. */
  readonly history: number;
  /** How much data fits into one message. */
  readonly messageSize: number;
  /**
   * Whether to explore messages and moves that matter only if the core has a bug. These are obsolete messages
   * and two extra moves: a lease expires with no other effect, or a node learns of a higher term. A correct
   * core can be checked without these moves, because they only reduce what a correct node can do.
   */
  readonly keepDead: boolean;
  /** See `Bounds.waypoints`. */
  readonly waypoints: readonly ((peers: readonly RegistryNode[]) => boolean)[];
  /** The search stops at this depth, or after `states` states. */
  readonly depth: number;
  readonly states: number;
}

/** The default bounds: three voters, two terms, one write, no crash, and unlimited history. */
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
