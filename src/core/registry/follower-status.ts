import type { RaftErrorCode } from '../errors.js';

/** Whether `code` shows that a peer is running, but lacks a store or the current member list. */
export function isRejection(code: RaftErrorCode): boolean {
  return code === 'REJOINING' || code === 'UNKNOWN_PEER';
}

/** What the leader last heard from each follower: an acknowledgement, a rejection or nothing. */
export class FollowerStatus {
  /**
   * The send time of the heartbeat that each follower last acknowledged. A follower's entry is deleted when a
   * heartbeat to that follower fails.
   */
  readonly acknowledged: Map<string, number> = new Map();
  /**
   * The followers that are running, but reject heartbeats because they lack a store or the current member
   * list.
   */
  readonly rejecting: Set<string> = new Set();
  readonly #windowMs: number;

  /**
   * @param windowMs how far a follower's latest acknowledgement may lag behind the newest acknowledgement
   *   from any follower. A follower that lags further counts as unresponsive
   */
  constructor(windowMs: number) {
    this.#windowMs = windowMs;
  }

  /**
   * Records the send time of the heartbeat that a reply acknowledges, even if an earlier reply acknowledged a
   * newer heartbeat. The last reply to arrive decides whether the follower is a learner, so the recorded send
   * time must come from that same reply.
   *
   * Counterexample: a follower sends a reply, loses its store, and replies to a newer heartbeat as a learner.
   * The first reply is delayed and arrives last. If the leader kept the newer send time, it would mistake the
   * reply from the lost store for a fresh reply.
   */
  onReply(ip: string, sentAt: number): void {
    this.acknowledged.set(ip, sentAt);
    this.rejecting.delete(ip);
  }

  onFailure(ip: string, code: RaftErrorCode): void {
    this.acknowledged.delete(ip);
    if (isRejection(code)) this.rejecting.add(ip);
    else this.rejecting.delete(ip);
  }

  /** Whether `ip` keeps up with the heartbeats, and has acknowledged a heartbeat sent at or after `since`. */
  isResponsive(ip: string, since: number): boolean {
    const sentAt = this.acknowledged.get(ip);
    const newest = Math.max(...this.acknowledged.values());
    return sentAt !== undefined && sentAt >= Math.max(since, newest - this.#windowMs);
  }

  clear(): void {
    this.acknowledged.clear();
    this.rejecting.clear();
  }
}
