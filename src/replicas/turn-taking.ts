import type { Timing } from '../core/timing.ts';
import type { FailurePolicy } from '../runtime/jobs/failure-policy.ts';
import { isGoodRun } from '../runtime/jobs/turns.ts';
import type { EndedPools } from './ended-pools.ts';
import type { LeaseEntry } from './lease-entry.ts';

export interface TurnOptions {
  readonly timing: Timing;
  readonly policy: Pick<
    FailurePolicy,
    'hasFailingJob' | 'hasSeveralFailingJobs' | 'hasFailingPeer' | 'hasLiveJob' | 'isSecondChoice'
  >;
  readonly endedPools: Pick<EndedPools, 'blockAllSchedules'>;
}

/**
 * The rules by which replicas pass a failing job on through the lease's `turn` field; see "Failed jobs" in
 * protocol.md. It lives for one start of a replica, whereas the `FailurePolicy` outlives a stop.
 */
export class TurnTaking {
  /** Whether the last holder marked its release as one-way, so that its successor does not hand back. */
  wasHandoverOneWay = false;
  /** Whether another replica has asked to take over this replica's lease. */
  isRequested = false;
  readonly #options: TurnOptions;
  /** The latest term in which a replica asked to take over. */
  #requestedTerm: number | null = null;
  /** Since when this replica has been offering its turn, or null if it is not. */
  #offeredSince: number | null = null;

  constructor(options: TurnOptions) {
    this.#options = options;
  }

  /**
   * Notes a new lease that this replica has read or written.
   *
   * @param isHolder whether this replica holds that lease
   * @param isHandover whether another replica has released it, and this one may take it
   */
  observe({ turn, term }: LeaseEntry, isHolder: boolean, isHandover: boolean, now: number): void {
    const isOffered = turn === 'offered';
    if (turn === 'requested') this.#requestedTerm = term;
    this.isRequested = isHolder && term === this.#requestedTerm;
    this.#offeredSince = isHolder && isOffered ? (this.#offeredSince ?? now) : null;
    if (!isHolder) this.wasHandoverOneWay = isOffered && isHandover;
  }

  /** Whether this replica's next write, which has the given state, says `turn: 'offered'`. */
  shouldOffer(state: LeaseEntry['state'], now: number): boolean {
    if (state === 'released') return this.#needsOneWayHandover(now);
    return state === 'held' && this.#isFailing && !this.isRequested;
  }

  /** Whether to ask the holder of another replica's lease for its turn. */
  shouldRequest({ turn }: LeaseEntry): boolean {
    return turn === 'offered' && !this.#isFailing;
  }

  /** Whether this replica must hand over although no job has failed, so that the policy would not. */
  get shouldResign(): boolean {
    return this.isRequested && this.#cannotWork;
  }

  /**
   * How long to wait before taking a released lease. Replicas poll once per heartbeat interval, so each interval
   * of waiting lets the better successors go first.
   */
  get deferralMs(): number {
    const { policy, timing } = this.#options;
    if (policy.isSecondChoice && !this.#cannotWork) return timing.heartbeatMs;
    return this.#isFailing ? 2 * timing.heartbeatMs : 0;
  }

  get #isFailing(): boolean {
    return this.#options.policy.hasFailingJob || this.#cannotWork;
  }

  /**
   * Whether leadership is wasted on this replica. It then counts as having a failed job. A replica with a live job
   * does not, because a follower asks for its turn even if that job has failed there with `retry: false`.
   */
  get #cannotWork(): boolean {
    const { endedPools, policy } = this.#options;
    return endedPools.blockAllSchedules && !policy.hasLiveJob;
  }

  /**
   * Whether the successor should not hand back, because a second job has broken here beside one that has long been
   * failing. A replica that hands over on request passes on the wish of its own predecessor.
   */
  #needsOneWayHandover(now: number): boolean {
    const { policy, timing } = this.#options;
    if (this.isRequested) return policy.hasFailingPeer;
    return isGoodRun(now - (this.#offeredSince ?? Infinity), 0, timing) && policy.hasSeveralFailingJobs;
  }
}
