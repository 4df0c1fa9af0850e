// The one table of a schedule's options, for `schedule` and for the NestJS module.
import { checkOption } from '../core/errors.ts';
import { checkUnknownOptions, isMisspelling } from '../runtime/options/unknown-options.ts';
import { GROUP_NAME, isGroupName } from '../wire/limits.ts';
import { HISTORY_MODES, type HistoryMode } from './state/recent.ts';
import type { ScheduleOptions } from './types.ts';

const MAX_RETRY_DELAY_MS = 366 * 86_400_000;

interface Rule {
  /** Absent if `Calendar` validates the option. */
  readonly check?: readonly [isValid: (value: unknown) => boolean, expected: string];
  /** Whether it makes sense to set one value for all schedules of a service. */
  readonly isSetting?: true;
}

const RULES: Readonly<Record<keyof ScheduleOptions, Rule>> = {
  name: { check: [isGroupName, GROUP_NAME] },
  cron: {},
  timeZone: { isSetting: true },
  maxAttempts: {
    isSetting: true,
    check: [(count) => Number.isInteger(count) && Number(count) > 0, 'a positive integer'],
  },
  retryDelaysMs: {
    isSetting: true,
    check: [isDelayList, 'a list of delays from 0 ms to one year, such as [60_000, 600_000]'],
  },
  catchUp: {
    isSetting: true,
    check: [
      (value) => Number.isInteger(maxCatchUpOf(value)) && maxCatchUpOf(value) >= 0,
      "'latest', 'none' or a maximum count",
    ],
  },
  firstRun: {
    isSetting: true,
    check: [(value) => value === 'when-due' || value === 'at-startup', "'when-due' or 'at-startup'"],
  },
  timeoutMs: { isSetting: true, check: [isPositive, 'a positive number'] },
  maxAbandoned: {
    isSetting: true,
    check: [
      (count) => count === Infinity || (Number.isInteger(count) && Number(count) >= 0),
      'a non-negative integer or Infinity',
    ],
  },
  runLeaseMs: {
    isSetting: true,
    check: [
      (ms) => ms === 0 || (isPositive(ms) && ms < Infinity),
      'a finite number of ms, or 0 for no run lease',
    ],
  },
  history: {
    isSetting: true,
    check: [(mode) => HISTORY_MODES.includes(mode as HistoryMode), "'full', 'no-errors' or 'none'"],
  },
  signal: { check: [(signal) => typeof Object(signal).aborted === 'boolean', 'an AbortSignal'] },
  record: { check: [isRecord, 'a SharedRecord, such as the result of inPostgres(pool, name, { schema })'] },
};

/** The names of options in other schedulers and queues, in lower case, and what to write here. */
const FOREIGN_NAMES: ReadonlyMap<string, keyof ScheduleOptions> = new Map([
  ['tz', 'timeZone'],
  ['zone', 'timeZone'],
  ['utcoffset', 'timeZone'],
  ['pattern', 'cron'],
  ['crontime', 'cron'],
  ['every', 'cron'],
  ['interval', 'cron'],
  ['attempts', 'maxAttempts'],
  ['retry', 'maxAttempts'],
  ['retries', 'maxAttempts'],
  ['maxretries', 'maxAttempts'],
  ['retrylimit', 'maxAttempts'],
  ['backoff', 'retryDelaysMs'],
  ['retrydelay', 'retryDelaysMs'],
  ['runoninit', 'firstRun'],
  ['immediately', 'firstRun'],
]);

const OPTION_NAMES: readonly string[] = Object.keys(RULES);
export const SETTING_NAMES: readonly string[] = Object.entries(RULES).flatMap(([name, { isSetting }]) =>
  isSetting ? name : [],
);

/** @throws RaftError `BAD_OPTION` for an unknown option or an invalid value */
export function checkScheduleOptions(options: object): void {
  checkUnknownOptions('schedule', options, OPTION_NAMES, adviceFor);
  for (const [name, { check }] of Object.entries(RULES)) {
    const value: unknown = Reflect.get(options, name);
    if (check === undefined || (value === undefined && name !== 'name')) continue;
    const [isValid, expected] = check;
    // Leave a record out of the message, because a pool passed by mistake contains a password.
    if (name === 'record') checkOption(name, isValid(value), expected);
    else checkOption(name, isValid(value), expected, value);
  }
}

/** Translates the option names of other schedulers. */
function adviceFor(name: string): string | undefined {
  const intended =
    FOREIGN_NAMES.get(name.toLowerCase()) ?? OPTION_NAMES.find((known) => isMisspelling(name, known));
  if (intended === undefined) return undefined;
  return `did you mean "${intended}"?${intended === 'maxAttempts' ? ' It counts the first attempt too' : ''}`;
}

/** Returns NaN for an invalid value. */
export function maxCatchUpOf(catchUp: unknown): number {
  return typeof catchUp === 'number' ? catchUp : ({ none: 0, latest: 1 }[String(catchUp)] ?? Number.NaN);
}

function isPositive(value: unknown): value is number {
  return typeof value === 'number' && value > 0;
}

function isDelayList(value: unknown): boolean {
  const isDelay = (ms: unknown): boolean => typeof ms === 'number' && ms >= 0 && ms <= MAX_RETRY_DELAY_MS;
  return Array.isArray(value) && [...value].every(isDelay);
}

function isRecord(value: unknown): boolean {
  const { read, swap } = Object(value);
  return typeof read === 'function' && typeof swap === 'function';
}
