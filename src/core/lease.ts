import { leaseMs, type Timing } from './timing.ts';

/**
 * A follower's promise to the leader `holder` not to vote before the time `until` (section 3, promise).
 * At startup, `holder` is null, and the node waits until any promise from before the restart has expired. A
 * promise stays in force even if the node enters a new term, loses its leader or steps down.
 */
export interface LeaderPromise {
  holder: string | null;
  /** In ms of the core's clock. */
  until: number;
}

/**
 * The state of a `Lease`. All times are in lease time, which is the monotonic clock plus `aheadMs`. Lease
 * time follows the monotonic clock or the wall clock, whichever has advanced further.
 */
export interface LeaseState {
  /** The other members. */
  others: readonly string[];
  /** The indexes of the voters in `others`. */
  voters: readonly number[];
  /** How many of the other voters the leader needs for a quorum. */
  requiredAcks: number;
  /** The send time of the latest heartbeat that each member in `others` acknowledged. */
  sentAt: number[];
  /**
   * The time at which each member in `others` last disconnected. A member's acknowledgements of heartbeats
   * sent before that time do not count.
   */
  lostAt: number[];
  /**
   * The members to which a request has failed since their latest acknowledgement. This affects the choice of a
   * successor, but not the lease.
   */
  readonly failing: Set<string>;
  /** The members whose latest reply reported a failed or hung job. It affects only the choice of a successor. */
  readonly jobFaults: Set<string>;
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
 * The lease is measured from when a heartbeat was *sent*. Each follower's promise starts later, and so
 * outlasts the lease. An expired lease stays expired for the term, regardless of late replies or clock
 * changes.
 */
export class Lease {
  readonly #timing: Timing;
  readonly state: LeaseState = {
    others: [],
    voters: [],
    requiredAcks: 0,
    sentAt: NEVER,
    lostAt: NEVER,
    failing: new Set(),
    jobFaults: new Set(),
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
    this.state.failing.clear();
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
   * Converts `now` to lease time. Lease time follows the monotonic clock or the wall clock, whichever has
   * advanced further. The `sentAt` of a heartbeat is in lease time.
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
    this.state.failing.delete(ip);
    this.#count();
  }

  /**
   * Counts the acknowledgements recorded in the lease `other`. That lease uses the same lease time, and has
   * already validated the acknowledgements.
   */
  merge(other: Lease): void {
    for (const ip of this.state.others) this.acknowledged(ip, other.sentAt(ip), Infinity);
  }

  /**
   * Discards a disconnected member's acknowledgements, because that member may now vote for another node
   * (D17).
   */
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

  /** Returns the send time of the latest heartbeat acknowledged by `ip`, or -Infinity. */
  sentAt(ip: string): number {
    return this.state.sentAt[this.state.others.indexOf(ip)] ?? -Infinity;
  }

  /**
   * Acquires the lease if a quorum has acknowledged a heartbeat in time. Returns true only from the call that
   * acquires the lease, which happens at most once per term.
   */
  tryAcquire(now: number): boolean {
    if (this.state.isGained || this.timeOf(now) >= this.state.end) return false;
    this.state.isGained = true;
    return true;
  }

  /** Whether the leader has gained a lease at any time in this term. */
  get isGained(): boolean {
    return this.state.isGained;
  }

  /**
   * Whether the lease is valid at `now`. After this method has found the lease expired, it returns false for
   * the rest of the term.
   */
  checkValid(now: number): boolean {
    if (!this.state.isGained || this.state.isOver) return false;
    this.state.isOver = this.timeOf(now) >= this.state.end;
    return !this.state.isOver;
  }

  /**
   * Returns the milliseconds left on the lease at `now`. The result is meaningful only while the lease is
   * valid.
   */
  leftMs(now: number): number {
    return this.state.end - this.timeOf(now);
  }

  /** When the lease expires unless more acknowledgements arrive, on the caller's clock. */
  get expiresAt(): number {
    return this.state.end - this.state.aheadMs;
  }

  /**
   * When the leader must step down. This is normally when the lease expires. A leader that never gained a
   * lease steps down one election timeout after winning.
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
