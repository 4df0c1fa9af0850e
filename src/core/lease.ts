import { leaseMs, type Timing } from './timing.js';

/**
 * A follower's promise to vote for nobody but `holder` before `until` (section 3, promise). After a start `holder` is null: the
 * peer waits in case it made a promise before. New terms, a lost leader and stepping down do not end a promise.
 */
export interface LeaderPromise {
  holder: string | null;
  /** In ms of the core's clock. */
  until: number;
}

/** The state of a `Lease`. All times are in lease time, which is ahead of the clock by `aheadMs`. */
export interface LeaseState {
  /** The other members, and the positions among them of those that vote. */
  others: readonly string[];
  voters: readonly number[];
  /** How many of these voters make a majority with the leader. */
  needed: number;
  /** For each of `others`: when the newest beat was sent that it acknowledged. */
  sentAt: number[];
  /** For each of `others`: when its connection was last lost. Beats that were sent before do not count. */
  lostAt: number[];
  electedAt: number;
  majoritySentAt: number;
  end: number;
  isGained: boolean;
  isOver: boolean;
  aheadMs: number;
}

/**
 * The leader's lease. While it runs, a majority has promised to elect nobody else, so there is no second leader.
 *
 * It is counted from the time at which a beat was *sent*. Each follower's promise starts later than that, and so outlasts the
 * lease. Once a lease has ended it stays so for the term, whatever arrives later and whatever clocks do.
 */
export class Lease {
  readonly #timing: Timing;
  readonly state: LeaseState = {
    others: [],
    voters: [],
    needed: 0,
    sentAt: NEVER,
    lostAt: NEVER,
    electedAt: -Infinity,
    majoritySentAt: -Infinity,
    end: -Infinity,
    isGained: false,
    isOver: false,
    aheadMs: 0,
  };

  /** @param aheadMs how far lease time is ahead of the clock */
  constructor(timing: Timing, aheadMs: number = 0) {
    this.#timing = timing;
    this.state.aheadMs = aheadMs;
  }

  /**
   * Begins anew after an election: nobody has acknowledged anything yet.
   *
   * @param others the other members
   * @param voters those of them that vote
   * @param needed how many of these voters make a majority with the leader
   */
  begin(now: number, others: readonly string[], voters: readonly string[], needed: number): void {
    this.state.electedAt = now;
    this.state.isGained = false;
    this.state.isOver = false;
    this.state.sentAt = others.map(() => -Infinity);
    this.state.lostAt = this.state.sentAt.slice();
    this.#setMembers(others, voters, needed);
  }

  /** Changes the members. The acknowledgements of those that remain still count. */
  changeMembers(others: readonly string[], voters: readonly string[], needed: number): void {
    const places = others.map((ip) => this.state.others.indexOf(ip));
    this.state.lostAt = places.map((at) => this.state.lostAt[at] ?? -Infinity);
    this.state.sentAt = places.map((at) => this.state.sentAt[at] ?? -Infinity);
    this.#setMembers(others, voters, needed);
  }

  #setMembers(others: readonly string[], voters: readonly string[], needed: number): void {
    this.state.others = others;
    this.state.voters = voters.map((ip) => others.indexOf(ip));
    this.state.needed = needed;
    this.#count();
  }

  /**
   * `now` in lease time, which follows the monotonic or the wall clock, whichever advanced further. Beats are stamped with it.
   */
  timeOf(now: number): number {
    return now + this.state.aheadMs;
  }

  /** Reports that the wall clock advanced by `ms` more than the monotonic clock. */
  age(ms: number): void {
    this.state.aheadMs += ms;
  }

  /** Counts the acknowledgement of the beat that was sent at `sentAt`. Ignores strangers, and beats that were never sent. */
  acknowledged(ip: string, sentAt: number, now: number): void {
    const at = this.state.others.indexOf(ip);
    if (at < 0 || sentAt > this.timeOf(now)) return;
    if (sentAt <= (this.state.sentAt[at] as number) || sentAt <= (this.state.lostAt[at] as number)) return;
    this.state.sentAt[at] = sentAt;
    this.#count();
  }

  /** Counts the acknowledgements recorded in `other`, which uses the same lease time and has validated them. */
  merge(other: Lease): void {
    for (const ip of this.state.others) this.acknowledged(ip, other.sentAt(ip), Infinity);
  }

  /** Ignores what a member has acknowledged: its connection is lost, so it may have dropped its promise (D17). */
  disconnected(ip: string, now: number): void {
    const at = this.state.others.indexOf(ip);
    if (at < 0) return;
    this.state.lostAt[at] = this.timeOf(now);
    this.state.sentAt[at] = -Infinity;
    this.#count();
  }

  /** When the newest beat was sent that a majority acknowledged; infinity if the leader is the only voter. */
  get majoritySentAt(): number {
    return this.state.majoritySentAt;
  }

  /** When the newest beat was sent that `ip` acknowledged; minus infinity if there is none. */
  sentAt(ip: string): number {
    return this.state.sentAt[this.state.others.indexOf(ip)] ?? -Infinity;
  }

  /** Returns true once a term: at the first call after a majority has acknowledged a beat in time. */
  gains(now: number): boolean {
    if (this.state.isGained || this.timeOf(now) >= this.state.end) return false;
    this.state.isGained = true;
    return true;
  }

  /** Whether this term has had a lease. */
  get isGained(): boolean {
    return this.state.isGained;
  }

  /** Whether the lease runs at `now`. Once it has ended it stays so. */
  lasts(now: number): boolean {
    if (!this.state.isGained || this.state.isOver) return false;
    this.state.isOver = this.timeOf(now) >= this.state.end;
    return !this.state.isOver;
  }

  /** How many ms are left at `now`. Call it only while the lease runs. */
  leftMs(now: number): number {
    return this.state.end - this.timeOf(now);
  }

  /** When the acknowledgements so far expire, on the caller's clock. */
  get expiresAt(): number {
    return this.state.end - this.state.aheadMs;
  }

  /** When the leader must step down: at the end of the lease, or L after the election if it never got one. */
  get stepDownDue(): number {
    if (this.state.isOver) return -Infinity;
    return this.state.isGained ? this.expiresAt : this.state.electedAt + this.#timing.leaderTimeoutMs;
  }

  /** Finds the newest beat that enough voters acknowledged. It runs for each answer, so it does not allocate. */
  #count(): void {
    let newest = this.state.needed > 0 ? -Infinity : Infinity;
    for (const at of this.state.voters) {
      const sentAt = this.state.sentAt[at] as number;
      if (sentAt > newest && this.#hasEnough(sentAt)) newest = sentAt;
    }
    this.state.majoritySentAt = newest;
    this.state.end = newest + leaseMs(this.#timing);
  }

  /** Whether enough voters acknowledged a beat that was sent at `since` or later. */
  #hasEnough(since: number): boolean {
    let count = 0;
    for (const at of this.state.voters) if ((this.state.sentAt[at] as number) >= since) count++;
    return count >= this.state.needed;
  }
}

const NEVER: number[] = [];
