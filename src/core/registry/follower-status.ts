import type { RaftErrorCode } from '../errors.js';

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
   * Records a reply, even if it acknowledges an older heartbeat than the previous reply did. The last reply
   * to arrive decides whether the follower is a learner, so the send time must come from that same reply.
   * Otherwise a delayed reply from a store that has since been wiped would be mistaken for a fresh reply.
   */
  onReply(ip: string, sentAt: number): void {
    this.acknowledged.set(ip, sentAt);
    this.rejecting.delete(ip);
  }

  onFailure(ip: string, code: RaftErrorCode): void {
    this.acknowledged.delete(ip);
    if (code === 'REJOINING' || code === 'UNKNOWN_PEER') this.rejecting.add(ip);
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
