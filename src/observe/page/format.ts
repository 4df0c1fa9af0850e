export type Tone = 'good' | 'fair' | 'bad' | 'neutral';
export type Label = readonly [text: string, tone: Tone];

export const UNKNOWN: Label = ['unknown', 'neutral'];

const UNITS = [
  [86_400, 'd'],
  [3_600, 'h'],
  [60, 'min'],
  [1, 's'],
] as const;

/** Begins the sentence with which a fault describes the last failed attempt. */
const LAST_FAILURE = /\. Attempt \d/;

/** Creating a formatter is far slower than using one. */
const formatters = new Map<string | undefined, Intl.DateTimeFormat>();

export function number(value: number): string {
  return value.toLocaleString('en');
}

export function count(value: number, noun: string): string {
  return `${number(value)} ${noun}${value === 1 ? '' : 's'}`;
}

/** Formats a duration that may be shorter than a second. */
export function short(ms: number): string {
  if (ms >= 10_000) return long(ms);
  if (ms >= 1_000) return `${(ms / 1_000).toFixed(1)} s`;
  return `${ms < 10 && !Number.isInteger(ms) ? ms.toFixed(1) : Math.round(ms)} ms`;
}

/** Formats a duration in its two largest units. */
export function long(ms: number): string {
  let left = Math.floor(ms / 1_000);
  if (left <= 0) return '0 s';
  const first = UNITS.findIndex(([size]) => left >= size);
  const parts = [];
  for (const [size, name] of UNITS.slice(first, first + 2)) {
    if (left >= size) parts.push(`${Math.floor(left / size)} ${name}`);
    left %= size;
  }
  return parts.join(' ');
}

/** Formats a duration that keeps growing. Beyond a minute it omits the seconds, so that the page stays still. */
export function rough(ms: number): string {
  return long(ms < 60_000 ? ms : ms - (ms % 60_000));
}

export function relative(atMs: number, nowMs: number): string {
  const distance = Math.abs(atMs - nowMs);
  if (distance < 1_000) return 'now';
  const text = rough(distance);
  return atMs > nowMs ? `in ${text}` : `${text} ago`;
}

/** Formats a time as `2027-01-10 03:00:00 UTC`, by default in the browser's time zone. */
export function moment(atMs: number, timeZone?: string): string {
  // A damaged state can hold a number that is not a date.
  if (Number.isNaN(new Date(atMs).getTime())) return 'an invalid time';
  const formatter = formatters.get(timeZone) ?? createFormatter(timeZone);
  formatters.set(timeZone, formatter);
  const parts = Object.fromEntries(formatter.formatToParts(atMs).map(({ type, value }) => [type, value]));
  const { year, month, day, hour, minute, second, timeZoneName } = parts;
  return `${year}-${month}-${day} ${hour}:${minute}:${second} ${timeZoneName}`;
}

/** Rewrites the UTC times in a server's message, so that they match the times around it. */
export function inTimeZone(message: string, timeZone: string): string {
  // The last sentence may quote the job's error, which must stay as the job wrote it.
  const [own = ''] = message.split(LAST_FAILURE, 1);
  const rewritten = own.replaceAll(/\d{4}-\d\d-\d\dT[\d:]{8}\.\d{3}Z/g, (time) =>
    moment(Date.parse(time), timeZone),
  );
  return rewritten + message.slice(own.length);
}

/** Whether a fault quotes the job's error. The instance that ran the job knows it even if it was not stored. */
export function quotesError(message: string): boolean {
  return message.split(LAST_FAILURE)[1]?.includes(': ') === true;
}

function createFormatter(timeZone: string | undefined): Intl.DateTimeFormat {
  const date = { year: 'numeric', month: '2-digit', day: '2-digit' } as const;
  const time = { hour: '2-digit', minute: '2-digit', second: '2-digit', timeZoneName: 'short' } as const;
  try {
    return new Intl.DateTimeFormat('en-GB', { ...date, ...time, timeZone });
  } catch {
    // The server may know a zone that this browser does not.
    return new Intl.DateTimeFormat('en-GB', { ...date, ...time, timeZone: 'UTC' });
  }
}
