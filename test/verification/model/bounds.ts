import type { Local } from './local.ts';

/** The limits of a run of the election model. */
export interface Bounds {
  readonly voters: number;
  readonly observers: number;
  /**
   * The member lists of a rolling deploy, each as its voters' names, such as `['abc', 'abcd']`. A node starts with
   * the first list that names it, and may restart with the next one at any moment. A node that the next list omits
   * keeps running. If there are no lists, all nodes are members.
   */
  readonly lists: readonly string[];
  /** Whether the nodes that the first of `lists` omits start with empty stores. */
  readonly emptyNewcomers: boolean;
  /** The election timeout, in time units. */
  readonly timeout: number;
  /** The number of time units that are added to the first voter's election timeout. */
  readonly longer: number;
  /** The highest term that any node may reach. */
  readonly terms: number;
  /** The maximum number of crashes, each followed by a restart. */
  readonly crashes: number;
  /**
   * The maximum number of disk wipes. The model never lets a quorum of nodes have empty stores at once. In a
   * run with wipes, messages expire after one election timeout.
   */
  readonly wipes: number;
  /** The maximum number of leadership transfers. */
  readonly transfers: number;
  /**
   * Models clock drift: each clock may pause for one unit after every `slowClocks` units, and the lease is
   * one unit shorter than the timeout. 0 disables drift.
   */
  readonly slowClocks: number;
  /** The maximum number of clock pauses. */
  readonly stands: number;
  /**
   * Whether saves take time. A saving node handles no input, and a crash may either lose or keep the data
   * being saved.
   */
  readonly lateSaves: boolean;
  /**
   * Whether acknowledgements go through `extendLease` first, as they do for a `RaftHost` group that skips
   * heartbeat replies and relies on the host's shared lease.
   */
  readonly idleGroups: boolean;
  /**
   * Whether to keep state that a correct core ignores but a buggy core might use. This state consists of
   * followers' vote tallies, followers' lease tables, replies to finished pre-vote rounds, and replies to
   * former leaders.
   */
  readonly keepDead: boolean;
  /**
   * Directs the search. When a state reaches the next waypoint, all other states are dropped. After the last
   * waypoint the search is exhaustive. A directed run can find a violation but cannot rule one out.
   */
  readonly waypoints: readonly Waypoint[];
  /** The search stops at this depth, or after `states` states. */
  readonly depth: number;
  readonly states: number;
}

/** A condition on the nodes that a directed run must reach before it continues. */
export type Waypoint = (peers: readonly Local[]) => boolean;

/**
 * The default bounds: three voters, a timeout of two units and two terms, with no crashes, transfers or
 * drift.
 */
export const SMALL: Bounds = {
  voters: 3,
  observers: 0,
  lists: [],
  emptyNewcomers: true,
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
