import type { Clock } from '../clock.ts';

// The following delays are in election timeouts. Most elections succeed within one timeout, and need neither
// a diagnosis nor a warning.
const DIAGNOSE_AFTER = 2;
const WARN_AFTER = 5;

/**
 * How many election timeouts a node with an empty store waits for its peers' replies before it emits a
 * warning. The node queries its peers one election timeout after it starts.
 */
const FIRST_START_GRACE = 0.25;

const BACKOFF_FACTOR = 4;
const MAX_BACKOFF_MS = 3_600_000;

export interface NoLeaderHooks {
  /** Called once per election timeout while an election is overdue. */
  readonly diagnose?: () => void;
  /**
   * Whether a new cluster is waiting for a node that does not respond. If so, the warning is emitted without
   * the usual delay.
   */
  readonly isFirstStartBlocked?: () => boolean;
  /** Whether a call to a peer has failed or been rejected, so that a warning can name the cause. */
  readonly hasFailedCall?: () => boolean;
  readonly warn: () => void;
}

/**
 * Tracks how long groups have had no leader, with one timer and one warning for all of them. A `RaftNode` is
 * treated as a single group.
 */
export class NoLeaderWatch {
  readonly #clock: Clock;
  readonly #timeoutMs: number;
  readonly #hooks: NoLeaderHooks;
  /**
   * When each group lost its leader, oldest first. The times are values of `#tick`, which counts election
   * timeouts.
   */
  readonly #lostAt = new Map<string, number>();
  #tick = 0;
  #backoff = WARN_AFTER;
  #quietUntil = 0;
  #cancel: (() => void) | null = null;
  #cancelGrace: (() => void) | null = null;

  constructor(clock: Clock, timeoutMs: number, hooks: NoLeaderHooks) {
    this.#clock = clock;
    this.#timeoutMs = timeoutMs;
    this.#hooks = hooks;
  }

  /** The groups without a leader, longest wait first. */
  get groups(): readonly string[] {
    return [...this.#lostAt.keys()];
  }

  add(group = ''): void {
    if (!this.#lostAt.has(group)) this.#lostAt.set(group, this.#tick);
    if (this.#cancel === null) this.#schedule();
  }

  delete(group: string): void {
    this.#lostAt.delete(group);
    if (this.#lostAt.size === 0) this.clear();
  }

  clear(): void {
    this.#lostAt.clear();
    this.#cancel?.();
    this.#cancel = null;
    this.#cancelGrace?.();
    this.#backoff = WARN_AFTER;
    this.#quietUntil = 0;
  }

  /** Whether a group has waited for longer than an election takes. */
  get isOverdue(): boolean {
    return this.#longestWait >= DIAGNOSE_AFTER;
  }

  get #longestWait(): number {
    const [oldest = this.#tick] = this.#lostAt.values();
    return this.#tick - oldest;
  }

  #schedule(): void {
    this.#cancel = this.#clock.setTimer(() => this.#onTick(), this.#timeoutMs);
  }

  #onTick(): void {
    this.#tick++;
    this.#schedule();
    if (this.isOverdue) this.#hooks.diagnose?.();
    if (this.#tick < this.#quietUntil) return;
    if (this.#longestWait >= WARN_AFTER) this.#warn();
    else if (this.#hooks.isFirstStartBlocked?.())
      this.#cancelGrace = this.#clock.setTimer(() => {
        if (this.#hooks.isFirstStartBlocked?.()) this.#warnEarly();
      }, FIRST_START_GRACE * this.#timeoutMs);
  }

  /** An early warning replaces the regular warning only if it can name a cause. */
  #warnEarly(): void {
    if (this.#hooks.hasFailedCall?.()) this.#warn();
    else {
      this.#quietUntil = this.#tick + WARN_AFTER - this.#longestWait;
      this.#hooks.warn();
    }
  }

  #warn(): void {
    this.#backoff = Math.min(BACKOFF_FACTOR * this.#backoff, MAX_BACKOFF_MS / this.#timeoutMs);
    this.#quietUntil = this.#tick + this.#backoff;
    this.#hooks.warn();
  }
}
