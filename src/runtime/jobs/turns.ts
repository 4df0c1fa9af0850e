import type { Timing } from '../../core/timing.js';

/** A job has run well if it lasted for this many election timeouts. */
const GOOD_RUN = 20;

/** A job that keeps failing after the same time has not run well, unless that time exceeds this. */
const MAX_SLOW_FAILURE_MS = 600_000;

/** Whether a job that lasted `ms` has run well, given that its previous failure came after `failedAfterMs`. */
export function isGoodRun(ms: number, failedAfterMs: number, { leaderTimeoutMs }: Timing): boolean {
  return ms > Math.max(GOOD_RUN * leaderTimeoutMs, Math.min(2 * failedAfterMs, MAX_SLOW_FAILURE_MS));
}

/** The nodes that have had their turn at a failing job, in the current round. */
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

  /** A peer that led for long may have run the job well, so a new round begins after it. */
  onLeader(ip: string, now: number): void {
    const previous = this.#current;
    const ledMs = previous === null || previous.ip === this.#self ? 0 : now - previous.since;
    if (isGoodRun(ledMs, this.#failedAfterMs, this.#timing)) this.#taken.clear();
    this.#taken.add(ip);
    this.#current = { ip, since: now };
  }

  /** @param isFirst whether the job had run well, or not at all, before this failure. That begins a new round */
  onFailure(afterMs: number, isFirst: boolean): void {
    this.#failedAfterMs = afterMs;
    if (isFirst) this.#taken.clear();
    this.#taken.add(this.#self);
  }
}
