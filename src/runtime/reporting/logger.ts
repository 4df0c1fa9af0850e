import type { Clock } from '../clock.ts';
import { RateLimiter, type Source } from './rate-limiter.ts';

/** The structured fields of a log entry. */
export interface LogFields {
  /** The id of the node, host or replica that logs. */
  readonly node: string;
  readonly event: 'start' | 'makeLeader' | 'leaderLost' | 'schedule' | 'warning' | 'error';
  /** The group that the log entry is about. Only a host sets this field. */
  readonly group?: string;
  /** The schedule that the log entry is about. */
  readonly schedule?: string;
  /** When the scheduled run was due, in ISO 8601 format. */
  readonly scheduledAt?: string;
  /** The number of the attempt within that run. */
  readonly attempt?: number;
  /** How long the attempt took. */
  readonly durationMs?: number;
  /** The leader that was elected or lost. */
  readonly leader?: string;
  /** The term of that leader. */
  readonly term?: number;
  /** The code of a warning or an error. */
  readonly code?: string;
  /** The stack trace of an error's cause, such as an exception thrown by a job. */
  readonly stack?: string;
  /** The number of similar entries that the rate limit dropped before this one. */
  readonly suppressed?: number;
}

export type AttemptFields = Pick<LogFields, 'schedule' | 'scheduledAt' | 'attempt' | 'durationMs'>;

/** A logger that takes the fields first and the message second, such as pino. */
export interface Logger {
  info(fields: LogFields, message: string): unknown;
  warn(fields: LogFields, message: string): unknown;
  error(fields: LogFields, message: string): unknown;
}

/** A logger that has `log` instead of `info` and takes the message first, such as the `Logger` of NestJS. */
export interface MessageLogger {
  log(message: string): unknown;
  warn(message: string): unknown;
  error(message: string, stack?: string): unknown;
}

/**
 * The type of the `logger` option: a {@link Logger} or a {@link MessageLogger}. The second is declared loosely,
 * because its signatures would stop TypeScript from inferring the parameters of an inline `Logger`.
 */
// biome-ignore lint/suspicious/noExplicitAny: only `any` adds no signature to a union and is still callable
export type LoggerOption = Logger | { log(message: string): unknown; warn: any; error: any };

/** Writes to the user's logger, which may throw or reject. */
export class LogWriter {
  readonly #logger: Logger;
  readonly #limiter: RateLimiter;

  constructor(logger: Logger, clock: Pick<Clock, 'now'>) {
    this.#logger = logger;
    this.#limiter = new RateLimiter(clock);
  }

  write(level: keyof Logger, fields: LogFields, message: string, onFailure: () => void = () => {}): void {
    try {
      Promise.resolve(this.#logger[level](fields, message)).catch(onFailure);
    } catch {
      onFailure();
    }
  }

  /** Like `write`, with a rate limit for each event, code and schedule. */
  writeLimited(
    level: keyof Logger,
    fields: LogFields,
    message: string,
    { source = {}, onFailure }: { readonly source?: Source; readonly onFailure?: () => void } = {},
  ): void {
    const verdict = this.#limiter.admit(`${fields.event} ${fields.code} ${fields.schedule}`, source);
    if (verdict.isDropped) return;
    const { suppressed, notice } = verdict;
    this.write(level, suppressed > 0 ? { ...fields, suppressed } : fields, message + notice, onFailure);
  }
}
