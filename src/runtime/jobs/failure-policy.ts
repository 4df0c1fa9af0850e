import { hasOnlyIdlePeers, JobFailover } from './job-failover.ts';
import type { JobFailures } from './job-failures.ts';
import type { Election, JobOwner, JobRunnerOptions, LeaderContext, RunningAttempt } from './types.ts';

const LEADERSHIP_STAYS =
  '. The job has failed on every instance that could take over, so leadership stays here; if another instance has recovered, call resign()';

/** Peers do not report which job has failed. This omits `resign()`, because the next leader may hand back. */
const SEVERAL_FAILING =
  '. Several jobs are failing here, and no instance without a failed job can take over, so leadership stays here. This job may work elsewhere; if the cause is local, restart or stop this instance. To give each job its own election, see examples/recipes/roles.ts';

/** A `whileLeader` job, as the policy sees it. */
export interface WatchedJob {
  readonly failures: JobFailures;
  readonly isClosed: boolean;
  readonly isBackingOff: boolean;
  /** How long the current attempt has run, or 0 unless the job is running. */
  readonly runningMs: number;
}

/** A runner's work, as the policy sees it. The last two members may visit every schedule, so ask them last. */
export interface Work {
  /** Includes the closed jobs whose function has not ended. */
  readonly jobs: ReadonlySet<WatchedJob>;
  /** Whether a job has failed with `retry: false`, and the application has registered no other work since. */
  hasAbandonedJob(): boolean;
  /** Whether a job or schedule hangs, or a job waits for its retry. */
  hasFault(): boolean;
  /** Whether a handover would abort a scheduled attempt that `matches`. */
  hasAttempt(matches: (attempt: RunningAttempt) => boolean): boolean;
}

/**
 * Decides what a node or group does about its failed jobs, and what it tells its peers about them. The table under
 * "Failed jobs" in protocol.md lists every rule with its owner; keep it current.
 */
export class FailurePolicy {
  readonly #owner: JobOwner;
  readonly #options: JobRunnerOptions;
  readonly #work: Work;
  readonly #failover: JobFailover;

  constructor(owner: JobOwner, options: JobRunnerOptions, work: Work) {
    this.#owner = owner;
    this.#options = options;
    this.#work = work;
    this.#failover = new JobFailover(owner, options);
  }

  // ---- What peers are told

  /** Whether a failed or hung job makes this node a poor choice as the leader. */
  get shouldAvoidLeadership(): boolean {
    return this.#work.hasAbandonedJob() || this.#work.hasFault();
  }

  /**
   * Whether a `retry` job has failed on this node and has not succeeded here since. If the job later appears
   * to succeed on a peer (see `Turns`), the result is false from then until this node becomes the leader
   * again.
   */
  get hasFailedJob(): boolean {
    for (const job of this.#work.jobs)
      if (job.failures.hasFailed && !job.isClosed) return this.#failover.turns.has(this.#options.ip);
    return false;
  }

  /**
   * Like `hasFailedJob`, but false once each failed job seems to work again. A replica offers its turn only while
   * this is true, because a long offer counts as a sign that the job does not work here.
   */
  get hasFailingJob(): boolean {
    return this.hasFailedJob && this.#countFailing() > 0;
  }

  get hasSeveralFailingJobs(): boolean {
    return this.#countFailing() > 1;
  }

  /** See `Turns.hasFailingPeer`. */
  get hasFailingPeer(): boolean {
    return this.#failover.turns.hasFailingPeer;
  }

  /** Whether a `whileLeader` call is pending. A job that has returned may have left work tied to its signal. */
  get hasLiveJob(): boolean {
    return this.#openJobs().length > 0;
  }

  /**
   * Whether this node has a job fault, but may still be able to run a failing `retry` job: it has not tried that job,
   * or has failed only once after a good run. If it tied with the nodes on which the job never works, they could
   * keep the job from it.
   */
  get isSecondChoice(): boolean {
    return this.hasFailedJob ? this.#failover.turns.hasFailedAfterGoodRun : this.shouldAvoidLeadership;
  }

  // ---- Decisions

  onLeader(ip: string): void {
    this.#failover.onLeader(ip);
  }

  /**
   * Records that a job with `retry` has thrown. Each step depends on the one before it.
   *
   * @returns advice to append to the error's message if leadership stays here, and otherwise an empty string
   */
  onFailure(failures: JobFailures, leadership: LeaderContext, ranMs: number): string {
    this.#failover.turns.onFailure(ranMs, !failures.hasFailed);
    const election = this.#owner.election();
    // At its first failure, a new leader may not have heard from every peer yet.
    const staysLeader =
      failures.hasFailedIn(leadership) && election !== null && this.#failover.hasFailedEverywhere(election);
    failures.onFailure(leadership, ranMs, this.#options.clock.now());
    if (!staysLeader) return '';
    return this.hasSeveralFailingJobs ? SEVERAL_FAILING : LEADERSHIP_STAYS;
  }

  /**
   * Records that a job with `retry: false` has thrown, and returns whether to hand over. No cooldown applies, because
   * the process is likely to exit when `whileLeader` rejects.
   *
   * @param hasOtherWork if so, a peer without jobs would interrupt that work, only to hand leadership back
   */
  onFinalFailure(hasOtherWork: boolean): boolean {
    this.#failover.resetRepeats();
    const election = this.#owner.election();
    return election?.canTransfer() === true && !(hasOtherWork && hasOnlyIdlePeers(election));
  }

  /**
   * Decides what the leader does now. After `hand over`, the caller must hand over with `transfer`. `wait` means
   * that a job has just failed, and that a handover may soon become possible.
   */
  check(election: Election, leadership: LeaderContext): 'hand over' | 'wait' | 'stay' {
    const failover = this.#failover;
    const failed = this.#openJobs().filter((job) => job.isBackingOff && job.failures.hasFailedIn(leadership));
    // With a second failing job, or with no second job, this node is no better than a peer that had a failing job.
    if (failed.length > 1 || this.#work.jobs.size === 1) failover.turns.forgetFailingPeer();
    if (failed.length > 0)
      return failed.some((job) => !this.#waitsForAttempt(job)) && failover.tryBegin(election)
        ? 'hand over'
        : 'wait';
    return this.#work.hasAbandonedJob() && failover.tryRepeat(election, this.#isIdle())
      ? 'hand over'
      : 'stay';
  }

  /** See `JobFailover.transfer`. */
  transfer(election: Election, hasCrashed: () => boolean): Promise<unknown> {
    return this.#failover.transfer(election, hasCrashed);
  }

  #openJobs(): readonly WatchedJob[] {
    return [...this.#work.jobs].filter((job) => !job.isClosed);
  }

  #countFailing(): number {
    return this.#openJobs().filter((job) => !job.failures.seemsToWork(job.runningMs)).length;
  }

  /** Whether a handover would interrupt nothing. */
  #isIdle(): boolean {
    return !this.hasLiveJob && !this.#work.hasAttempt(() => true);
  }

  #waitsForAttempt({ failures }: WatchedJob): boolean {
    const now = this.#options.clock.now();
    return this.#work.hasAttempt((attempt) => failures.waitsFor(attempt, now));
  }
}
