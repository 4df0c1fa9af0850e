import type { Failure } from './failure.ts';

export const POLL_MS = 1_000;
/** So many polls in a row may fail at full speed, because a load balancer may have a few dead instances. */
const FREE_FAILURES = 3;
const MAX_OUTAGE_MS = 15_000;
const REFUSED_MS = 5_000;
const RATE_LIMITED_MS = 15_000;
/** A 503 that recurs within so many successful polls is taken for a rate limit. */
const RECURRENCE_POLLS = 60;
const MAX_REFUSED_MS = 60_000;
const MAX_RETRY_AFTER_MS = 3_600_000;

/** Decides how long the page waits between polls. */
export class Backoff {
  /** A rate limit raises this for good, or the page would use up the user's next allowance too. */
  #intervalMs = POLL_MS;
  #failures = 0;
  /** A proxy's 503 may be an outage or nginx's rate limit. Only a limit keeps coming back. */
  #successesSince503 = Infinity;
  /** The wait after a recurring 503. It stays well above the limit at first, which leaves room for an action. */
  #recoveryMs = 0;

  afterSuccess(): number {
    this.#failures = 0;
    this.#successesSince503++;
    const delayMs = Math.max(this.#intervalMs, this.#recoveryMs);
    this.#recoveryMs = Math.max(0, this.#recoveryMs - POLL_MS);
    return delayMs;
  }

  /** Returns Infinity if only the user can help. Each request without a sign-in may set another cookie. */
  afterFailure({ kind, status, code, retryAfterMs = 0 }: Failure): number {
    if (kind === 'token' || kind === 'signIn') return Infinity;
    const failures = ++this.#failures;
    if (status === 503 && code === undefined && failures === 1) {
      if (this.#successesSince503 < RECURRENCE_POLLS) this.#recoveryMs = RATE_LIMITED_MS;
      this.#successesSince503 = 0;
    }
    if (kind === 'rateLimit')
      this.#intervalMs = Math.min(Math.max(2 * this.#intervalMs, RATE_LIMITED_MS), MAX_REFUSED_MS);
    const delayMs =
      kind === 'outage'
        ? Math.min(POLL_MS * 2 ** (failures - FREE_FAILURES), MAX_OUTAGE_MS)
        : Math.min(REFUSED_MS * 2 ** (failures - 1), MAX_REFUSED_MS);
    return Math.max(this.#intervalMs, delayMs, Math.min(retryAfterMs, MAX_RETRY_AFTER_MS));
  }
}
