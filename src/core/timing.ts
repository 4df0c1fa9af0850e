import { checkOption } from './errors.ts';

/** The protocol's timing parameters (section 3, times). */
export interface Timing {
  /**
   * The heartbeat interval in milliseconds. Must be positive, and two intervals plus `requestTimeoutMs` must
   * fit within the lease.
   * @default leaderTimeoutMs / 5
   */
  readonly heartbeatMs: number;
  /**
   * The election timeout: how many milliseconds a follower waits without a heartbeat before failover can
   * start. At least 10.
   * @default 500
   */
  readonly leaderTimeoutMs: number;
  /**
   * The maximum jitter added before retrying an election, in milliseconds. At least 0. The jitter grows if
   * elections keep failing.
   * @default leaderTimeoutMs / 5
   */
  readonly randomMs: number;
  /**
   * The delay between successive followers' campaigns, in milliseconds. At least 0; allow a few round trips
   * to avoid split votes.
   *
   * @default requestTimeoutMs, or 0.3 election timeouts with the `service` preset
   */
  readonly staggerMs: number;
  /**
   * The longest expected round trip, in milliseconds. It paces retries and is not a deadline: requests time
   * out after one lease duration. Must be positive and at most a tenth of `leaderTimeoutMs`.
   *
   * @default leaderTimeoutMs / 10
   */
  readonly requestTimeoutMs: number;
  /**
   * The maximum error in any node's clock rate, as a fraction from 0 to 0.499. A clock that drifts more than
   * this can cause split brain.
   *
   * @default 0.05
   */
  readonly clockDrift: number;
}

/** The default election timeout, which is the same as in the `lan` preset. */
const DEFAULT_LEADER_TIMEOUT_MS = 500;

/**
 * Applies defaults and validates the timing. The result is frozen, and resolving it again returns the same
 * object.
 *
 * @throws RaftError `BAD_OPTION` naming the invalid option
 */
export function resolveTiming(given: Partial<Timing> = {}): Timing {
  if (RESOLVED.has(given)) return given as Timing;
  const { leaderTimeoutMs = DEFAULT_LEADER_TIMEOUT_MS, clockDrift = 0.05 } = given;
  inRange('leaderTimeoutMs', leaderTimeoutMs, 10);
  const { heartbeatMs = leaderTimeoutMs / 5, randomMs = leaderTimeoutMs / 5 } = given;
  const { requestTimeoutMs = leaderTimeoutMs / 10 } = given;
  const { staggerMs = requestTimeoutMs } = given;
  inRange('heartbeatMs', heartbeatMs, Number.MIN_VALUE);
  inRange('randomMs', randomMs, 0);
  inRange('requestTimeoutMs', requestTimeoutMs, Number.MIN_VALUE);
  inRange('staggerMs', staggerMs, 0);
  inRange('clockDrift', clockDrift, 0, 0.499);
  const timing = { heartbeatMs, leaderTimeoutMs, randomMs, staggerMs, requestTimeoutMs, clockDrift };
  checkTogether(timing);
  RESOLVED.add(Object.freeze(timing));
  return timing;
}

/**
 * Returns the lease duration in milliseconds, measured from when an acknowledged heartbeat was sent. The
 * duration is the election timeout minus a margin for `clockDrift`. The lease therefore expires before a
 * follower may vote for another node, even if the leader's clock is slow and the follower's clock is fast.
 */
export function leaseMs(timing: Timing): number {
  return (timing.leaderTimeoutMs * (1 - timing.clockDrift)) / (1 + timing.clockDrift);
}

function checkTogether(timing: Timing): void {
  const { heartbeatMs, requestTimeoutMs, leaderTimeoutMs } = timing;
  // Accept the value if either comparison passes, because the two comparisons have different rounding errors.
  // The default `requestTimeoutMs` must pass even if `leaderTimeoutMs` is fractional.
  const isShort = requestTimeoutMs <= leaderTimeoutMs / 10 || requestTimeoutMs * 10 <= leaderTimeoutMs;
  const tenth = `at most a tenth of leaderTimeoutMs (${leaderTimeoutMs})`;
  checkOption('requestTimeoutMs', isShort, tenth, requestTimeoutMs);
  // The lease must survive one lost heartbeat: two intervals plus a round trip.
  const most = (leaseMs(timing) - requestTimeoutMs) / 2;
  const fitting = `less than ${Math.floor(most)} with this leaderTimeoutMs and clockDrift`;
  checkOption('heartbeatMs', heartbeatMs < most, fitting, heartbeatMs);
}

/** The maximum duration for timers and message fields, in milliseconds: 2^31 - 1. */
export const MAX_MS = 2_147_483_647;

function inRange(name: keyof Timing, value: unknown, min: number, max: number = MAX_MS): void {
  const lower = min === Number.MIN_VALUE ? 'more than 0' : `at least ${min}`;
  const isInRange = typeof value === 'number' && value >= min && value <= max;
  checkOption(name, isInRange, `a number, ${lower} and at most ${max}`, value);
}

const RESOLVED = new WeakSet<Partial<Timing>>();
