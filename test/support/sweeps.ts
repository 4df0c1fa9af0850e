// Seed loops and exhaustive sweeps are too slow for `npm test`, which runs one case of each. The `sweeps` part
// of `npm run verify` sets `SWEEPS=all`, and runs every test file that imports this module, even indirectly.
import { test } from 'vitest';
import { seedCount } from './brief.ts';

/** Whether this is the `sweeps` part. */
export const RUNS_ALL: boolean = process.env['SWEEPS'] === 'all';

/** A long scenario, which only the `sweeps` part runs. Keep a cheaper test of the same behavior in `npm test`. */
export const slowTest: ReturnType<typeof test.runIf> = test.runIf(RUNS_ALL);

/**
 * Returns `all` in the `sweeps` part, and `sample` in `npm test`. Use it for a number of runs, or to choose the
 * sample yourself.
 */
export function sweepOr<T>(all: T, sample: T): T {
  return RUNS_ALL ? all : sample;
}

/** Returns all `cases` in the `sweeps` part, and only the first one in `npm test`. */
export function sweep<T>(cases: readonly T[]): readonly T[] {
  return sweepOr(cases, cases.slice(0, 1));
}

/** Returns the seeds from 1 to `count` in the `sweeps` part, a fifth of them if brief, and seed 1 in `npm test`. */
export function seeds(count: number): readonly number[] {
  return sweep(Array.from({ length: seedCount(count) }, (_, index) => index + 1));
}
