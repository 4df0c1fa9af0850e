import type { Report } from './checks.js';
import type { Arrival } from './network.js';

/** Tolerance for floating-point error. */
const ROUNDING_MS = 0.001;

interface Bond {
  readonly holder: string;
  readonly until: number;
  /** The arrival order of the first heartbeat in an unbroken series of promises. */
  readonly since: number;
  /** The arrival order of the latest heartbeat. */
  readonly order: number;
}

/** Checks S2 by tracking, in real time, the promise that each acknowledged heartbeat implies. */
export class Promises {
  readonly #report: Report;
  readonly #clockDrift: number;
  readonly #bonds = new Map<string, Bond>();
  /** Heartbeats that were received but not yet answered. */
  readonly #waiting = new Map<Arrival, { readonly voter: string; readonly holder: string }>();
  /** For each voter and leader, the arrival order of the last disconnect. */
  readonly #released = new Map<string, number>();

  constructor(report: Report, clockDrift: number) {
    this.#report = report;
    this.#clockDrift = clockDrift;
  }

  /** Records a promise to `holder`. `promisedMs` is measured on the voter's clock. */
  acknowledged(voter: string, holder: string, { at, order }: Arrival, promisedMs: number): void {
    if (order < (this.#released.get(`${voter} ${holder}`) ?? 0)) {
      this.#bonds.delete(voter);
      return;
    }
    const until = at + promisedMs / (1 + this.#clockDrift);
    const known = this.#bonds.get(voter);
    if (known?.holder === holder) {
      const since = at <= known.until ? known.since : order;
      const newest = { until: Math.max(known.until, until), order: Math.max(known.order, order) };
      this.#bonds.set(voter, { holder, since, ...newest });
    }
    // Batching can delay a reply, so the latest arrival wins.
    else if (order > (known?.order ?? 0)) this.#bonds.set(voter, { holder, until, since: order, order });
  }

  /** Returns the voter's latest promise, which may have expired. */
  bondOf(voter: string): Pick<Bond, 'holder' | 'until'> | null {
    return this.#bonds.get(voter) ?? null;
  }

  /** A disconnect from `holder` releases the voter from its earlier promises. */
  released(voter: string, holder: string, { order }: Arrival): void {
    this.#released.set(`${voter} ${holder}`, order);
    if (this.#bonds.get(voter)?.holder === holder) this.#bonds.delete(voter);
  }

  /**
   * Checks that a vote, pre-vote or candidacy outside a transfer breaks no promise.
   *
   * @param order The request's arrival order. Promises made after it do not apply.
   */
  granted(voter: string, candidate: string, what: string, now: number, order: number = Infinity): void {
    const bond = this.#bonds.get(voter);
    if (bond === undefined || bond.holder === candidate || bond.until <= now + ROUNDING_MS) return;
    if (bond.since > order || this.#mayFollowAnother(voter, bond)) return;
    const leftMs = (bond.until - now).toFixed(1);
    this.#report('S2', voter, `${what} ${candidate} while bound to ${bond.holder} for ${leftMs} ms`);
  }

  /** Records a heartbeat whose reply is pending. */
  waits(voter: string, holder: string, arrival: Arrival): void {
    this.#waiting.set(arrival, { voter, holder });
  }

  waitsNoMore(arrival: Arrival): void {
    this.#waiting.delete(arrival);
  }

  #mayFollowAnother(voter: string, bond: Bond): boolean {
    return [...this.#waiting].some(
      ([{ order }, beat]) => beat.voter === voter && beat.holder !== bond.holder && order > bond.order,
    );
  }

  /** Checks that a node claiming leadership holds promises from a quorum. */
  leads(leader: string, voters: ReadonlySet<string>, now: number): void {
    const isBound = (voter: string): boolean => {
      const bond = this.#bonds.get(voter);
      return voter === leader || (bond?.holder === leader && bond.until > now - ROUNDING_MS);
    };
    let bound = 0;
    for (const voter of voters) if (isBound(voter)) bound++;
    const majority = Math.floor(voters.size / 2) + 1;
    if (bound < majority) this.#report('S2', leader, `leads with ${bound} of ${majority} required promises`);
  }
}
