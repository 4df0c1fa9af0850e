import { leaseMs, type Timing } from './timing.js';

/**
 * A follower's promise to vote only for `holder` before `until` (section 3, promise). At start-up `holder` is
 * null, and the node waits out any promise it made before. A promise survives a new term, the loss of the
 * leader and stepping down.
 */
export interface LeaderPromise {
  holder: string | null;
  /** In ms of the core's clock. */
  until: number;
}

/** The state of a `Lease`. All times are in lease time, which is ahead of the clock by `aheadMs`. */
export interface LeaseState {
  /** The other members, and the indexes of the voters among them. */
  others: readonly string[];
  voters: readonly number[];
  /** How many of these voters the leader needs for a quorum. */
  requiredAcks: number;
  /** For each of `others`, the send time of the latest heartbeat it acknowledged. */
  sentAt: number[];
  /** For each of `others`, when it last disconnected. Heartbeats sent before then do not count. */
  lostAt: number[];
  electedAt: number;
  majoritySentAt: number;
  end: number;
  isGained: boolean;
  isOver: boolean;
  aheadMs: number;
}

/**
 * The leader's lease. While it is valid, a quorum has promised not to elect another node, so there is no
 * second leader.
 *
 * It is measured from when a heartbeat was *sent*. Each follower's promise starts later, and so outlasts it.
 * An expired lease stays expired for the term, regardless of late replies or clock changes.
 */
export class Lease {
  readonly #timing: Timing;
  readonly state: LeaseState = {
    others: [],
    voters: [],
    requiredAcks: 0,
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
   * Resets the lease after an election, discarding all acknowledgements.
   *
   * @param others the other members
   * @param voters the voters among them
   * @param requiredAcks how many of these voters the leader needs for a quorum
   */
  begin(now: number, others: readonly string[], voters: readonly string[], requiredAcks: number): void {
    this.state.electedAt = now;
    this.state.isGained = false;
    this.state.isOver = false;
    this.state.sentAt = others.map(() => -Infinity);
    this.state.lostAt = this.state.sentAt.slice();
    this.#setMembers(others, voters, requiredAcks);
  }

  /** Applies a membership change, keeping the acknowledgements of the remaining members. */
  changeMembers(others: readonly string[], voters: readonly string[], requiredAcks: number): void {
    const places = others.map((ip) => this.state.others.indexOf(ip));
    this.state.lostAt = places.map((at) => this.state.lostAt[at] ?? -Infinity);
    this.state.sentAt = places.map((at) => this.state.sentAt[at] ?? -Infinity);
    this.#setMembers(others, voters, requiredAcks);
  }

  #setMembers(others: readonly string[], voters: readonly string[], requiredAcks: number): void {
    this.state.others = others;
    this.state.voters = voters.map((ip) => others.indexOf(ip));
    this.state.requiredAcks = requiredAcks;
    this.#count();
  }

  /**
   * Converts `now` to lease time, which follows whichever of the monotonic and wall clocks advanced further.
   * Heartbeats carry it.
   */
  timeOf(now: number): number {
    return now + this.state.aheadMs;
  }

  /** Reports that the wall clock advanced by `ms` more than the monotonic clock. */
  age(ms: number): void {
    this.state.aheadMs += ms;
  }

  /**
   * Counts an acknowledgement of the heartbeat sent at `sentAt`. Ignores unknown peers and send times in the
   * future.
   */
  acknowledged(ip: string, sentAt: number, now: number): void {
    const at = this.state.others.indexOf(ip);
    if (at < 0 || sentAt > this.timeOf(now)) return;
    if (sentAt <= (this.state.sentAt[at] as number) || sentAt <= (this.state.lostAt[at] as number)) return;
    this.state.sentAt[at] = sentAt;
    this.#count();
  }

  /**
   * Counts the acknowledgements recorded in `other`, which uses the same lease time and has validated them.
   */
  merge(other: Lease): void {
    for (const ip of this.state.others) this.acknowledged(ip, other.sentAt(ip), Infinity);
  }

  /** Discards a disconnected member's acknowledgements, because it may have dropped its promise (D17). */
  disconnected(ip: string, now: number): void {
    const at = this.state.others.indexOf(ip);
    if (at < 0) return;
    this.state.lostAt[at] = this.timeOf(now);
    this.state.sentAt[at] = -Infinity;
    this.#count();
  }

  /** The send time of the latest heartbeat acknowledged by a quorum; Infinity for a sole voter. */
  get majoritySentAt(): number {
    return this.state.majoritySentAt;
  }

  /** The send time of the latest heartbeat acknowledged by `ip`, or -Infinity. */
  sentAt(ip: string): number {
    return this.state.sentAt[this.state.others.indexOf(ip)] ?? -Infinity;
  }

  /** Returns true once per term: on the first call after a quorum has acknowledged a heartbeat in time. */
  tryAcquire(now: number): boolean {
    if (this.state.isGained || this.timeOf(now) >= this.state.end) return false;
    this.state.isGained = true;
    return true;
  }

  /** Whether this term has had a lease. */
  get isGained(): boolean {
    return this.state.isGained;
  }

  /** Whether the lease is valid at `now`. Observing it expired is final. */
  checkValid(now: number): boolean {
    if (!this.state.isGained || this.state.isOver) return false;
    this.state.isOver = this.timeOf(now) >= this.state.end;
    return !this.state.isOver;
  }

  /** Milliseconds left at `now`. Meaningful only while the lease is valid. */
  leftMs(now: number): number {
    return this.state.end - this.timeOf(now);
  }

  /** When the acknowledgements so far expire, on the caller's clock. */
  get expiresAt(): number {
    return this.state.end - this.state.aheadMs;
  }

  /**
   * When the leader must step down: at expiry, or one election timeout after winning if it never gained a
   * lease.
   */
  get stepDownDue(): number {
    if (this.state.isOver) return -Infinity;
    return this.state.isGained ? this.expiresAt : this.state.electedAt + this.#timing.leaderTimeoutMs;
  }

  /** Recomputes the expiry from the latest heartbeat acknowledged by a quorum. */
  #count(): void {
    let newest = this.state.requiredAcks > 0 ? -Infinity : Infinity;
    for (const at of this.state.voters) {
      const sentAt = this.state.sentAt[at] as number;
      if (sentAt > newest && this.#hasEnough(sentAt)) newest = sentAt;
    }
    this.state.majoritySentAt = newest;
    this.state.end = newest + leaseMs(this.#timing);
  }

  /** Whether a quorum acknowledged a heartbeat sent at or after `since`. */
  #hasEnough(since: number): boolean {
    let count = 0;
    for (const at of this.state.voters) if ((this.state.sentAt[at] as number) >= since) count++;
    return count >= this.state.requiredAcks;
  }
}

const NEVER: number[] = [];
