import { leaseLeftMs } from './leadership.ts';
import type { Beat } from './messages.ts';
import type { Core } from './state.ts';
import type { Timing } from './timing.ts';

// A follower promises its leader not to elect another node for a limited time. Every change to that
// commitment goes through this file (section 3, promise).

/**
 * Begins the startup wait, during which this node does not vote. Before the restart, the node may have
 * promised a leader not to elect another node, and that leader's lease may still depend on this (D15).
 *
 * The only voter waits only if it has made a promise since it last campaigned alone. Counterexample: B leads A
 * and B, and A restarts with a list of itself alone. A would elect itself during B's lease.
 */
export function beginStartupWait(core: Core): void {
  const { now, promise, durable } = core.state;
  if (!core.peers.isAlone || durable.promisedMs > 0)
    promise.until = now + Math.max(core.timing.leaderTimeoutMs, durable.promisedMs);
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

/**
 * Releases this node from its promise not to elect another node, because the leader has disconnected (D17).
 */
export function endPromise(core: Core): void {
  core.state.promise.until = core.state.now;
}

export function isPromisedTo(core: Core, ip: string): boolean {
  return core.state.promise.holder === ip && core.state.now < core.state.promise.until;
}

/**
 * Returns how long the receiver of a heartbeat must not elect another node. This is the longer of the two
 * nodes' election timeouts.
 */
export function promiseMs(timing: Timing, { leaderTimeoutMs = 0 }: Pick<Beat, 'leaderTimeoutMs'>): number {
  return Math.max(timing.leaderTimeoutMs, leaderTimeoutMs);
}

/**
 * Returns how many more milliseconds this node must neither campaign nor grant a vote or pre-vote, or 0 if it
 * need not wait. This node must wait during its promise to a leader, while it holds a lease itself, during
 * its startup wait, and while it yields to an unlisted leader.
 *
 * The leader's own id gets no exception. A replacement process can take over the store of a live leader, and
 * would otherwise be elected under that id while the old process still holds its lease.
 *
 * A leader with a valid lease grants no vote, even for a transfer. Otherwise it could form a quorum with a
 * flapping node and depose itself.
 *
 * @param ignoresPromise whether to ignore the promise and the startup wait, as in an election that the leader
 *   requested after giving up its lease
 */
export function promisedForMs(core: Core, ignoresPromise: boolean = false): number {
  const leaseMs = leaseLeftMs(core, core.state.now);
  if (leaseMs <= 0 && ignoresPromise) return yieldsForMs(core);
  return Math.max(yieldsForMs(core), leaseMs, core.state.promise.until - core.state.now);
}

/** Whether this node holds a lease, is in its startup wait, or has a promise to a leader other than `ip`. */
export function isBoundToAnother(core: Core, ip: string): boolean {
  return promisedForMs(core, isPromisedTo(core, ip)) > 0;
}

/** Returns how many more milliseconds this node yields to an unlisted leader, or 0. */
export function yieldsForMs({ state }: Core): number {
  return Math.max(0, (state.unlistedLeader?.until ?? -Infinity) - state.now);
}
