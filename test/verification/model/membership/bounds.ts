import type * as raftbeat from 'raftbeat';
import { NODES } from './setting.ts';

/** The classes of one version of the library. */
export type Version = Pick<typeof raftbeat, 'RaftCore' | 'RaftPeerSet' | 'Registry'>;

/** A call to `addPeer`, `promote` or `removePeer`. */
export type Call = `${'add' | 'promote' | 'remove'} ${'a' | 'b' | 'c'}`;

/**
 * The bounds of a run of the membership model. The model has three nodes, with the ids `a`, `b` and `c`. Each
 * number is an upper limit per run.
 */
export interface MembershipBounds {
  readonly registry: boolean;
  /**
   * The initial state of the cluster.
   *
   * - `running`: all three nodes are voters, and node A is the leader of term 1.
   * - `empty`: all three nodes are voters with empty stores.
   * - `growing`: node A is the leader, and its member list contains only itself. Nodes B and C have empty
   *   stores, and their member lists contain all three nodes.
   * - `single`: node A is the leader, and its member list contains only itself. Nodes B and C have empty
   *   stores and empty member lists, and wait to be added.
   */
  readonly start: 'running' | 'empty' | 'growing' | 'single';
  readonly bootstrap: boolean;
  /** The nodes with priority 0. Node A is never one of them, because it is the first leader. */
  readonly zeroPriority: readonly string[];
  readonly terms: number;
  /**
   * The nodes that may campaign during the search. The liveness check ignores this limit, as well as `terms`
   * and `batches`.
   */
  readonly candidates: readonly string[];
  /**
   * The maximum length of any log. Without this limit, the leader could alternate forever between readmitting
   * two processes that have the same node id.
   */
  readonly batches: number;
  /** The nodes that lose their stores, in this order, each at any moment. */
  readonly wipes: readonly string[];
  /**
   * Whether the first wipe leaves the node's old process running, with the old store, beside the new process.
   * The old process may receive any request that is sent to its node id.
   */
  readonly survivor: boolean;
  readonly writes: number;
  /**
   * How many requests or replies may be delayed in a run. Only one message is delayed at a time, but for any
   * duration. Message loss is unlimited.
   */
  readonly delays: number;
  /**
   * How many crashes may happen in the middle of a save, after the state is written but before the registry
   * data is written.
   */
  readonly tornSaves: number;
  /** The nodes that restart and keep their stores, in this order, each at any moment. */
  readonly restarts: readonly string[];
  /** The membership calls that any leader may receive, at any moment and any number of times. */
  readonly calls: readonly Call[];
  /** Whether a heartbeat carries at most one batch, so that a follower replays the log step by step. */
  readonly singleBatches: boolean;
  /** The nodes that run another version of the library. */
  readonly versions: Readonly<Record<string, Version>>;
  readonly states: number;
}

export const SMALL_MEMBERSHIP: MembershipBounds = {
  registry: true,
  start: 'running',
  bootstrap: false,
  zeroPriority: [],
  terms: 2,
  candidates: NODES,
  batches: 8,
  wipes: ['c'],
  survivor: false,
  writes: 0,
  delays: 0,
  tornSaves: 0,
  restarts: [],
  calls: [],
  singleBatches: false,
  versions: {},
  states: 100_000_000,
};

export function priorityOf(ip: string, { zeroPriority }: MembershipBounds): number {
  return zeroPriority.includes(ip) ? 0 : 1;
}
