// Finds the cron expressions and time zones that other schedulers read differently. `Calendar` does not refuse
// them, because it must read every expression that was ever stored.
import { RaftError } from '../../core/errors.ts';
import { isInterval } from './interval.ts';
import { abbreviationProblem } from './zone-abbreviations.ts';

const WEEKDAYS: readonly string[] = ['SUN', 'MON', 'TUE', 'WED', 'THU', 'FRI', 'SAT'];

/** Matches a weekday's number, but not a step or the week after `#`. */
const WEEKDAY_NUMBER = /(?<![#/\d])\d+/g;

/** @throws RaftError `BAD_OPTION` with a spelling for each reading */
export function refuseMisreads(cron: string, timeZone: string): void {
  if (isInterval(cron)) return;
  refuseOtherDialects(cron);
  refuse('cron', pairedDaysProblem(fieldsOf(cron)));
  refuse('timeZone', abbreviationProblem(timeZone));
}

export function refuseOtherDialects(cron: string): void {
  refuse('cron', findOtherDialect(cron));
}

/** Describes an expression whose fields, or whose weekday numbers, mean something else where it was written. */
export function findOtherDialect(cron: string): string | null {
  return findShiftedFields(cron) ?? numberedWeekdayProblem(fieldsOf(cron));
}

/** Describes why the first field, which is read as seconds, was probably meant as minutes. */
export function findShiftedFields(cron: string): string | null {
  const fields = fieldsOf(cron);
  return straySpaceProblem(fields) ?? trailingYearProblem(fields);
}

/** Describes what to write instead of an expression that has Quartz's seventh field. */
export function findYearField(cron: string): string | null {
  const fields = fieldsOf(cron);
  const year = fields[6] ?? '';
  if (fields.length !== 7 || !/^(?:\*|\d{4})/.test(year)) return null;
  const problem = 'The seventh field is the year, which is not supported';
  if (year !== '*') return `${problem}. Remove it, and check the year of scheduledAt in the job`;
  const rest = fields.slice(0, 6);
  return `${problem}. ${numberedWeekdayProblem(rest) ?? `Write ${quote(rest)}`}`;
}

/** Describes a day of the month beside a weekday. Standard cron needs either to match, but node-cron needs both. */
export function findTwoDayFields(cron: string): string | null {
  const fields = fieldsOf(cron);
  if (isInterval(cron) || !hasEitherDay(fields)) return null;
  return `has both a day of the month and a weekday in ${quote(fields)}, so it runs when either matches. To require both, as node-cron does, write ${quote(withBothDays(fields))}. If you mean either day, ignore this warning`;
}

/** A space before a step, as in `* /5`, adds a sixth field. */
function straySpaceProblem(fields: readonly string[]): string | null {
  const joined = fieldsOf(fields.join(' ').replaceAll(' /', '/'));
  if (joined.length === fields.length || joined.length < 5) return null;
  const problem = `${quote(fields)} has a space before "/", which adds a field. Write ${quote(joined)}`;
  const literal = fields.map((field) => field.replace(/^\//, '*/'));
  return fields.length === 6 ? `${problem}, or ${quote(literal)} if the first field is the seconds` : problem;
}

/**
 * Detects an AWS expression, whose sixth field is the year. AWS requires `?` in the third or fifth field. In
 * a six-field raftbeat expression, those positions are the hour and the month, where `?` is unusual.
 */
function trailingYearProblem(fields: readonly string[]): string | null {
  if (fields.length !== 6 || (fields[2] !== '?' && fields[4] !== '?')) return null;
  const problem = `${quote(fields)} looks like an AWS expression that ends with the year, but six fields begin with seconds here`;
  const meant = withQuartzWeekdays(fields.slice(0, 5));
  // Only a year of `*` can be dropped without changing when the expression runs.
  const asAws =
    fields[5] === '*' && meant !== null
      ? `For its meaning in AWS, write ${quote(meant)}`
      : 'A year is not supported';
  return `${problem}. ${asAws}. If the first field is the seconds, replace each "?" with "*"`;
}

/** Quartz and AWS count the weekdays from Sunday = 1. Spring also accepts `?`, but counts from Sunday = 0. */
function numberedWeekdayProblem(fields: readonly string[]): string | null {
  if (fields.length > 6 || fields.at(-3) !== '?' || fields.at(-1)?.match(WEEKDAY_NUMBER) === null)
    return null;
  const named = withQuartzWeekdays(fields);
  const asQuartz = named === null ? '' : `If Sunday is 1, as in Quartz and AWS, write ${quote(named)}. `;
  return `${quote(fields)} has a numbered weekday beside "?", and schedulers number the weekdays differently. ${asQuartz}If Sunday is 0 or 7, as in standard cron and Spring, write ${quote(fields.with(-3, '*'))}`;
}

/** `1-7 * MON` usually means the first Monday, and cron programs disagree about a day that starts with `*`. */
function pairedDaysProblem(fields: readonly string[]): string | null {
  if (!hasEitherDay(fields)) return null;
  const day = fields.at(-3) ?? '';
  const listed = /^\*?\/\d+$/.test(day) ? day.replace(/^\*?/, '1-31') : daysOfWholeWeeks(day);
  if (listed === null) return null;
  return `${quote(fields)} has both a day of the month and a weekday, and schedulers combine them differently. To run only when both match, write ${quote(withBothDays(fields))}. To run when either matches, write ${quote(fields.with(-3, listed))}`;
}

/** Lists the days of a field such as `1-7,15-21`. Returns null unless it has only ranges of seven days. */
function daysOfWholeWeeks(field: string): string | null {
  const starts = field.split(',').map((range) => Number.parseInt(range, 10));
  const ranges = field.split(',').map((range) => range.split('-').map(Number).join('-'));
  if (!starts.every((start, at) => start > 0 && ranges[at] === `${start}-${start + 6}`)) return null;
  return starts.flatMap((start) => WEEKDAYS.map((_, offset) => start + offset)).join(',');
}

function hasEitherDay(fields: readonly string[]): boolean {
  if (fields.length !== 5 && fields.length !== 6) return false;
  const [day, , weekday = '*'] = fields.slice(-3);
  return ![day, weekday].some((field) => field === '*' || field === '?') && !weekday.startsWith('+');
}

function withBothDays(fields: readonly string[]): readonly string[] {
  return fields.with(-1, `+${fields.at(-1)}`);
}

/** Replaces the weekday numbers of Quartz and AWS with names. Returns null if one is invalid there. */
function withQuartzWeekdays(fields: readonly string[]): readonly string[] | null {
  // croner would read SUN-SUN as the whole week. In Quartz, L alone is the last day of the week.
  const weekday = (fields.at(-1) ?? '').replace(/\b1-1\b(\/\d+)?/g, '1').replace(/^L$/i, '7');
  const numbers = weekday.match(WEEKDAY_NUMBER) ?? [];
  if (numbers.some((number) => Number(number) < 1 || Number(number) > 7)) return null;
  const named = weekday.replace(WEEKDAY_NUMBER, (number) => WEEKDAYS[Number(number) - 1] ?? number);
  return fields.with(-1, named);
}

function refuse(option: string, problem: string | null): void {
  if (problem !== null) throw new RaftError('BAD_OPTION', `${option}: ${problem}`);
}

function fieldsOf(cron: string): readonly string[] {
  return cron.trim().split(/\s+/);
}

function quote(fields: readonly string[]): string {
  return JSON.stringify(fields.join(' '));
}
