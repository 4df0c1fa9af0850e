import type { Timing } from '../core/timing.ts';
import type { FailurePolicy } from '../runtime/jobs/failure-policy.ts';
import type { IdlePolicy } from '../runtime/jobs/idle-policy.ts';
import { isGoodRun } from '../runtime/jobs/turns.ts';
import type { LeaseEntry } from './lease-entry.ts';

/** The head start of replicas with jobs, in heartbeat intervals: one for their next poll, and one for the swap. */
const HEAD_START = 2;

export interface TurnOptions {
  readonly timing: Timing;
  readonly policy: Pick<
    FailurePolicy,
    'hasFailingJob' | 'hasSeveralFailingJobs' | 'hasFailingPeer' | 'isSecondChoice' | 'shouldAvoidLeadership'
  >;
  readonly idlePolicy: Pick<IdlePolicy, 'hasJobs' | 'knowsOfJobs' | 'isIdle'>;
}

/**
 * The rules by which replicas pass leadership on through the lease; see "Failed jobs" and "Instances without jobs" in
 * protocol.md. It lives for one start of a replica, whereas the policies outlive a stop.
 */
export class TurnTaking {
  /** Whether the last holder marked its release as one-way, so that its successor does not hand back. */
  wasHandoverOneWay = false;
  /** Whether another replica has asked to take over this replica's lease. */
  isRequested = false;
  readonly #options: TurnOptions;
  /** The latest term in which a replica asked to take over. */
  #requestedTerm: number | null = null;
  /** Whether that request was made because the holder was idle. */
  #wasIdleWhenRequested = false;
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
  observe({ turn, term, hasJobs }: LeaseEntry, isHolder: boolean, isHandover: boolean, now: number): void {
    const isOffered = turn === 'offered';
    if (turn === 'requested') {
      this.#requestedTerm = term;
      this.#wasIdleWhenRequested = hasJobs === false;
    } else if (this.#wasIdleWhenRequested && hasJobs !== false) {
      // The holder has found work. The replica that asked may be gone by the time that this matters again.
      this.#requestedTerm = null;
    }
    this.isRequested = isHolder && term === this.#requestedTerm;
    this.#offeredSince = isHolder && isOffered ? (this.#offeredSince ?? now) : null;
    if (!isHolder) this.wasHandoverOneWay = isOffered && isHandover;
  }

  /** Returns what this replica's next write, which has the given state, tells the others. */
  fieldsFor(state: LeaseEntry['state'], now: number): Pick<LeaseEntry, 'turn' | 'hasJobs' | 'reserved'> {
    if (state === 'vacant') return {};
    const { policy, idlePolicy } = this.#options;
    const { hasJobs, knowsOfJobs, isIdle } = idlePolicy;
    const isReleased = state === 'released';
    const isOffered = isReleased ? this.#needsOneWayHandover(now) : policy.hasFailingJob && !this.isRequested;
    const isReserved = isReleased && (this.isRequested || (hasJobs === true && policy.shouldAvoidLeadership));
    return {
      ...(isOffered && { turn: 'offered' }),
      // Say nothing while the application may still be about to register its jobs.
      ...((knowsOfJobs || isIdle) && { hasJobs: !isIdle }),
      ...(isReserved && { reserved: true }),
    };
  }

  /** Whether to ask the holder of another replica's lease for its turn. */
  shouldRequest({ turn, hasJobs }: LeaseEntry): boolean {
    const { policy, idlePolicy } = this.#options;
    if (turn === 'requested' || idlePolicy.hasJobs === false) return false;
    // Even a failing job is better off here than on a holder that would never retry it.
    if (hasJobs === false && idlePolicy.hasJobs === true) return true;
    return turn === 'offered' && !policy.hasFailingJob;
  }

  /**
   * How long to wait before taking a released lease. Replicas poll once per heartbeat interval, so each interval
   * of waiting lets the better successors go first.
   */
  get deferralMs(): number {
    const { policy, timing } = this.#options;
    if (policy.isSecondChoice) return timing.heartbeatMs;
    return policy.hasFailingJob ? 2 * timing.heartbeatMs : 0;
  }

  /**
   * How much longer than usual a replica without jobs waits before it replaces another replica's lease. It waits
   * only if the lease shows that jobs exist, so that a service without any fails over as fast as it can.
   */
  idleWaitMs({ hasJobs, reserved, timeoutMs }: LeaseEntry): number {
    const { idlePolicy, timing } = this.#options;
    if (idlePolicy.hasJobs !== false) return 0;
    // Wait even for the writer, which may take its release back after the timeout. Otherwise the lease could visit
    // every replica without jobs.
    if (reserved === true) return timeoutMs + HEAD_START * timing.heartbeatMs;
    return hasJobs === true ? HEAD_START * timing.heartbeatMs : 0;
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
