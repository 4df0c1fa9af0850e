// A set of runs, as a list of ranges. A range holds its two ends, and the regular runs that were due between them.
// An extra run has a range of its own, which may lie within another one.
import type { Calendar } from '../calendar/calendar.ts';
import type { Runs } from './state.ts';

/** Limits the size of the stored state, and of the messages that list the ranges. */
export const MAX_RANGES = 16;

export function includesRun(ranges: readonly Runs[], ms: number, calendar: Calendar): boolean {
  return ranges.some((range) => isIn(range, ms, calendar));
}

/** Counts no further than `limit`. */
export function countRuns(ranges: readonly Runs[], calendar: Calendar, limit: number): number {
  let count = 0;
  for (const { firstMs, lastMs } of ranges)
    for (let ms = firstMs; ms < lastMs && count < limit; ms = calendar.next(ms)) count++;
  return Math.min(count + ranges.length, limit);
}

export function withRuns(ranges: readonly Runs[], added: Runs, calendar: Calendar): readonly Runs[] {
  const isRegular = ({ firstMs, lastMs }: Runs): boolean => calendar.isDue(firstMs) && calendar.isDue(lastMs);
  const touches = (range: Runs): boolean =>
    range.firstMs <= calendar.next(added.lastMs) &&
    added.firstMs <= calendar.next(range.lastMs) &&
    isRegular(range);
  const neighbors = isRegular(added) ? ranges.filter(touches) : [];
  const others = ranges.filter((range) => !neighbors.includes(range));
  return limited([...others, spanOf([added, ...neighbors])]);
}

export function withoutRun(ranges: readonly Runs[], ms: number, calendar: Calendar): readonly Runs[] {
  const split = (range: Runs): readonly Runs[] => {
    if (!isIn(range, ms, calendar)) return [range];
    const { firstMs, lastMs } = range;
    const [previous = firstMs] = calendar.backwards(firstMs, ms - 1);
    return [
      ...(ms > firstMs ? [{ firstMs, lastMs: previous }] : []),
      ...(ms < lastMs ? [{ firstMs: Math.min(calendar.next(ms), lastMs), lastMs }] : []),
    ];
  };
  return limited(ranges.flatMap(split));
}

function isIn({ firstMs, lastMs }: Runs, ms: number, calendar: Calendar): boolean {
  return ms === firstMs || ms === lastMs || (firstMs < ms && ms < lastMs && calendar.isDue(ms));
}

/** Sorts the ranges. If there are too many, joins the two that are closest, with the runs between them. */
function limited(ranges: readonly Runs[]): readonly Runs[] {
  const sorted = ranges.toSorted((a, b) => a.firstMs - b.firstMs);
  if (sorted.length <= MAX_RANGES) return sorted;
  const gaps = sorted
    .slice(1)
    .map(({ firstMs }, before) => Math.abs(firstMs - (sorted[before] as Runs).lastMs));
  const at = gaps.indexOf(Math.min(...gaps));
  return limited(sorted.toSpliced(at, 2, spanOf(sorted.slice(at, at + 2))));
}

function spanOf(ranges: readonly Runs[]): Runs {
  return {
    firstMs: Math.min(...ranges.map(({ firstMs }) => firstMs)),
    lastMs: Math.max(...ranges.map(({ lastMs }) => lastMs)),
  };
}
