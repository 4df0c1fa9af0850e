import type { StoredState } from 'raftbeat';

/** The election timeout, in ms. It is a round number, so that tests can predict exact times. */
export const L = 1_000;
/** The heartbeat interval, in ms. */
export const H = 100;
export const TIMING = {
  leaderTimeoutMs: L,
  heartbeatMs: H,
  staggerMs: 50,
  requestTimeoutMs: 100,
  randomMs: 100,
  clockDrift: 0.05,
};
/** The lease duration, measured from when a heartbeat is sent. */
export const LEASE = (L * 0.95) / 1.05;
/** The one-way network latency, in ms. */
export const LATENCY = 1;
/** The time after which an unanswered request is aborted, in ms. */
export const DEADLINE = Math.floor(LEASE);

export const A = 'a:1';
export const B = 'b:1';
export const C = 'c:1';

/** An initialized store at term 0, which lets a node skip empty-store recovery. */
export const IN_USE: StoredState = { term: 0, voteFor: null, promisedMs: 0 };
