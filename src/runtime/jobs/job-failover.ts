import { Turns } from './turns.ts';
import type { Election, JobOwner, JobRunnerOptions } from './types.ts';

/**
 * Sets the cooldown between failovers. A failover interrupts the healthy jobs too, so the cooldown is the
 * duration of the last failover multiplied by this factor.
 */
const COOLDOWN_FACTOR = 40;

/**
 * A failover within this many heartbeat intervals counts as at most one. A replica that is the second choice waits
 * for an extra interval, which must not double the time for which it cannot get the job back.
 */
const PROMPT_HEARTBEATS = 2.5;

/** The longest cooldown after a failover, in election timeouts. */
const MAX_COOLDOWN = 60;

/**
 * After a job with `retry: false` has failed, failovers are initially at least this many election timeouts apart.
 * The interval doubles after each failover.
 */
const FIRST_REPEAT = 20;

/**
 * The longest such interval, in election timeouts, while a peer reports no failed job. A shorter one would let a
 * peer that keeps crashing and restarting cause more leader changes than it does for a job with `retry`.
 */
const HEALTHY_REPEAT = 40;

/** Once leadership has stayed away for this long, earlier failovers no longer lengthen that interval. */
const SETTLED_MS = 600_000;

/** How often per `requestTimeoutMs` a new leader checks whether the remaining voters have answered. */
const POLLS_PER_WAIT = 50;

/** How many recent leaders to remember. This exceeds the number of voters in any practical cluster. */
const MAX_RECENT_LEADERS = 32;

/** Returns the live successors that may have the failed job. A peer without jobs cannot try it. */
function workersOf(election: Election, isCandidate = (_ip: string): boolean => true): readonly string[] {
  return election.liveSuccessors((ip) => !election.peerLacksJobs(ip) && isCandidate(ip));
}

/** Whether every live successor lacks jobs, and would therefore hand leadership straight back. */
export function hasOnlyIdlePeers(election: Election): boolean {
  return election.liveSuccessors().length > 0 && workersOf(election).length === 0;
}

