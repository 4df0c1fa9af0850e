import { Lease } from './lease.ts';
import type { RaftPeerSet } from './peer-set.ts';
import type { Timing } from './timing.ts';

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
   * How far lease time is ahead of the clock, in milliseconds. This is the sum of all amounts passed to
   * `wallClockGained`. Pass it to each new core's `wallClockGained`, so that the core measures its lease on
   * the same adjusted clock as this shared lease.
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
