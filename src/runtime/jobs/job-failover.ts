import { Turns } from './turns.js';
import type { Election, JobOwner, JobRunnerOptions } from './types.js';

/**
 * Sets the cooldown between failovers. A failover interrupts the healthy jobs too, so the cooldown is the
 * duration of the last failover multiplied by this factor.
 */
const COOLDOWN_FACTOR = 40;

/** The longest cooldown after a failover, in election timeouts. */
const MAX_COOLDOWN = 60;

/**
 * After a job without `retry` has failed, failovers are initially at least this many election timeouts apart.
 * The interval doubles after each failover.
 */
const FIRST_REPEAT = 20;

/** How many recent leaders to remember. This exceeds the number of voters in any practical cluster. */
const MAX_RECENT_LEADERS = 32;

/**
 * Decides when, and to whom, a leader with a failed job hands over. A node cannot tell whether the cause of a
 * failure is local, so leadership moves until every node has tried the job. After a job with `retry` has
 * failed on every node, leadership stops moving, so that the other jobs can finish their work.
 */
export class JobFailover {
  readonly turns: Turns;
  readonly #owner: JobOwner;
  readonly #options: JobRunnerOptions;
  /** The nodes that were recently the leader or the target of a leadership transfer, most recent last. */
  #recentLeaders: readonly string[] = [];
  #leaderSince = -Infinity;
  /** When the failover in progress began. */
  #startedAt: number | null = null;
  #cooldownUntil = -Infinity;
  #repeats = 0;
  #nextRepeatAt = -Infinity;

  constructor(owner: JobOwner, options: JobRunnerOptions) {
    this.#owner = owner;
    this.#options = options;
    this.turns = new Turns(options.ip, options.timing);
  }

  onLeader(ip: string): void {
    const { clock, timing } = this.#options;
    const now = clock.now();
    this.#leaderSince = now;
    this.#noteTurn(ip);
    this.turns.onLeader(ip, now);
    if (this.#startedAt === null) return;
    const cooldownMs = COOLDOWN_FACTOR * (now - this.#startedAt);
    this.#cooldownUntil = now + Math.min(cooldownMs, MAX_COOLDOWN * timing.leaderTimeoutMs);
    this.#startedAt = null;
  }

  /**
   * Decides whether to hand over leadership after a job with `retry` has failed. If this returns true, the
   * caller must hand over.
   */
  tryBegin(election: Election): boolean {
    return election.liveSuccessors().some((ip) => this.#deservesTurn(ip)) && this.#begin();
  }

  /**
   * Decides whether to hand over leadership again, when this node is re-elected after a job without `retry`
   * has failed. If this returns true, the caller must hand over.
   */
  tryRepeat(election: Election): boolean {
    const { clock, timing } = this.#options;
    const now = clock.now();
    // Wait at least one election timeout after the election. This gives the application time to register the
    // job again, and gives every live peer time to acknowledge a heartbeat.
    const dueAt = Math.max(this.#leaderSince + timing.leaderTimeoutMs, this.#nextRepeatAt);
    if (now < dueAt || election.liveSuccessors().length === 0 || !this.#begin()) return false;
    this.#nextRepeatAt = now + FIRST_REPEAT * 2 ** this.#repeats++ * timing.leaderTimeoutMs;
    return true;
  }

  resetRepeats(): void {
    this.#repeats = 0;
    this.#nextRepeatAt = -Infinity;
  }

  /** Transfers leadership to the peer that should try the failed job next. */
  transfer(election: Election): Promise<unknown> {
    const successor = this.#successor(election);
    if (successor !== undefined) this.#noteTurn(successor);
    return election.transfer(successor);
  }

  #begin(): boolean {
    const now = this.#options.clock.now();
    if (now < this.#cooldownUntil) return false;
    this.#startedAt = now;
    return true;
  }

  /**
   * Whether a peer should try the failed job. This is true if the peer has not tried the job since the job
   * last succeeded. It is also true if the peer no longer reports a failure, because it has restarted or run
   * the job successfully.
   */
  #deservesTurn(ip: string): boolean {
    return !this.turns.has(ip) || !this.#owner.peerHasFailedJob(ip);
  }

  /**
   * Returns the live peer that has gone the longest without being the leader. With the core's default
   * successor, leadership could bounce between two broken nodes and never reach a healthy third node.
   */
  #successor(election: Election): string | undefined {
    const rank = (ip: string): number =>
      this.#recentLeaders.indexOf(ip) +
      (this.#owner.peerHasFault?.(ip) === true ? MAX_RECENT_LEADERS + 1 : 0);
    const live = election.liveSuccessors().toSorted((a, b) => rank(a) - rank(b));
    return live.find((ip) => this.#deservesTurn(ip)) ?? live[0];
  }

  #noteTurn(ip: string): void {
    this.#recentLeaders = [...this.#recentLeaders.filter((other) => other !== ip), ip].slice(
      -MAX_RECENT_LEADERS,
    );
  }
}
