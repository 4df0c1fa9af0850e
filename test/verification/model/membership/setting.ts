export const NODES: readonly string[] = ['a', 'b', 'c'];

/** The time at which the search stops every clock. */
export const NOW = 1_000_000;

export const TIMING = {
  leaderTimeoutMs: 1_000,
  heartbeatMs: 1,
  requestTimeoutMs: 1,
  staggerMs: 0,
  randomMs: 0,
};
