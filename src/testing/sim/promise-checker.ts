import type { Report } from './checks.ts';
import type { Arrival } from './network.ts';

/** Tolerance for floating-point error. */
const ROUNDING_MS = 0.001;

/** A voter's promise to the leader `holder` not to vote before `until`. */
interface VotePromise {
  readonly holder: string;
  readonly until: number;
  /**
   * The arrival number (`Arrival.order`) of the heartbeat that began the voter's current unbroken period of
   * support for this leader.
   */
  readonly since: number;
  /** The arrival number (`Arrival.order`) of the latest heartbeat. */
  readonly order: number;
}

/**
 * Checks the leases that prevent split brain (S2). A voter that acknowledges a heartbeat promises not to
 * elect another leader for a while, and this class tracks those promises in real time.
 */
export class PromiseChecker {
  readonly #report: Report;
  readonly #clockDrift: number;
  readonly #promises = new Map<string, VotePromise>();
  /** Heartbeats that were received but not yet answered. */
  readonly #waiting = new Map<Arrival, { readonly voter: string; readonly holder: string }>();
  /** For each pair of a voter and a leader, the arrival number (`Arrival.order`) of their last disconnect. */
  readonly #released = new Map<string, number>();

  constructor(report: Report, clockDrift: number) {
    this.#report = report;
    this.#clockDrift = clockDrift;
  }

  /** Records the voter's promise to `holder`. `promisedMs` is measured on the voter's clock. */
  onAcknowledged(voter: string, holder: string, { at, order }: Arrival, promisedMs: number): void {
    if (order < (this.#released.get(`${voter} ${holder}`) ?? 0)) {
      this.#promises.delete(voter);
      return;
    }
    const until = at + promisedMs / (1 + this.#clockDrift);
    const known = this.#promises.get(voter);
    if (known?.holder === holder) {
      const since = at <= known.until ? known.since : order;
      const newest = { until: Math.max(known.until, until), order: Math.max(known.order, order) };
      this.#promises.set(voter, { holder, since, ...newest });
    }
    // Batching can reorder replies. If the voter has acknowledged two leaders, count the voter as supporting
    // only the leader whose heartbeat arrived last.
    else if (order > (known?.order ?? 0)) this.#promises.set(voter, { holder, until, since: order, order });
  }

  /** Returns the voter's latest promise not to elect another leader. The promise may have expired. */
  promiseOf(voter: string): Pick<VotePromise, 'holder' | 'until'> | null {
    return this.#promises.get(voter) ?? null;
  }

  /**
   * Records that the voter's connection to `holder` closed, so the voter may elect another leader even though
   * it has acknowledged heartbeats from `holder`.
   */
  onDisconnected(voter: string, holder: string, { order }: Arrival): void {
    this.#released.set(`${voter} ${holder}`, order);
    if (this.#promises.get(voter)?.holder === holder) this.#promises.delete(voter);
  }

  /**
   * Checks that a vote, pre-vote or candidacy does not break the voter's promise to support its leader. This
   * method is not called for a leadership transfer.
   *
   * @param order The request's arrival number. The check ignores heartbeats that arrived after the request.
   */
  checkVote(voter: string, candidate: string, what: string, now: number, order: number = Infinity): void {
    const promise = this.#promises.get(voter);
    if (promise === undefined || promise.until <= now + ROUNDING_MS) return;
    if (promise.since > order || this.#mayFollowAnother(voter, promise)) return;
    const leftMs = (promise.until - now).toFixed(1);
    this.#report('S2', voter, `${what} ${candidate} while bound to ${promise.holder} for ${leftMs} ms`);
  }

  /** Records a heartbeat whose reply is pending. */
  onHeartbeatReceived(voter: string, holder: string, arrival: Arrival): void {
    this.#waiting.set(arrival, { voter, holder });
  }

  onReplied(arrival: Arrival): void {
    this.#waiting.delete(arrival);
  }

  #mayFollowAnother(voter: string, promise: VotePromise): boolean {
    return [...this.#waiting].some(
      ([{ order }, beat]) => beat.voter === voter && beat.holder !== promise.holder && order > promise.order,
    );
  }

  /** Checks that a quorum of voters has promised not to replace the node that claims leadership. */
  checkLease(leader: string, voters: ReadonlySet<string>, now: number): void {
    const isBound = (voter: string): boolean => {
      const promise = this.#promises.get(voter);
      return voter === leader || (promise?.holder === leader && promise.until > now - ROUNDING_MS);
    };
    let bound = 0;
    for (const voter of voters) if (isBound(voter)) bound++;
    const majority = Math.floor(voters.size / 2) + 1;
    if (bound < majority) this.#report('S2', leader, `leads with ${bound} of ${majority} required promises`);
  }
}
