export const DAY_MS = 86_400_000;

/**
 * How many days before and after a given day must be free of clock changes. One day covers the largest change,
 * and the other covers the difference between local time and UTC.
 */
const MARGIN_DAYS = 2;
const MAX_KNOWN_DAYS = 10_000;

const formats = new Map<string, Intl.DateTimeFormat>();
const knownDays = new Map<string, number | null>();

/** Returns how far the local time in `timeZone` is ahead of UTC at the time `atMs`. */
export function offsetMs(timeZone: string, atMs: number): number {
  const format =
    formats.get(timeZone) ?? new Intl.DateTimeFormat('en-US', { timeZone, timeZoneName: 'longOffset' });
  formats.set(timeZone, format);
  const [, sign, hours = 0, minutes = 0, seconds = 0] =
    /GMT([+-])(\d+):(\d+)(?::(\d+))?/.exec(format.format(atMs)) ?? [];
  return (sign === '-' ? -1 : 1) * (Number(hours) * 3_600 + Number(minutes) * 60 + Number(seconds)) * 1_000;
}

/**
 * Like `offsetMs`, but returns null if a clock change is near. Results are cached by day, because `Intl` is slow.
 *
 * @param atMs a time in UTC, or a local time encoded as if it were UTC
 */
export function steadyOffsetMs(timeZone: string, atMs: number): number | null {
  if (timeZone === 'UTC') return 0;
  const day = Math.floor(atMs / DAY_MS);
  const key = `${timeZone} ${day}`;
  let offset = knownDays.get(key);
  if (offset === undefined) {
    offset = offsetAround(timeZone, day);
    if (knownDays.size >= MAX_KNOWN_DAYS) knownDays.clear();
    knownDays.set(key, offset);
  }
  return offset;
}

function offsetAround(timeZone: string, day: number): number | null {
  // `Intl` throws for a time beyond the range of `Date`.
  if (Number.isNaN(new Date((Math.abs(day) + MARGIN_DAYS + 1) * DAY_MS).getTime())) return null;
  const offset = offsetMs(timeZone, (day + MARGIN_DAYS + 1) * DAY_MS);
  for (let other = day - MARGIN_DAYS; other <= day + MARGIN_DAYS; other++)
    if (offsetMs(timeZone, other * DAY_MS) !== offset) return null;
  return offset;
}
