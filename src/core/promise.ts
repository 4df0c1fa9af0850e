import { leaseLeftMs } from './leadership.js';
import type { Beat } from './messages.js';
import type { Core } from './state.js';
import type { Timing } from './timing.js';
// Every change to a node's promise goes through this file (section 3, promise).

/**
 * Begins the startup wait, during which this node does not vote. The wait is needed because a promise made
 * before the restart may still back a leader's lease (D15).
 */
export function beginStartupWait(core: Core): void {
  const { now, promise, durable } = core.state;
  if (!core.peers.isAlone) promise.until = now + Math.max(core.timing.leaderTimeoutMs, durable.promisedMs);
}

/**
 * Promises the sender of a heartbeat that this node will not elect another node. The new promise replaces any
 * earlier promise. Returns the duration of the new promise.
 */
export function makePromise(core: Core, beat: Beat): number {
  const ms = promiseMs(core.timing, beat);
  core.state.promise.holder = beat.peer.ip;
  core.state.promise.until = core.state.now + ms;
  return ms;
}

/** Ends the promise early, because the leader that received the promise has disconnected (D17). */
export function endPromise(core: Core): void {
  core.state.promise.until = core.state.now;
}

export function isPromisedTo(core: Core, ip: string): boolean {
  return core.state.promise.holder === ip && core.state.now < core.state.promise.until;
}

/**
 * Returns the duration of the promise that a heartbeat asks for: the longer of the two nodes' election
 * timeouts.
 */
export function promiseMs(timing: Timing, { leaderTimeoutMs = 0 }: Pick<Beat, 'leaderTimeoutMs'>): number {
  return Math.max(timing.leaderTimeoutMs, leaderTimeoutMs);
}

/**
 * Returns how many more milliseconds this node must deny a vote or pre-vote to `ip`, or 0 if it need not
 * wait. The cause can be a promise, this node's own lease or the startup wait. `ip` may be this node itself.
 *
 * A leader with a valid lease grants no vote, even for a transfer. Otherwise it could form a quorum with a
 * flapping node and depose itself.
 *
 * @param transfer whether the leader requested the election. That leader gave up its lease first, so promises
 *   to it no longer apply
 */
export function promisedForMs(core: Core, ip: string, transfer: boolean): number {
  const { holder, until } = core.state.promise;
  const leaseMs = leaseLeftMs(core, core.state.now);
  if (leaseMs <= 0 && (transfer || ip === holder)) return 0;
  return Math.max(0, leaseMs, until - core.state.now);
}
