import type { Local } from './local.js';

/** How much a run explores, and when it stops. */
export interface Bounds {
  readonly voters: number;
  readonly observers: number;
  /** L in units of time. */
  readonly timeout: number;
  /** By how many units the L of the first voter is longer. */
  readonly longer: number;
  /** The highest term of any peer. */
  readonly terms: number;
  /** The most crashes with a restart. */
  readonly crashes: number;
  /** The most crashes with the loss of the store, of fewer voters at a time than a majority. Messages then live for L. */
  readonly wipes: number;
  /** The most leaders that resign. */
  readonly transfers: number;
  /**
   * With slow clocks, each clock may stand still for one unit after each `slowClocks` units; with 0, all clocks run alike. This determines
   * rho: a lease lasts L - 1 units.
   */
  readonly slowClocks: number;
  /** The most times that clocks stand still. Without it, there is no limit. */
  readonly stands: number;
  /** Whether saves take time. Meanwhile a peer handles nothing, and may crash. Then it finds the old or the new record. */
  readonly lateSaves: boolean;
  /** Whether acknowledgements go through `extendLease` first, as they do for the idle groups of a host. */
  readonly idleGroups: boolean;
  /**
   * Whether to keep what cannot matter by the rules: votes and lease tables of peers that are neither candidates nor leaders, and answers to
   * closed rounds and former leaders. A defect may make it matter.
   */
  readonly keepDead: boolean;
  /**
   * For a directed run. Once a state shows the first waypoint, all others are dropped, and the run continues from there to the next one.
   * Behind the last one it explores everything. Such a run can find a violation, but cannot rule one out.
   */
  readonly waypoints: readonly Waypoint[];
  /** The depth and the number of states at which a run stops if it has not ended before. */
  readonly depth: number;
  readonly states: number;
}

/** Whether the peers have reached a point that a directed run waits for. */
export type Waypoint = (peers: readonly Local[]) => boolean;

/** Three voters, L = 2, two terms; no crash, no transfer, no slow clock. */
export const SMALL: Bounds = {
  voters: 3,
  observers: 0,
  timeout: 2,
  longer: 0,
  terms: 2,
  crashes: 0,
  wipes: 0,
  transfers: 0,
  slowClocks: 0,
  stands: 15,
  lateSaves: false,
  idleGroups: false,
  keepDead: false,
  waypoints: [],
  depth: 10_000,
  states: 100_000_000,
};
