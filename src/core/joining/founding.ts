import type { PeerReply } from '../messages.js';
import type { Timing } from '../timing.js';

/** A voter that a new cluster is waiting for. */
export interface AwaitedVoter {
  readonly ip: string;
  /** Whether it responds, and only has to finish its startup wait. */
  readonly isRunning: boolean;
}

export interface FoundingState {
  /** The voters that are not yet known to have saved a store, and when each last replied. */
  readonly awaited: Map<string, number>;
  askDue: number;
  /** When this node stops waiting: never, unless `bootstrap` is set. */
  endsAt: number;
}

/**
 * Holds a founder's first campaign until the other voters have saved a store (section 3, first election).
 *
 * Counterexample: a and b elect a while c is still in its startup wait, and a stops. Node c cannot tell a new cluster from a
 * lost disk without a reply from a, and b cannot win without c.
 */
export class Founding {
  /** Identifies this process in its queries. */
  readonly id: number;
  readonly state: FoundingState;
  readonly #timing: Timing;
  readonly #isBootstrap: boolean;

  /** @param isBootstrap whether a quorum may start alone. The wait then covers only voters that respond, and is bounded */
  constructor(id: number, voters: readonly string[], timing: Timing, isBootstrap: boolean, now: number) {
    const { leaderTimeoutMs, requestTimeoutMs } = timing;
    this.id = id;
    this.#timing = timing;
    this.#isBootstrap = isBootstrap;
    this.state = {
      awaited: new Map(voters.map((ip) => [ip, now])),
      askDue: now + this.#intervalMs,
      // A voter that is running now needs at most its startup wait, the bootstrap grace period and two round trips.
      endsAt: isBootstrap ? now + leaderTimeoutMs + 3 * requestTimeoutMs : Infinity,
    };
  }

  /** Shorter than the default delay between ranks, so that the founders still campaign in rank order. */
  get #intervalMs(): number {
    return this.#timing.requestTimeoutMs / 2;
  }

  get isComplete(): boolean {
    return this.state.awaited.size === 0;
  }

  /** The voters to query at `now`, after giving up on those that `bootstrap` does not wait for. */
  peersToQuery(now: number): readonly string[] {
    const { state } = this;
    if (now < state.askDue) return [];
    state.askDue = now + this.#intervalMs;
    for (const { ip, isRunning } of this.awaitedVoters(now))
      if (this.#isBootstrap && (!isRunning || now >= state.endsAt)) state.awaited.delete(ip);
    return [...state.awaited.keys()];
  }

  /** A reply is sent only after all pending saves, so one without a recovery id proves that the store is saved. */
  onPeerReply(from: string, { rejoinId }: PeerReply, now: number): void {
    if (rejoinId === undefined) this.state.awaited.delete(from);
    else if (this.state.awaited.has(from)) this.state.awaited.set(from, now);
  }

  awaitedVoters(now: number): readonly AwaitedVoter[] {
    const silentMs = this.#intervalMs + this.#timing.requestTimeoutMs;
    return [...this.state.awaited].map(([ip, repliedAt]) => ({ ip, isRunning: now - repliedAt <= silentMs }));
  }
}
