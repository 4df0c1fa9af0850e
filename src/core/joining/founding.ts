import type { PeerReply } from '../messages.ts';
import type { Timing } from '../timing.ts';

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
   * The time at which this node stops waiting for voters that a quorum does not need. The deadline applies
   * even to a voter that is responding but has not saved its store yet.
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
   * The time between queries to the awaited voters. Waiting for the next query can delay this node's first
   * campaign. The interval is therefore shorter than the default `staggerMs`, so that the voters of a new
   * cluster still campaign in rank order.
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
   * Returns how long a candidate in the first election should wait before it requests this node's pre-vote
   * again. The result is positive only while some running voter has not yet saved its store. A candidate that
   * uses `bootstrap` may not know about that voter, so this node enforces the wait by denying the pre-vote.
   */
  delayMs(now: number): number {
    return this.awaitedVoters(now).some(({ isRunning }) => isRunning) ? this.#intervalMs : 0;
  }

  /**
   * Records a voter's reply. A voter includes `rejoinId` in its replies while it is recovering from an empty
   * store, and it replies only after its pending saves have finished. A reply without `rejoinId` therefore
   * proves that the voter has saved its store.
   */
  onPeerReply(from: string, { rejoinId }: PeerReply, now: number): void {
    if (rejoinId === undefined) this.state.awaited.delete(from);
    else if (this.state.awaited.has(from)) this.state.awaited.set(from, now);
    this.#giveUpOnSpareVoters(now);
  }

  /**
   * Stops waiting for the remaining voters once a quorum of voters have saved their stores. A voter that does
   * not respond is dropped immediately, and a running voter is dropped at the deadline `endsAt`. Until a
   * quorum has saved, that deadline keeps moving forward: no election could succeed yet, so a voter that
   * starts late can still take part in creating the cluster.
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
