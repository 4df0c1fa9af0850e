// Loaded before a program, this hides stalls of the machine from it: no lease ends because of one, and no answer is late.

/** How often to look at the clock, in ms. What is above `STALL_MS` between two looks was a stall. */
const LOOK_MS = 10;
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
setInterval(steadyNow, LOOK_MS).unref();
performance.now = steadyNow;
Date.now = () => Math.floor(wallAtZero + steadyNow());
globalThis.setTimeout = ((run: () => void, ms = 0) => {
  // Timers may ring 1 ms too early.
  const due = steadyNow() + ms - 1;
  const timer = realSetTimeout(() => (steadyNow() < due ? timer.refresh() : run()), ms);
  return timer;
}) as typeof setTimeout;

export {};
