import { Lease } from './lease.js';
import type { RaftPeerSet } from './peer-set.js';
import type { Timing } from './timing.js';

/**
 * The lease that a host gains from its coalesced heartbeats (section 3, groups). The host records each
 * acknowledgement in this one lease, instead of in every group. Idle groups pick up the acknowledgements
 * later through `RaftCore.extendLease`.
 *
 * The shared lease belongs to no term, so unlike a group's own lease it can expire and then resume. It
 * records when it last resumed, so that a core can detect the gap.
 */
export class SharedLease {
  readonly #lease: Lease;
  #unbrokenSince = Infinity;

  /** @param peers the hosts, which are the members of every group */
  constructor(peers: RaftPeerSet, timing: Timing) {
    this.#lease = new Lease(timing);
    this.#lease.begin(-Infinity, peers.others, peers.otherVoters, peers.majorityCount() - 1);
  }

  /** The time at which the shared lease expires, on the caller's clock. */
  get expiresAt(): number {
    return this.#lease.expiresAt;
  }

  /**
   * The total milliseconds passed to `wallClockGained`. Report this amount to each new core, so that the core
   * uses the same lease time.
   */
  get aheadMs(): number {
    return this.#lease.state.aheadMs;
  }

  /** Converts `now` to lease time, for use as the `sentAt` of a heartbeat. */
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

  /**
   * Extends a group's lease with the acknowledgements in the shared lease. Does nothing if there was a gap
   * during which neither lease was valid.
   */
  extend(lease: Lease): void {
    if (lease.isGained && this.#unbrokenSince < lease.stepDownDue) lease.merge(this.#lease);
  }
}
