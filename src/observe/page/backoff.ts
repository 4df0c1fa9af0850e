import type { Failure } from './failure.js';

export const POLL_MS = 1_000;
/** So many polls in a row may fail at full speed, because a load balancer may have a few dead instances. */
const FREE_FAILURES = 3;
const MAX_OUTAGE_MS = 15_000;
const REFUSED_MS = 5_000;
const RATE_LIMITED_MS = 15_000;
const RECOVERY_FACTOR = 0.9;
const MAX_REFUSED_MS = 60_000;
const MAX_RETRY_AFTER_MS = 3_600_000;

/** Decides how long the page waits between polls. */
export class Backoff {
  /** A rate limit raises this for good, or the page would use up the user's next allowance too. */
  #intervalMs = POLL_MS;
  #failures = 0;
  /**
   * A proxy's 503 may be an outage or nginx's rate limit. Only a limit keeps coming back, so this wait doubles with
   * each series of failures, and shrinks with each success.
   */
  #recoveryMs = POLL_MS;

  afterSuccess(): number {
    this.#failures = 0;
    const delayMs = Math.max(this.#intervalMs, Math.round(this.#recoveryMs / POLL_MS) * POLL_MS);
    this.#recoveryMs = Math.max(POLL_MS, this.#recoveryMs * RECOVERY_FACTOR);
    return delayMs;
  }

  /** Returns Infinity if only the user can help. Each request without a sign-in may set another cookie. */
  afterFailure({ kind, status, code, retryAfterMs = 0 }: Failure): number {
    if (kind === 'token' || kind === 'signIn') return Infinity;
    const failures = ++this.#failures;
    if (status === 503 && code === undefined && failures === 1)
      this.#recoveryMs = Math.min(2 * this.#recoveryMs, RATE_LIMITED_MS);
    if (kind === 'rateLimit')
      this.#intervalMs = Math.min(Math.max(2 * this.#intervalMs, RATE_LIMITED_MS), MAX_REFUSED_MS);
    const delayMs =
      kind === 'outage'
        ? Math.min(POLL_MS * 2 ** (failures - FREE_FAILURES), MAX_OUTAGE_MS)
        : Math.min(REFUSED_MS * 2 ** (failures - 1), MAX_REFUSED_MS);
    return Math.max(this.#intervalMs, delayMs, Math.min(retryAfterMs, MAX_RETRY_AFTER_MS));
  }
}
