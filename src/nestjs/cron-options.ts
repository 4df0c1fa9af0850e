// Translates the arguments of `@LeaderCron` and `@LeaderInterval` into the options of `schedule`.
import { RaftError, shortText } from '../core/errors.ts';
import { Calendar } from '../schedule/calendar/calendar.ts';
import { formatInterval, isInterval } from '../schedule/calendar/interval.ts';
import { refuseOtherDialects } from '../schedule/calendar/misreads.ts';
import { checkScheduleOptions, SETTING_NAMES } from '../schedule/option-rules.ts';
import { resolveSchedule } from '../schedule/options.ts';
import type { ScheduleOptions } from '../schedule/types.ts';
import type { JobMethod } from './discovery.ts';
import { type CronDefaults, checkKeys, withoutUndefined } from './options.ts';

/** The remedy for each option of `@Cron` that has no equivalent. */
const UNSUPPORTED: Readonly<Record<string, string>> = {
  utcOffset: "Set timeZone instead, such as 'Europe/Berlin'",
  initialDelay: 'Remove it; jobs start after every provider is ready',
  threshold: 'Remove it, and use catchUp to choose which late runs start',
  unrefTimeout: 'Remove it, and set RAFTBEAT_DISABLED=1 in scripts that must exit',
};

/** Matches a class name that a minifier chose, or the random name that Nest's `mixin()` gives. */
const UNSTABLE_NAME = /^(?:.{0,2}|[\da-f]{21})$/;

/**
 * Returns the validated options for `schedule`, except for `record`, or null if the job is disabled.
 * @throws RaftError `BAD_OPTION`
 */
export function scheduleOptionsOf(
  method: JobMethod,
  schedule: NonNullable<JobMethod['schedule']>,
  defaults: CronDefaults,
): ScheduleOptions | null {
  const { options } = schedule;
  const isCron = 'cron' in schedule;
  if (isCron) checkExpression(schedule.cron);
  checkOptions(isCron ? '@LeaderCron' : '@LeaderInterval', options);
  const { name, disabled, waitForCompletion: _, record, ...own } = options;
  if (disabled) return null;
  const cron = isCron ? schedule.cron : intervalOf(schedule.intervalMs);
  const chosen = { ...withoutUndefined(defaults), ...withoutUndefined(own) };
  const result: ScheduleOptions = {
    maxAttempts: chosen.retryDelaysMs === undefined ? 1 : undefined,
    catchUp: 'none',
    ...chosen,
    name: (isCron ? undefined : schedule.name) ?? name ?? defaultName(method),
    cron,
    timeZone: chosen.timeZone ?? (isInterval(cron) ? 'UTC' : hostTimeZone()),
  };
  const translated = { ...result, cron: translate(result) };
  resolveSchedule(translated);
  if (typeof record !== 'function') checkScheduleOptions({ ...translated, record });
  return translated;
}

/** Returns the expression that runs here when `cron` runs with `@Cron`. */
function translate({ cron, timeZone = 'UTC' }: ScheduleOptions): string {
  new Calendar(cron, timeZone); // An error must quote the expression as it was written.
  if (isInterval(cron)) return cron;
  refuseOtherDialects(cron);
  return withDayWildcards(withSundayAsSeven(cron));
}

function intervalOf(given: unknown): string {
  // `@Interval` also accepts the text of an environment variable, and inexact products such as 4.1 * 60 * 1000.
  const ms = ['number', 'string'].includes(typeof given) ? Math.round(Number(given)) : Number.NaN;
  if (ms > 0 && ms % 1_000 === 0) return formatInterval(ms);
  return reject(
    `@LeaderInterval needs whole seconds as a positive number of milliseconds, such as 5_000, got ${shortText(given)}. For other delays, write a loop in a @WhileLeader method`,
  );
}

/** With `@Cron`, a weekday step such as `1/2` counts up to 7, which is Sunday. croner stops at 6. */
function withSundayAsSeven(cron: string): string {
  return cron.replace(/(?<=[\s,][1-6])(?=\/\S+\s*$)/g, '-7');
}

/**
 * `@Cron` reads a day field that covers every day, such as `1-31`, as a wildcard. croner would combine it with
 * the other day field by OR, so that a weekly job would run daily.
 */
function withDayWildcards(cron: string): string {
  const fields = cron.trim().split(/\s+/);
  const [day, , weekday = '*'] = fields.slice(-3);
  if (day === '*' || weekday === '*') return cron;
  const isDaily = (days: string): boolean =>
    new Calendar(`0 12 ${days}`, 'UTC').upcoming(Date.UTC(2001, 0, 1), 31).at(-1) ===
    Date.UTC(2001, 0, 31, 12);
  if (isDaily(`${day} * *`)) return fields.with(-3, '*').join(' ');
  return isDaily(`* * ${weekday}`) ? fields.with(-1, '*').join(' ') : cron;
}

function checkExpression(cron: unknown): void {
  if (typeof cron === 'object' && cron !== null)
    reject('a date is not supported. Use a cron expression, or wait for the date in a @WhileLeader method');
}

function checkOptions(decorator: string, options: object): void {
  const given: Record<string, unknown> = { ...options };
  for (const [key, remedy] of Object.entries(UNSUPPORTED))
    if (given[key] !== undefined) reject(`${key} is not supported. ${remedy}`);
  if (given['waitForCompletion'] === false)
    reject('waitForCompletion: false is not supported, because a schedule runs one job at a time. Remove it');
  checkKeys(decorator, options, ['name', 'disabled', 'waitForCompletion', 'record', ...SETTING_NAMES]);
}

function defaultName({ type, key }: JobMethod): string {
  if (UNSTABLE_NAME.test(type.name))
    reject(
      'the class name looks minified or generated, so it may differ between instances. Set the name option',
    );
  return `${type.name}.${String(key)}`;
}

function hostTimeZone(): string {
  // `Intl` names no zone if TZ is empty, a path or a POSIX rule.
  const zone: string | undefined = new Intl.DateTimeFormat().resolvedOptions().timeZone;
  if (zone !== undefined && zone !== 'Etc/Unknown') return zone;
  const year = new Date().getFullYear();
  const offsets = Array.from({ length: 12 }, (_, month) => new Date(year, month).getTimezoneOffset());
  if (offsets.every((offset) => offset === 0)) return 'UTC';
  return reject("the host's time zone has no IANA name. Set timeZone, such as 'Europe/Berlin'");
}

function reject(problem: string): never {
  throw new RaftError('BAD_OPTION', problem);
}
