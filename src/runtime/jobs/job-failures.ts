import type { Timing } from '../../core/timing.ts';
import { isGoodRun } from './turns.ts';
import type { LeaderContext, RunningAttempt } from './types.ts';

/** The shortest retry backoff, in election timeouts. */
const MIN_BACKOFF = 2;
/** The longest retry backoff, in election timeouts. */
const MAX_BACKOFF = 20;

/**
 * How long a failed `retry` job is reported as faulty at most, in backoff periods. A successful retry clears
 * the report, but a node that has become a follower no longer retries the job. Without this limit, that
 * follower would report the fault forever, and load balancing would never move the group back to it.
 */
const FAULT_LIFETIME = 10;

/** At this many failures in a row, the fault is probably local, which justifies restarting a scheduled run. */
const MAX_FAILURES = 3;

/** How long after that failure a critical attempt may still delay the handover. */
const MAX_WAIT_MS = 3_600_000;

/** The consecutive failures during one leadership. */
interface Streak {
  readonly leadership: LeaderContext;
  count: number;
  /** When `count` reached `MAX_FAILURES`. */
  exhaustedAt: number | null;
}

/** The failures of one `retry` job on this node. They decide its backoff, and when it counts as recovered. */
export class JobFailures {
  /** How long the job waits after its latest failure. Read-only outside this class. */
  backoffMs = 0;
  readonly #timing: Timing;
  /** How long the last failed attempt ran, or null if the job has not failed since it last ran successfully. */
  #failedAfterMs: number | null = null;
  #streak: Streak | null = null;

  constructor(timing: Timing) {
    this.#timing = timing;
  }

  /** Whether the job has failed and has not succeeded since. Unlike the job's fault, this does not expire. */
  get hasFailed(): boolean {
    return this.#failedAfterMs !== null;
  }

  /** How long the latest failure is reported as a fault, unless the job is retried first. */
  get faultLifetimeMs(): number {
    return FAULT_LIFETIME * this.backoffMs;
  }

  /** Call this whenever an attempt ends, before `onReturned` or `onFailure`. */
  onEnded(ranMs: number): void {
    if (ranMs > MAX_BACKOFF * this.#timing.leaderTimeoutMs) this.backoffMs = 0;
    if (isGoodRun(ranMs, this.#failedAfterMs ?? 0, this.#timing)) this.#failedAfterMs = null;
  }

  onReturned(): void {
    this.backoffMs = 0;
    this.#failedAfterMs = null;
  }

  onFailure(leadership: LeaderContext, ranMs: number, now: number): void {
    const { leaderTimeoutMs } = this.#timing;
    if (!this.hasFailed || this.#streak?.leadership !== leadership)
      this.#streak = { leadership, count: 0, exhaustedAt: null };
    if (++this.#streak.count === MAX_FAILURES) this.#streak.exhaustedAt = now;
    this.#failedAfterMs = ranMs;
    const doubledMs = Math.max(2 * this.backoffMs, MIN_BACKOFF * leaderTimeoutMs);
    this.backoffMs = Math.min(doubledMs, MAX_BACKOFF * leaderTimeoutMs);
  }

  /** Whether the latest failure happened during `leadership`, so that no other node has tried the job since. */
  hasFailedIn(leadership: LeaderContext): boolean {
    return this.#streak?.leadership === leadership;
  }

  /**
   * Whether the job seems to work, given how long its current attempt has run. Waiting for a good run would make a
   * job that has thrown once look broken for minutes, and a replica's successor would then not hand it back.
   */
  seemsToWork(runningMs: number): boolean {
    if (this.#failedAfterMs === null) return true;
    const doubtMs = Math.min(2 * this.#failedAfterMs, this.backoffMs);
    return runningMs > Math.max(doubtMs, MIN_BACKOFF * this.#timing.leaderTimeoutMs);
  }

  /**
   * Whether the handover must wait for a scheduled attempt. A handover aborts the attempt, so if each failure caused
   * one, a run that outlasts the gap between two failures would never complete. Attempts that start after the streak
   * has reached its limit do not count, or overlapping schedules could keep a broken job on this node.
   */
  waitsFor({ since, isCritical }: RunningAttempt, now: number): boolean {
    const exhaustedAt = this.#streak?.exhaustedAt ?? null;
    return exhaustedAt === null || (isCritical && since <= exhaustedAt && now < exhaustedAt + MAX_WAIT_MS);
  }
}
