import { checkOption } from './errors.js';

/** The times of the protocol, in ms (section 3, times). */
export interface Timing {
  /** H: how often a leader sends a beat, in ms. More than 0. @default leaderTimeoutMs / 5 */
  readonly heartbeatMs: number;
  /** L: after how many ms without a beat a follower may elect another leader. At least 10. @default 500 */
  readonly leaderTimeoutMs: number;
  /** R: the most random ms to add before a lost election is tried again. At least 0. @default leaderTimeoutMs / 5 */
  readonly randomMs: number;
  /**
   * After how many ms the next follower stands for election if the one before it did not win; allow a few round trips. At least
   * 0. @default requestTimeoutMs
   */
  readonly staggerMs: number;
  /** The longest round trip, in ms. Above 0, at most a tenth of `leaderTimeoutMs`. @default leaderTimeoutMs / 10 */
  readonly requestTimeoutMs: number;
  /**
   * How far a clock may run too fast or too slow, as a fraction: 0.05 is 5 %. If a clock is worse, two peers can lead at once.
   * From 0 to below 0.5. @default 0.05
   */
  readonly clockDrift: number;
}

/** `leaderTimeoutMs` of the preset `lan`. */
const DEFAULT_LEADER_TIMEOUT_MS = 500;

/**
 * Fills in the defaults, and checks each time and whether they fit together. The result is frozen; passing it in again returns
 * it as it is.
 *
 * @throws RaftError `BAD_OPTION` naming the option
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
 * How many ms a lease runs, from the sending of an acknowledged beat: L(1 - rho)/(1 + rho), where rho is `clockDrift`. It is
 * shorter than L, so that it ends before any follower's promise even if the clocks drift apart.
 */
export function leaseMs(timing: Timing): number {
  return (timing.leaderTimeoutMs * (1 - timing.clockDrift)) / (1 + timing.clockDrift);
}

function checkTogether(timing: Timing): void {
  const { heartbeatMs, requestTimeoutMs, leaderTimeoutMs } = timing;
  // The two forms round differently, and the default must pass for a fractional timeout too.
  const isShort = requestTimeoutMs <= leaderTimeoutMs / 10 || requestTimeoutMs * 10 <= leaderTimeoutMs;
  const tenth = `at most a tenth of leaderTimeoutMs (${leaderTimeoutMs})`;
  checkOption('requestTimeoutMs', isShort, tenth, requestTimeoutMs);
  // A lease must outlast two beats and a request.
  const most = (leaseMs(timing) - requestTimeoutMs) / 2;
  const fitting = `less than ${Math.floor(most)} with this leaderTimeoutMs and clockDrift`;
  checkOption('heartbeatMs', heartbeatMs < most, fitting, heartbeatMs);
}

/** The longest time in ms that a timer can wait, and that a message may carry: 2^31 - 1. */
export const MAX_MS = 2_147_483_647;

function inRange(name: keyof Timing, value: unknown, min: number, max: number = MAX_MS): void {
  const lower = min === Number.MIN_VALUE ? 'more than 0' : `at least ${min}`;
  const isInRange = typeof value === 'number' && value >= min && value <= max;
  checkOption(name, isInRange, `a number, ${lower} and at most ${max}`, value);
}

const RESOLVED = new WeakSet<Partial<Timing>>();
