// Reads and writes the `@every 1h30m` form of the `cron` option.
import { checkOption } from '../../core/errors.ts';
import { DAY_MS } from './zone-offset.ts';

const UNIT_MS = { d: DAY_MS, h: 3_600_000, m: 60_000, s: 1_000 } as const;
const MAX_DAYS = 36_500;
/** The last time that a `Date` can hold. */
const MAX_DATE_MS = 8.64e15;

const KEYWORD = /^\s*@every/i;
/** A capital M is not a unit, because it often means months. */
const PART = /\s*(\d+(?:\.\d+)?)\s*([dhmsDHS])/gy;

export function isInterval(cron: unknown): boolean {
  return typeof cron === 'string' && KEYWORD.test(cron);
}

/**
 * Returns the length of an interval in ms.
 * @throws RaftError `BAD_OPTION`
 */
export function parseInterval(cron: string): number {
  const duration = cron.replace(KEYWORD, '').trim();
  checkOption(
    'cron',
    duration !== '' && duration.replace(PART, '') === '',
    "@every and a positive duration with the units d, h, m or s, such as '@every 90m' or '@every 1h30m'",
    cron,
  );
  let sum = 0;
  for (const [, count, unit = ''] of duration.matchAll(PART))
    sum += Number(count) * UNIT_MS[unit.toLowerCase() as keyof typeof UNIT_MS];
  // In floating point, 1.1 hours are not exactly 3,960,000 ms.
  const ms = Number(sum.toPrecision(15));
  checkOption(
    'cron',
    ms > 0 && ms % 1_000 === 0 && ms <= MAX_DAYS * DAY_MS,
    `an interval of whole seconds, from '@every 1s' to '@every ${MAX_DAYS}d'`,
    cron,
  );
  return ms;
}

/** Returns the canonical form of an interval of whole seconds. It is stored, so it must not change. */
export function formatInterval(ms: number): string {
  let text = '@every ';
  let rest = ms;
  for (const [unit, unitMs] of Object.entries(UNIT_MS)) {
    if (rest >= unitMs) text += `${Math.floor(rest / unitMs)}${unit}`;
    rest %= unitMs;
  }
  return text;
}

/** Returns the first multiple of `intervalMs` that is later than `after`, or Infinity if it is not a date. */
export function nextMultiple(intervalMs: number, after: number): number {
  const tick = (Math.floor(after / intervalMs) + 1) * intervalMs;
  return tick > MAX_DATE_MS ? Infinity : tick;
}

/** Yields the multiples of `intervalMs` later than `after`, up to and including `until`, newest first. */
export function* multiplesBackwards(intervalMs: number, after: number, until: number): Generator<number> {
  for (let tick = Math.floor(until / intervalMs) * intervalMs; tick > after; tick -= intervalMs) yield tick;
}
