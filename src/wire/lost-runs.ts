// How to read a schedule's lost runs. The stored state, the page and the CLI must agree on this.

/** Consecutive runs, given by their first and last `scheduledAt`. */
export interface RunRange {
  readonly firstMs: number;
  readonly lastMs: number;
}

/** The first and last `scheduledAt` of a schedule's lost runs. */
export interface LostRuns extends RunRange {
  /**
   * The lost runs, oldest first, unless they form one range. An extra run has a range of its own. Beyond 16 ranges,
   * the closest are joined, and can then include runs that have completed.
   */
  readonly ranges?: readonly RunRange[];
}

/**
 * Returns the ranges of consecutive lost runs, oldest first. `firstMs` and `lastMs` limit them, because a stored
 * state can have ends that an older release moved without updating `ranges`. Damaged ranges count as one.
 */
export function rangesOf({ firstMs, lastMs, ranges }: LostRuns): readonly RunRange[] {
  const limited = (Array.isArray(ranges) ? ranges : []).map((range) => ({
    firstMs: Math.max(range?.firstMs, firstMs),
    lastMs: Math.min(range?.lastMs, lastMs),
  }));
  const valid = limited.filter((range) => range.firstMs <= range.lastMs);
  return valid.length > 0 ? valid : [{ firstMs, lastMs }];
}

/** The inverse of `rangesOf`. Returns null if there are no ranges. */
export function lostRunsOf(ranges: readonly RunRange[]): LostRuns | null {
  if (ranges.length === 0) return null;
  const firstMs = Math.min(...ranges.map((range) => range.firstMs));
  const lastMs = Math.max(...ranges.map((range) => range.lastMs));
  return { firstMs, lastMs, ...(ranges.length > 1 && { ranges }) };
}

/** Names the runs, as in "run for X" or "runs from X through Y, and the run for Z". */
export function describeRuns(runs: LostRuns): string {
  const texts = rangesOf(runs).map(({ firstMs, lastMs }) => {
    const [first, last] = [firstMs, lastMs].map((ms) => new Date(ms).toJSON());
    return first === last ? `run for ${first}` : `runs from ${first} through ${last}`;
  });
  return texts.join(', and the ');
}
