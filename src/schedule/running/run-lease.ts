import { leaseMs } from '../../core/timing.ts';
import { suspendAwareNow } from '../../runtime/clock.ts';
import type { TaskHooks } from '../../runtime/jobs/types.ts';
import { BlockedTime } from './blocked-time.ts';

/** Returns how often an attempt renews its run lease. */
export function renewalIntervalMs(runLeaseMs: number): number {
  return Math.min(runLeaseMs / 4, 5_000);
}

/**
 * The holder's side of `runLeaseMs`; `TakeoverWait` is the other side. At first, the lease of the leader that
 * started the attempt covers the run, so nothing is written. After `detach`, the attempt has to renew.
 *
 * Time counts from when a renewal of either lease was sent. Other instances count from when they see that
 * renewal or a later term, so the holder's time ends first. As with the leader's lease, a suspend of the
 * machine counts too.
 */
export class RunLease {
  readonly #hooks: TaskHooks;
  readonly #intervalMs: number;
  readonly #durationMs: number;
  readonly #check: () => void;
  readonly #monotonicNow: () => number;
  #suspendedMs = 0;
  #renewedAt = -Infinity;
  readonly #blocked: BlockedTime;
  #blockedMsAtRenewal = 0;
  #state: 'attached' | 'detached' | 'ended' = 'attached';
  #cancelTimer: () => void = () => {};

  /** @param check called once per heartbeat, and when a renewal or the expiry is due */
  constructor(runLeaseMs: number, hooks: TaskHooks, check: () => void) {
    this.#hooks = hooks;
    this.#intervalMs = renewalIntervalMs(runLeaseMs);
    this.#durationMs = leaseMs({ ...hooks.options.timing, leaderTimeoutMs: runLeaseMs });
    this.#check = check;
    this.#blocked = new BlockedTime(hooks.options.clock);
    this.#monotonicNow = suspendAwareNow(hooks.options.clock, (ms) => {
      this.#suspendedMs += ms;
    });
    this.followLeaderLease();
    this.#arm();
  }

  get isHeld(): boolean {
    return this.#state !== 'ended';
  }

  get needsRenewal(): boolean {
    return this.#state === 'detached' && this.#ageMs >= this.#intervalMs;
  }

  get hasExpired(): boolean {
    return this.#state === 'detached' && !this.isFresh;
  }

  /** Whether the last renewal still keeps other instances from taking over, even if the attempt has ended. */
  get isFresh(): boolean {
    return this.#ageMs < this.#durationMs;
  }

  /** How long the event loop was blocked since the last renewal, or null if that is too little to blame. */
  get blockedMs(): number | null {
    const ms = this.#blocked.totalMs - this.#blockedMsAtRenewal;
    return ms >= this.#durationMs / 4 ? ms : null;
  }

  /** The time on the monotonic clock, plus the time for which the machine was suspended. */
  now(): number {
    const now = this.#monotonicNow();
    return now + this.#suspendedMs;
  }

  /** Counts the last renewal of the leader's lease as a renewal of the run lease. */
  followLeaderLease(): void {
    if (this.#state !== 'attached') return;
    const { timing } = this.#hooks.options;
    this.#renewedAt = this.now() - Math.max(0, leaseMs(timing) - this.#hooks.leaseLeftMs());
    this.#blockedMsAtRenewal = this.#blocked.totalMs;
  }

  /** This is final. A re-election does not cover the run, because other instances look at the run's term. */
  detach(): void {
    if (this.#state !== 'attached') return;
    this.#state = 'detached';
    this.#arm();
  }

  /** @param sentAt the result of `now()` before the renewal was sent */
  onRenewed(sentAt: number): void {
    this.#renewedAt = sentAt;
    this.#blockedMsAtRenewal = this.#blocked.totalMs;
    this.#arm();
  }

  end(): void {
    this.#state = 'ended';
    this.#blocked.stop();
    this.#cancelTimer();
  }

  get #ageMs(): number {
    return this.now() - this.#renewedAt;
  }

  #arm(): void {
    this.#cancelTimer();
    if (this.#state === 'ended') return;
    const { clock, timing } = this.#hooks.options;
    const leftMs = (this.needsRenewal ? this.#durationMs : this.#intervalMs) - this.#ageMs;
    const delayMs = Math.min(timing.heartbeatMs, this.#state === 'attached' ? Infinity : Math.max(1, leftMs));
    this.#cancelTimer = clock.setTimer(() => {
      this.#check();
      this.#arm();
    }, delayMs);
  }
}
