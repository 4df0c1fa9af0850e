import type { Election, JobRunnerOptions } from './types.ts';

/** How many election timeouts an application may take to register a job, after a start or after its last job. */
const GRACE = 2;

/** A peer that fails to take over is tried again after this many election timeouts. The wait then doubles. */
const FIRST_RETRY = 4;
const MAX_RETRY = 256;

/** A runner's work, as the policy sees it. */
export interface RegisteredWork {
  /** Whether a `whileLeader` call is pending. */
  hasJob(): boolean;
  hasSchedule(): boolean;
  /** Whether a job has failed with `retry: false`, and the application has registered no other work since. */
  hasAbandonedJob(): boolean;
  /** Whether an `elect()` call is pending, or has returned the leadership that this node holds or is handing over. */
  usesElect(): boolean;
}

/**
 * Decides when a node without jobs gives leadership to a peer that has some; see "Instances without jobs" in
 * protocol.md. It never moves a group, because hosts do not report their jobs to each other.
 */
export class IdlePolicy {
  /** Whether none of the schedules can ever run again. Only a replica can tell; see `EndedPools`. */
  areSchedulesBlocked: () => boolean = () => false;
  /** Whether the current or last leadership ended because this node was idle. Read-only outside this class. */
  hasYielded = false;
  readonly #options: JobRunnerOptions;
  readonly #work: RegisteredWork;
  #graceEndsAt = Infinity;
  #leaderSince = -Infinity;
  /** The peers that were sent a transfer, and have not been seen to lead since. */
  readonly #unanswered = new Map<string, { readonly waitMs: number; readonly retryAt: number }>();

  constructor(options: JobRunnerOptions, work: RegisteredWork) {
    this.#options = options;
    this.#work = work;
  }

  /**
   * What peers are told. It is undefined for a node that neither asks for leadership nor yields it, because its
   * only job has failed with `retry: false`. `FailurePolicy` then decides.
   */
  get hasJobs(): boolean | undefined {
    const work = this.#work;
    if (work.hasJob()) return true;
    if (work.hasSchedule()) return !this.areSchedulesBlocked();
    if (work.usesElect()) return true;
    return work.hasAbandonedJob() ? undefined : false;
  }

  /** Whether this node knows of a job that one of its peers may be able to run. */
  get knowsOfJobs(): boolean {
    return this.hasJobs === true || this.#work.hasAbandonedJob();
  }

  /** Whether leadership is wasted on this node, and the application has had the time to register a job. */
  get isIdle(): boolean {
    if (this.hasJobs !== false) return false;
    return this.#options.clock.now() >= this.#graceEndsAt || this.areSchedulesBlocked();
  }

  /** Must be called when the node has started, and when a job or schedule ends. */
  restartGrace(): void {
    const { clock, timing } = this.#options;
    this.#graceEndsAt = clock.now() + GRACE * timing.leaderTimeoutMs;
  }

  onLeader(ip: string): void {
    this.#unanswered.delete(ip);
    if (ip !== this.#options.ip) return;
    this.#leaderSince = this.#options.clock.now();
    this.hasYielded = false;
  }

  /** Returns the peer to which this leader must now hand over, if any. */
  tryYield(election: Election): string | undefined {
    const { clock, timing } = this.#options;
    const now = clock.now();
    // Skip the replies to the first heartbeat, so that the choice is among all peers, and not only the fastest.
    if (!this.isIdle || now < this.#leaderSince + timing.heartbeatMs / 2) return undefined;
    const successor = election.successorWithJobs((ip) => now >= (this.#unanswered.get(ip)?.retryAt ?? now));
    if (successor === undefined) return undefined;
    // A peer can answer heartbeats and yet be unable to win. Each attempt then leaves the cluster without a leader.
    const timeouts = (count: number): number => count * timing.leaderTimeoutMs;
    const last = this.#unanswered.get(successor);
    const waitMs =
      last === undefined ? timeouts(FIRST_RETRY) : Math.min(2 * last.waitMs, timeouts(MAX_RETRY));
    this.#unanswered.set(successor, { waitMs, retryAt: now + waitMs });
    this.hasYielded = true;
    return successor;
  }
}
