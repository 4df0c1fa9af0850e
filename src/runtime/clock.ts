import { MAX_MS } from '../core/timing.ts';

/** The source of time and timers. Replace it to run on virtual time. */
export interface Clock {
  /** Monotonic time, in ms. */
  now(): number;
  /** Wall clock time, in ms since the epoch. It may jump. */
  wallNow(): number;
  /** Schedules one call to `run` in about `ms` milliseconds. Returns a function that cancels the call. */
  setTimer(run: () => void, ms: number): () => void;
  /** Schedules one call to `run` after pending I/O has been processed, like `setImmediate`. */
  afterMail(run: () => void): void;
}

/** The real clock, in Node.js or a browser. */
export const systemClock: Clock = {
  now: () => performance.now(),
  wallNow: () => Date.now(),
  setTimer(run, ms) {
    let timer: ReturnType<typeof setTimeout>;
    // Split long delays, because `setTimeout` fires immediately if the delay exceeds MAX_MS. Some delays are
    // a multiple of an option, so they can exceed MAX_MS even if the option is valid.
    const wait = (leftMs: number): void => {
      timer = leftMs > MAX_MS ? setTimeout(() => wait(leftMs - MAX_MS), MAX_MS) : setTimeout(run, leftMs);
    };
    wait(ms);
    return () => clearTimeout(timer);
  },
  afterMail(run) {
    // In Node.js, `setImmediate` runs right after the poll phase has read the sockets.
    const { setImmediate = setTimeout } = globalThis as { setImmediate?: (run: () => void) => unknown };
    setImmediate(run);
  },
};

/** The wall clock has a resolution of 1 ms, so differences up to this size are noise. */
const JITTER_MS = 2;

/**
 * Returns a monotonic time function that detects system suspend. The monotonic clock may stop during a
 * suspend, which would stretch a lease (see "Lease" in protocol.md). Whenever the wall clock has advanced
 * further than the monotonic clock, `onJump` receives the difference in ms.
 */
export function suspendAwareNow(clock: Clock, onJump: (ms: number) => void): () => number {
  let offsetMs = -clock.now() + clock.wallNow();
  // A GC pause between two clock reads must not look like a jump. The monotonic clock is therefore read both
  // before and after the wall clock. Backward jumps are measured against the first read, and forward jumps
  // against the second.
  return () => {
    const before = clock.now();
    const wall = clock.wallNow();
    // Reset the offset after a backward jump, so that the jump cannot hide a later suspend of the machine.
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
