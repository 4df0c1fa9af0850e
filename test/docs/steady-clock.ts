// This module is preloaded into a program. It hides machine stalls from the program's clocks, so that a busy
// machine cannot make a lease expire or a request time out.

/**
 * How often the real clock is sampled. If two samples are more than `STALL_MS` apart, the excess counts as a
 * stall.
 */
const SAMPLE_MS = 10;
const STALL_MS = 50;

const realNow = performance.now.bind(performance);
const realSetTimeout = globalThis.setTimeout;
let last = realNow();
let stalledMs = 0;

function steadyNow(): number {
  const real = realNow();
  stalledMs += Math.max(0, real - last - STALL_MS);
  last = real;
  return real - stalledMs;
}

const wallAtZero = Date.now() - steadyNow();
setInterval(steadyNow, SAMPLE_MS).unref();
performance.now = steadyNow;
Date.now = () => Math.floor(wallAtZero + steadyNow());
globalThis.setTimeout = ((run: () => void, ms = 0) => {
  // Allow 1 ms, because Node's timers can fire that much early.
  const due = steadyNow() + ms - 1;
  const timer = realSetTimeout(() => (steadyNow() < due ? timer.refresh() : run()), ms);
  return timer;
}) as typeof setTimeout;

export {};
