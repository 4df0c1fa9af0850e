import type { Timing } from '../../core/timing.js';

/** A run counts as successful after it has lasted for this many election timeouts. */
const GOOD_RUN = 20;

/**
 * The longest time that a run may need to last to count as successful after a failure. Below this cap, the
 * run must last twice as long as the failed run did.
 */
const MAX_SLOW_FAILURE_MS = 600_000;

/**
 * Whether a run that lasted `ms` counts as successful. `failedAfterMs` is how long the previous failed run
 * lasted.
 */
export function isGoodRun(ms: number, failedAfterMs: number, { leaderTimeoutMs }: Timing): boolean {
  return ms > Math.max(GOOD_RUN * leaderTimeoutMs, Math.min(2 * failedAfterMs, MAX_SLOW_FAILURE_MS));
}

/**
 * Tracks which nodes have tried a failing job in the current round. A failing job moves from node to node in
 * rounds, and each node gets one turn as the leader per round.
 */
export class Turns {
  readonly #self: string;
  readonly #timing: Timing;
  readonly #taken = new Set<string>();
  #current: { readonly ip: string; readonly since: number } | null = null;
  #failedAfterMs = 0;

  constructor(self: string, timing: Timing) {
    this.#self = self;
    this.#timing = timing;
  }

  has(ip: string): boolean {
    return this.#taken.has(ip);
  }

  /**
   * Records that a new leader has had its turn in this round. If the previous leader was a peer, and led for
   * long enough that the job must have succeeded, a new round begins.
   */
  onLeader(ip: string, now: number): void {
    const previous = this.#current;
    const ledMs = previous === null || previous.ip === this.#self ? 0 : now - previous.since;
    if (isGoodRun(ledMs, this.#failedAfterMs, this.#timing)) this.#taken.clear();
    this.#taken.add(ip);
    this.#current = { ip, since: now };
  }

  /**
   * @param isFirst whether this is the job's first failure since it last ran successfully. If so, a new round
   *   begins
   */
  onFailure(afterMs: number, isFirst: boolean): void {
    this.#failedAfterMs = afterMs;
    if (isFirst) this.#taken.clear();
    this.#taken.add(this.#self);
  }
}
