// Works around a croner bug. If daylight saving time skips the last hour of a day, as in America/Nuuk, croner
// drops a fixed time in that hour instead of moving it.

import { DAY_MS, offsetMs, steadyOffsetMs } from './zone-offset.ts';

/**
 * Whether `cron` has a fixed time (no wildcard or step) in the last hour of a day. The distinction matters
 * when daylight saving time skips that hour: a run at a fixed time is moved, whereas a run that comes from a
 * wildcard or a step is dropped.
 */
export function hasFixedLateTime(cron: string): boolean {
  const time = cron.split(' ').slice(0, -3);
  return time.at(-1)?.includes('23') === true && !time.some((field) => /[*/?]/.test(field));
}

/**
 * Finds the first match that is later than the time `after`. If that match falls into a daylight saving gap
 * that ends at midnight, returns the end of the gap. Otherwise returns Infinity.
 *
 * @param nextLocal returns the next match after a local time. Its argument and result are local times,
 *   encoded as if they were UTC
 */
export function midnightGapTick(
  timeZone: string,
  after: number,
  nextLocal: (localMs: number) => number,
): number {
  const local = nextLocal(after + (steadyOffsetMs(timeZone, after) ?? offsetMs(timeZone, after)));
  if (local === Infinity || steadyOffsetMs(timeZone, local) !== null) return Infinity;
  const midnight = (Math.floor(local / DAY_MS) + 1) * DAY_MS;
  const end = midnight - offsetMs(timeZone, midnight + DAY_MS);
  const isInGap = local >= end + offsetMs(timeZone, end - 1) && end + offsetMs(timeZone, end) === midnight;
  return isInGap ? end : Infinity;
}
