import type { PeerReply } from '../messages.js';
import type { Timing } from '../timing.js';

/** A voter that a new cluster is waiting for. */
export interface AwaitedVoter {
  readonly ip: string;
  /** Whether the voter is responding. A responding voter only has to finish its startup wait. */
  readonly isRunning: boolean;
}

export interface FoundingRules {
  readonly voters: readonly string[];
  /** The voters that are known to be down, or not started yet. */
  readonly silent: readonly string[];
  /** How many voters may be absent from the first election. This is 0 unless `bootstrap` is set. */
  readonly spare: number;
  readonly timing: Timing;
}

export interface FoundingState {
  /**
   * Maps each awaited voter to the time of its last reply. A voter is awaited until it is known to have saved
   * a store.
   */
  readonly awaited: Map<string, number>;
  askDue: number;
  /**
   * The deadline for voters that are not needed for a quorum. After this time, this node stops waiting for
   * such voters, even if they respond.
   */
  endsAt: number;
}

/**
 * In a new cluster, delays this node's first campaign until the other voters have saved a store (section 3,
 * first election).
 *
 * Counterexample: nodes A and B elect A while node C is still in its startup wait. Node A then stops. Without
 * a reply from A, node C cannot tell a new cluster from a lost disk, so C cannot vote. Node B cannot win
 * without C's vote.
 */
export class Founding {
  /** Identifies this process in its queries. */
  readonly id: number;
  readonly state: FoundingState;
  readonly #timing: Timing;
  readonly #spare: number;

  constructor(id: number, { voters, silent, spare, timing }: FoundingRules, now: number) {
    this.id = id;
    this.#timing = timing;
    this.#spare = spare;
    this.state = {
      awaited: new Map(voters.map((ip) => [ip, silent.includes(ip) ? -Infinity : now])),
      askDue: now + this.#intervalMs,
      endsAt: now + this.#patienceMs,
    };
  }

  /**
   * How long to wait for a running voter to save its store. That voter needs at most its startup wait, the
   * bootstrap grace period and two round trips.
   */
  get #patienceMs(): number {
    return this.#timing.leaderTimeoutMs + 3 * this.#timing.requestTimeoutMs;
  }

  /**
   * The time between queries. This interval is shorter than the default `staggerMs`, so that the voters of a
   * new cluster still campaign in rank order.
   */
  get #intervalMs(): number {
    return this.#timing.requestTimeoutMs / 2;
  }

  get isComplete(): boolean {
    return this.state.awaited.size === 0;
  }

  /**
   * Returns the voters to query at `now`. With `bootstrap`, this call first drops any voters that are no
   * longer worth waiting for.
   */
  peersToQuery(now: number): readonly string[] {
    const { state } = this;
    if (now < state.askDue) return [];
    state.askDue = now + this.#intervalMs;
    this.#giveUpOnSpareVoters(now);
    return [...state.awaited.keys()];
  }

  /**
   * Returns how long a candidate in the first election should wait before it asks again. The result is
   * positive only while a running voter has yet to save its store. This node enforces the wait because a
   * candidate with `bootstrap` may be unaware of that voter.
   */
  delayMs(now: number): number {
    return this.awaitedVoters(now).some(({ isRunning }) => isRunning) ? this.#intervalMs : 0;
  }

  /**
   * Records a voter's reply. A node replies only after all its pending saves, so a reply without a recovery
   * id proves that the voter has saved its store.
   */
  onPeerReply(from: string, { rejoinId }: PeerReply, now: number): void {
    if (rejoinId === undefined) this.state.awaited.delete(from);
    else if (this.state.awaited.has(from)) this.state.awaited.set(from, now);
    this.#giveUpOnSpareVoters(now);
  }

  /**
   * Stops waiting for voters that a quorum does not need. The time limit does not start until a quorum of
   * voters have saved their stores. No election could succeed before that point, so a voter that starts
   * before then can still take part in creating the cluster.
   */
  #giveUpOnSpareVoters(now: number): void {
    const { state } = this;
    if (state.awaited.size > this.#spare) state.endsAt = now + this.#patienceMs;
    else
      for (const { ip, isRunning } of this.awaitedVoters(now))
        if (!isRunning || now >= state.endsAt) state.awaited.delete(ip);
  }

  awaitedVoters(now: number): readonly AwaitedVoter[] {
    const silentMs = this.#intervalMs + this.#timing.requestTimeoutMs;
    return [...this.state.awaited].map(([ip, repliedAt]) => ({ ip, isRunning: now - repliedAt <= silentMs }));
  }
}
