import type { Fault } from './faults.ts';
import type { SimOptions } from './options.ts';
import { type SimReport, simulate } from './simulate.ts';

/** A reduced fault schedule that still violates the same invariant. */
export interface ShrunkRun {
  /** Pass these to `simulate` to reproduce the failure. */
  readonly options: SimOptions;
  readonly report: SimReport;
  /** The number of simulations tried. */
  readonly runs: number;
}

/**
 * Minimizes a failing run. Removes faults in progressively smaller chunks while the same check still fails,
 * then shortens the remaining faults.
 *
 * @param options The options of the failing run.
 * @param report Its report, which must contain a violation.
 * @param maxRuns The maximum number of simulations to try. @default 300
 */
export async function shrink(
  options: SimOptions,
  report: SimReport,
  maxRuns: number = 300,
): Promise<ShrunkRun> {
  const check = report.violations.at(-1)?.check;
  if (check === undefined) throw new TypeError('a run without a violation cannot be shrunk');
  let runs = 0;
  let best = report;
  let kept = report.schedule.filter(({ at }) => at <= report.virtualMs);
  /** Simulates `schedule`, and keeps it if the same check still fails. */
  const stillFails = async (schedule: readonly Fault[]): Promise<boolean> => {
    if (runs >= maxRuns) return false;
    runs++;
    const tried = await simulate({ ...options, schedule });
    const fails = tried.violations.some((violation) => violation.check === check);
    if (fails) [best, kept] = [tried, [...schedule]];
    return fails;
  };
  for (let size = Math.ceil(kept.length / 2); size >= 1; size = size === 1 ? 0 : Math.ceil(size / 2)) {
    for (let from = 0; from < kept.length;)
      if (!(await stillFails([...kept.slice(0, from), ...kept.slice(from + size)]))) from += size;
  }
  for (let at = 0; at < kept.length; at++)
    await stillFails(kept.map((fault, index) => (index === at ? { ...fault, ms: fault.ms / 2 } : fault)));
  const traced = { ...options, schedule: best.schedule, traces: true };
  return { options: traced, report: await simulate(traced), runs };
}
