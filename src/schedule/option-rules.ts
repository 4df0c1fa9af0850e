// The one table of a schedule's options, for `schedule` and for the NestJS module.
import { checkOption, shortText } from '../core/errors.js';
import { GROUP_NAME, isGroupName } from '../wire/limits.js';
import { HISTORY_MODES, type HistoryMode } from './state/recent.js';
import type { ScheduleOptions } from './types.js';

const MAX_RETRY_DELAY_MS = 366 * 86_400_000;

interface Rule {
  /** Absent if `Calendar` validates the option. */
  readonly check?: readonly [isValid: (value: unknown) => boolean, expected: string];
  /**
   * What `schedule` does if the value is invalid. It only warns then, because an application's own configuration
   * may have a field of the same name. Without a fallback, it rejects.
   */
  readonly fallback?: string;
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
    fallback: 'uses the default backoff',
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
    fallback: 'makes no run at startup',
  },
  timeoutMs: { isSetting: true, check: [isPositive, 'a positive number'] },
  maxAbandoned: {
    isSetting: true,
    check: [
      (count) => count === Infinity || (Number.isInteger(count) && Number(count) >= 0),
      'a non-negative integer or Infinity',
    ],
    fallback: 'abandons no call',
  },
  runLeaseMs: {
    isSetting: true,
    check: [
      (ms) => ms === 0 || (isPositive(ms) && ms < Infinity),
      'a finite number of ms, or 0 for no run lease',
    ],
    fallback: 'has no run lease',
  },
  history: {
    isSetting: true,
    check: [(mode) => HISTORY_MODES.includes(mode as HistoryMode), "'full', 'no-errors' or 'none'"],
    fallback: 'keeps its history without errors',
  },
  signal: { check: [(signal) => typeof Object(signal).aborted === 'boolean', 'an AbortSignal'] },
  record: { check: [isRecord, 'a SharedRecord, such as the result of inPostgres(pool, name)'] },
};

export const OPTION_NAMES: readonly string[] = Object.keys(RULES);
export const SETTING_NAMES: readonly string[] = Object.entries(RULES).flatMap(([name, { isSetting }]) =>
  isSetting ? name : [],
);

export interface IgnoredValue {
  readonly name: string;
  readonly problem: string;
  readonly fallback: string;
}

/** @throws RaftError `BAD_OPTION` for an invalid value that has no fallback */
export function checkValues(options: object): void {
  for (const { name, value, expected, fallback } of invalidValues(options)) {
    // Leave a record out of the message, because a pool passed by mistake contains a password.
    if (name === 'record') checkOption(name, false, expected);
    if (fallback === undefined) checkOption(name, false, expected, value);
  }
}

/** Returns the invalid values that have a fallback. */
export function ignoredValues(options: object): readonly IgnoredValue[] {
  return invalidValues(options).flatMap(({ name, value, expected, fallback }) =>
    fallback === undefined
      ? []
      : { name, problem: `${name} must be ${expected}, got ${shortText(value)}`, fallback },
  );
}

/** Returns the fields of `options` that are not in the table. */
export function unknownOptions(options: object): object {
  return Object.fromEntries(Object.entries(options).filter(([name]) => !Object.hasOwn(RULES, name)));
}

/** Returns NaN for an invalid value. */
export function maxCatchUpOf(catchUp: unknown): number {
  return typeof catchUp === 'number' ? catchUp : ({ none: 0, latest: 1 }[String(catchUp)] ?? Number.NaN);
}

interface InvalidValue {
  readonly name: string;
  readonly value: unknown;
  readonly expected: string;
  readonly fallback: string | undefined;
}

function invalidValues(options: object): readonly InvalidValue[] {
  return Object.entries(RULES).flatMap(([name, { check, fallback }]) => {
    const value: unknown = Reflect.get(options, name);
    const isOmitted = value === undefined && name !== 'name';
    return check === undefined || isOmitted || check[0](value)
      ? []
      : { name, value, expected: check[1], fallback };
  });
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
