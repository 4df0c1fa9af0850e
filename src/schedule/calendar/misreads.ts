import { isInterval } from './interval.js';

/**
 * The three-letter names that are real time zones. Any other three-letter name is an ambiguous abbreviation,
 * which the runtime maps to a zone of its choice.
 */
const PLAIN_ZONES: ReadonlySet<string> = new Set([
  'UTC',
  'UCT',
  'GMT',
  'CET',
  'EET',
  'MET',
  'WET',
  'PRC',
  'ROC',
  'ROK',
]);

/**
 * Describes the parts of a cron expression or time zone that are valid, but probably do not mean what their
 * author intended.
 */
export function findMisreads(cron: string, timeZone: string): readonly string[] {
  if (isInterval(cron)) return [];
  return [findShiftedFields(cron) ?? findTwoDayFields(cron), findAbbreviation(timeZone)].filter(
    (text) => text !== null,
  );
}

/** Describes why the first field, which is read as seconds, was probably meant as minutes. */
export function findShiftedFields(cron: string): string | null {
  return findStraySpace(cron) ?? findTrailingYear(cron);
}

/**
 * Detects a space before a step, as in `* /5`. The space adds a sixth field, so the first field is read as
 * seconds instead of minutes.
 */
function findStraySpace(cron: string): string | null {
  const joined = cron.replaceAll(' /', '/');
  if (joined === cron || joined.split(' ').length < 5) return null;
  return `has a space before "/" in ${JSON.stringify(cron)}, so its first field is read as seconds; you probably meant ${JSON.stringify(joined)}`;
}

/**
 * Detects an AWS expression, whose sixth field is the year. AWS requires `?` in the third or fifth field. In
 * a six-field raftbeat expression, those positions are the hour and the month, where `?` is unusual.
 */
function findTrailingYear(cron: string): string | null {
  const fields = cron.split(' ');
  if (fields.length !== 6 || (fields[2] !== '?' && fields[4] !== '?')) return null;
  const suggestion = JSON.stringify(fields.slice(0, 5).join(' '));
  const weekdays = /\d/.test(fields[4] ?? '') ? ', with weekdays counted from Sunday = 0 instead of 1' : '';
  return `has ${JSON.stringify(cron)}, which looks like an AWS expression that ends with the year, but six fields begin with seconds here; you probably meant ${suggestion}${weekdays}`;
}

/** Detects a day of the month beside a weekday. Standard cron needs either to match, but node-cron needs both. */
function findTwoDayFields(cron: string): string | null {
  const fields = cron.split(' ');
  const [day, , weekday = '*'] = fields.slice(-3);
  if ([day, weekday].some((field) => field === '*' || field === '?') || weekday.startsWith('+')) return null;
  const suggestion = JSON.stringify(fields.with(-1, `+${weekday}`).join(' '));
  return `has both a day of the month and a weekday in ${JSON.stringify(cron)}, so it runs when either matches. To require both, as node-cron does, write ${suggestion}. If you mean either day, ignore this warning`;
}

function findAbbreviation(timeZone: string): string | null {
  if (!/^[a-z]{3}$/i.test(timeZone) || PLAIN_ZONES.has(timeZone.toUpperCase())) return null;
  const resolved = new Intl.DateTimeFormat('en-US', { timeZone }).resolvedOptions().timeZone;
  const meaning =
    resolved === timeZone.toUpperCase() ? 'a fixed offset without daylight saving time' : resolved;
  return `has the time zone ${JSON.stringify(timeZone)}, an abbreviation that is read as ${meaning}; use the name of a region, in the form 'Europe/London'`;
}