/**
 * Decides when, and to whom, a leader with a failed job hands over. A node cannot tell whether the cause of a
 * failure is local, so leadership moves until every node has tried the job. After a job with `retry` has
 * failed on every node, leadership moves once more and then stays, so that the other jobs can finish their work.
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
  #lastRepeatAt = -Infinity;
  /** How many repeated failovers to a healthy peer have interrupted other work. */
  #interruptions = 0;
  /** Since when peers have been leading, or null if this node was elected last. */
  #awaySince: number | null = null;

  constructor(owner: JobOwner, options: JobRunnerOptions) {
    this.#owner = owner;
    this.#options = options;
    this.turns = new Turns(options.ip, options.timing);
  }

  onLeader(ip: string): void {
    const { clock, timing } = this.#options;
    const now = clock.now();
    this.#leaderSince = now;
    if (now - (this.#awaySince ?? now) >= SETTLED_MS) this.#interruptions = 0;
    this.#awaySince = ip === this.#options.ip ? null : (this.#awaySince ?? now);
    this.#noteTurn(ip);
    this.turns.onLeader(ip, now, this.#owner.wasHandoverOneWay?.());
    if (this.#startedAt === null) return;
    const tookMs = now - this.#startedAt;
    const isPrompt = tookMs < PROMPT_HEARTBEATS * timing.heartbeatMs;
    const countedMs = isPrompt ? Math.min(tookMs, timing.heartbeatMs) : tookMs;
    const cooldownMs = COOLDOWN_FACTOR * countedMs;
    this.#cooldownUntil = now + Math.min(cooldownMs, MAX_COOLDOWN * timing.leaderTimeoutMs);
    this.#startedAt = null;
  }

  /**
   * Decides whether to hand over leadership after a job with `retry` has failed. If this returns true, the
   * caller must hand over.
   */
  tryBegin(election: Election): boolean {
    return this.#hasUntriedPeer(election) && this.#begin();
  }

  /** Whether there are peers that could take over, but the failing `retry` job has failed on all of them. */
  hasFailedEverywhere(election: Election): boolean {
    return workersOf(election).length > 0 && !this.#hasUntriedPeer(election);
  }

  /**
   * Decides whether to hand over leadership again, when this node is re-elected after a job with `retry: false`
   * has failed. If this returns true, the caller must hand over.
   *
   * @param isIdle whether a handover would interrupt no other work
   */
  tryRepeat(election: Election, isIdle: boolean): boolean {
    const { clock, timing } = this.#options;
    const now = clock.now();
    // Wait at least one election timeout after the election. This gives the application time to register the
    // job again, and gives every live peer time to acknowledge a heartbeat.
    if (now < this.#leaderSince + timing.leaderTimeoutMs) return false;
    const live = workersOf(election);
    const hasHealthyPeer = live.some((ip) => !election.peerHasFault(ip) && !this.#owner.peerHasFailedJob(ip));
    const waitedTimeouts = (now - this.#lastRepeatAt) / timing.leaderTimeoutMs;
    const isDue = waitedTimeouts >= FIRST_REPEAT * 2 ** (this.#repeats - 1);
    const limitTimeouts = HEALTHY_REPEAT * 2 ** (isIdle ? 0 : this.#interruptions);
    const isDueEarly = hasHealthyPeer && waitedTimeouts >= limitTimeouts;
    if (live.length === 0 || !(isDue || isDueEarly) || !this.#begin()) return false;
    this.#lastRepeatAt = now;
    if (isDue) this.#repeats++;
    if (hasHealthyPeer && !isIdle) this.#interruptions++;
    return true;
  }

  resetRepeats(): void {
    this.#repeats = 0;
    this.#lastRepeatAt = -Infinity;
    this.#interruptions = 0;
  }

  /** Transfers leadership to the peer that should try the failed job next. */
  async transfer(election: Election, hasCrashed: () => boolean = () => false): Promise<unknown> {
    const { clock, timing } = this.#options;
    // A job can fail before a new leader has heard from every peer. Wait for them before settling for a faulty one.
    const until = this.#leaderSince + timing.requestTimeoutMs;
    const mayFindBetter = (): boolean =>
      workersOf(election).some((ip) => election.peerHasFault(ip)) && election.hasUnheardVoter();
    while (clock.now() < until && !hasCrashed() && mayFindBetter())
      await new Promise<void>((resolve) => clock.setTimer(resolve, timing.requestTimeoutMs / POLLS_PER_WAIT));
    // Apply the rule only to the peers that deserve a turn. A fault of another job must not rule out the last of them.
    const hasUntriedPeer = this.#hasUntriedPeer(election);
    const isCandidate = (ip: string): boolean =>
      !election.peerLacksJobs(ip) && (!hasUntriedPeer || this.#deservesTurn(ip));
    const successor = this.#successor(election.liveSuccessors(isCandidate));
    if (successor !== undefined) this.#noteTurn(successor);
    return election.transfer(successor, isCandidate);
  }

  #hasUntriedPeer(election: Election): boolean {
    // Under the Nacos rules, `liveSuccessors` returns every voter.
    return workersOf(election, this.#deservesTurn).some(this.#deservesTurn);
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
  readonly #deservesTurn = (ip: string): boolean => !this.turns.has(ip) || !this.#owner.peerHasFailedJob(ip);

  /**
   * Returns the live peer that has gone the longest without being the leader. With the core's default
   * successor, leadership could bounce between two broken nodes and never reach a healthy third node.
   */
  #successor(allowed: readonly string[]): string | undefined {
    const rank = (ip: string): number => this.#recentLeaders.indexOf(ip);
    const live = allowed.toSorted((a, b) => rank(a) - rank(b));
    return live.find(this.#deservesTurn) ?? live[0];
  }

  #noteTurn(ip: string): void {
    this.#recentLeaders = [...this.#recentLeaders.filter((other) => other !== ip), ip].slice(
      -MAX_RECENT_LEADERS,
    );
  }
}
