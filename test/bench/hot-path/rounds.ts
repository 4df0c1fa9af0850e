import { median } from '../statistics.ts';

/**
 * A microbenchmark. Each case has its own loop, so that JIT feedback from one case does not affect another.
 */
export interface Case {
  readonly name: string;
  readonly run: (times: number) => void;
  /** Runs before each measurement, and is not timed. */
  readonly prepare?: () => void;
}

/** The length of one measurement. It is short so that most measurements finish without being preempted. */
const ROUND_MS = 1;
const WARM_UP_ROUNDS = 200;
/**
 * The number of calls over which allocations are measured. It is low enough that no garbage collection runs
 * in between.
 */
const COUNTED_CALLS = 2_000;

/**
 * Interleaves the cases so that machine noise affects them equally.
 *
 * @returns for each case, the calls per second in each round
 */
export async function rounds(cases: readonly Case[], count: number): Promise<readonly (readonly number[])[]> {
  const times = cases.map(() => 1_000);
  const rates: number[][] = cases.map(() => []);
  for (let round = -WARM_UP_ROUNDS; round < count; round++) {
    for (const [at, one] of cases.entries()) {
      const calls = times[at] as number;
      const ms = await msOf(one, calls);
      if (round < 0) times[at] = Math.ceil((calls * ROUND_MS) / Math.max(ms, 0.1));
      else rates[at]?.push((1_000 * calls) / ms);
    }
  }
  return rates;
}

/** Measures the duration of the given number of calls, including their microtasks. */
async function msOf({ prepare, run }: Case, times: number): Promise<number> {
  prepare?.();
  const since = performance.now();
  run(times);
  await new Promise(setImmediate);
  return performance.now() - since;
}

/** Measures heap growth per call between forced garbage collections. */
export async function bytesPerCall({ prepare, run }: Case): Promise<number> {
  const samples: number[] = [];
  for (let sample = 0; sample < 15; sample++) {
    prepare?.();
    globalThis.gc?.();
    const before = process.memoryUsage().heapUsed;
    run(COUNTED_CALLS);
    samples.push((process.memoryUsage().heapUsed - before) / COUNTED_CALLS);
    await new Promise(setImmediate);
  }
  return Math.round(median(samples));
}
