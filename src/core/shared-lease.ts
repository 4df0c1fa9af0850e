import { Lease } from './lease.js';
import type { RaftPeerSet } from './peer-set.js';
import type { Timing } from './timing.js';

/**
 * The lease earned by a host's coalesced heartbeats (section 3, groups). The host records each acknowledgement here once, and
 * its idle groups catch up later through `RaftCore.extendLease`.
 *
 * It belongs to no term, so it can lapse and resume, which a group's own lease must not. It remembers when it last resumed, so
 * that a core can detect the gap.
 */
export class SharedLease {
  readonly #lease: Lease;
  #unbrokenSince = Infinity;

  /** @param peers the hosts, which are the members of every group */
  constructor(peers: RaftPeerSet, timing: Timing) {
    this.#lease = new Lease(timing);
    this.#lease.begin(-Infinity, peers.others, peers.otherVoters, peers.majorityCount() - 1);
  }

  /** When it expires, on the caller's clock. */
  get expiresAt(): number {
    return this.#lease.expiresAt;
  }

  /** The sum of all `wallClockGained` calls. A new core must be given this much, to use the same lease time. */
  get aheadMs(): number {
    return this.#lease.state.aheadMs;
  }

  /** The `sentAt` of a heartbeat sent at `now`. */
  timeOf(now: number): number {
    return this.#lease.timeOf(now);
  }

  /** See `RaftCore.wallClockGained`. */
  wallClockGained(ms: number): void {
    this.#lease.age(ms);
  }

  /** Records that `ip` acknowledged the heartbeat sent at `sentAt`. */
  acknowledged(ip: string, sentAt: number, now: number): void {
    if (now >= this.expiresAt) this.#unbrokenSince = now;
    this.#lease.acknowledged(ip, sentAt, now);
  }

  /** Extends a group's lease, unless that would bridge a time when neither lease was valid. */
  extend(lease: Lease): void {
    if (lease.isGained && this.#unbrokenSince < lease.stepDownDue) lease.merge(this.#lease);
  }
}
