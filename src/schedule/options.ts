import { checkOption } from '../core/errors.ts';
import { Calendar } from './calendar/calendar.ts';
import { refuseMisreads } from './calendar/misreads.ts';
import { checkScheduleOptions, maxCatchUpOf } from './option-rules.ts';
import type { HistoryMode } from './state/recent.ts';
import type { ScheduleOptions } from './types.ts';

/** The first retry covers a glitch, and the second one outlasts a restart of whatever the job needs. */
const DEFAULT_RETRY_DELAYS_MS: readonly number[] = [1_000, 600_000];

export interface ResolvedSchedule extends Pick<ScheduleOptions, 'name' | 'record' | 'runLeaseMs' | 'signal'> {
  readonly calendar: Calendar;
  readonly maxAttempts: number;
  /** Whether attempts that a graceful handover cut short are exempt from `maxAttempts`. */
  readonly excusesHandovers: boolean;
  /** Empty if every retry follows the backoff. */
  readonly retryDelaysMs: readonly number[];
  /** Undefined unless the application has chosen one. */
  readonly historyMode: HistoryMode | undefined;
  readonly maxCatchUp: number;
  readonly runsAtStartup: boolean;
  readonly timeoutMs: number;
  readonly maxAbandoned: number;
}

/**
 * Validates the options of a schedule, and applies the defaults.
 * @throws RaftError `BAD_OPTION`
 */
export function resolveSchedule(options: ScheduleOptions): ResolvedSchedule {
  checkOption(
    'options',
    typeof options === 'object' && options !== null,
    'an object with name and cron',
    options,
  );
  checkScheduleOptions(options);
  const {
    name,
    cron,
    timeZone = 'UTC',
    record,
    maxAttempts,
    catchUp = 'latest',
    timeoutMs = Infinity,
    signal,
  } = options;
  const calendar = new Calendar(cron, timeZone);
  refuseMisreads(cron, timeZone);
  const retryDelaysMs = options.retryDelaysMs ?? (maxAttempts === undefined ? DEFAULT_RETRY_DELAYS_MS : []);
  return {
    name,
    calendar,
    record,
    maxAttempts: maxAttempts ?? retryDelaysMs.length + 1,
    excusesHandovers: maxAttempts === undefined,
    retryDelaysMs: [...retryDelaysMs],
    historyMode: options.history,
    maxCatchUp: maxCatchUpOf(catchUp),
    runsAtStartup: options.firstRun === 'at-startup',
    timeoutMs,
    maxAbandoned: options.maxAbandoned ?? 0,
    runLeaseMs: options.runLeaseMs,
    signal,
  };
}
