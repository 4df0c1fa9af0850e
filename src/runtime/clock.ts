import { MAX_MS } from '../core/timing.js';

/** Time and timers, so that a simulator can bring its own. */
export interface Clock {
  /** The time in ms of a clock that never jumps. */
  now(): number;
  /** The time in ms since 1970, by the wall clock, which may jump. */
  wallNow(): number;
  /** Calls `run` once, after about `ms`. Returns a function that cancels it. */
  setTimer(run: () => void, ms: number): () => void;
  /** Calls `run` once, after all messages that have already arrived. */
  afterMail(run: () => void): void;
}

/** The clock of the host: Node or a browser. */
export const systemClock: Clock = {
  now: () => performance.now(),
  wallNow: () => Date.now(),
  setTimer(run, ms) {
    let timer: ReturnType<typeof setTimeout>;
    // `setTimeout` fires at once if the delay exceeds MAX_MS, and a multiple of a valid option can.
    const wait = (leftMs: number): void => {
      timer = leftMs > MAX_MS ? setTimeout(() => wait(leftMs - MAX_MS), MAX_MS) : setTimeout(run, leftMs);
    };
    wait(ms);
    return () => clearTimeout(timer);
  },
  afterMail(run) {
    // In Node `setImmediate` runs after the sockets were read once. That is exactly what is needed.
    const { setImmediate = setTimeout } = globalThis as { setImmediate?: (run: () => void) => unknown };
    setImmediate(run);
  },
};

/** Smaller differences come from the resolution of the wall clock (1 ms), not from a suspended host. */
const JITTER_MS = 2;

/**
 * Returns a function that reads the monotonic clock, in ms. It notices when the wall clock runs ahead of it: while a host is suspended, its
 * monotonic clock may stand still (section 3, lease). Then it calls `gained` with the ms that the wall clock has gained since the last call.
 */
export function suspendAwareNow(clock: Clock, onJump: (ms: number) => void): () => number {
  let offsetMs = -clock.now() + clock.wallNow();
  // A pause between two readings, as for a garbage collection, is neither a gain nor a loss. So a loss goes by the reading before that of
  // the wall clock, and a gain by one after it.
  return () => {
    const before = clock.now();
    const wall = clock.wallNow();
    // After the wall clock is set back, count from its new time, so that what it gains afterwards counts in full.
    offsetMs = Math.min(offsetMs, wall - before);
    if (wall - before - offsetMs <= JITTER_MS) return before;
    const now = clock.now();
    const gainedMs = wall - now - offsetMs;
    if (gainedMs > JITTER_MS) {
      offsetMs = wall - now;
      onJump(gainedMs);
    }
    return now;
  };
}
