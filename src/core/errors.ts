/**
 * What went wrong. Codes are stable; messages may be reworded.
 *
 * A peer refused a request: `UNKNOWN_PEER` (the sender is not a member), `UNKNOWN_GROUP` (that host is not in the group),
 * `DUPLICATE_PEER` (another process uses this ip), `NOT_A_VOTER`, `GONE` (the list for catching up is no longer kept),
 * `INVALID_STATE` (a beat of a peer that does not lead), `OUT_OF_DATE` (an old term), `CONFLICTING_LEADER` (two leaders in one
 * term), `REJOINING` (it recovers from an empty store), `REFUSED_TRANSFER`, `BAD_REQUEST` (names the field), `BUSY`,
 * `TOO_LARGE`, `UNAUTHORIZED`.
 *
 * A write or read failed: `NO_LEADER`, `BUSY` and `TOO_LARGE` (nothing was written), `CONFLICT` (the condition was false;
 * nothing was written), `OUTCOME_UNKNOWN` (it may still be written, completely).
 *
 * A call failed: `BAD_OPTION`, `NOT_LEADER`, `BAD_TARGET`, `UNSUPPORTED`, `NOT_RUNNING`, `ABORTED`.
 *
 * Something else failed: `UNREACHABLE`, `TIMEOUT`, `BAD_REPLY`, `STORE_CORRUPT`, `STORE_IN_USE`, `STORE_MISMATCH`,
 * `STORE_TOO_NEW`, `STORE_FAILED`, `LISTENER_FAILED`, `JOB_FAILED` (the job of `whileLeader` threw), and `INTERNAL` (a bug of
 * this library: please report it).
 *
 * Schedules report `JOB_FAILED` for a failed attempt, and `SCHEDULE_STATE_FAILED` if their state cannot be read or written.
 */
export type RaftErrorCode =
  | 'ABORTED'
  | 'BAD_OPTION'
  | 'BAD_REPLY'
  | 'BAD_REQUEST'
  | 'BAD_TARGET'
  | 'BUSY'
  | 'CONFLICT'
  | 'CONFLICTING_LEADER'
  | 'DUPLICATE_PEER'
  | 'GONE'
  | 'INTERNAL'
  | 'INVALID_STATE'
  | 'JOB_FAILED'
  | 'LISTENER_FAILED'
  | 'NOT_A_VOTER'
  | 'NOT_LEADER'
  | 'NOT_RUNNING'
  | 'NO_LEADER'
  | 'OUTCOME_UNKNOWN'
  | 'OUT_OF_DATE'
  | 'REFUSED_TRANSFER'
  | 'REJOINING'
  | 'SCHEDULE_STATE_FAILED'
  | 'STORE_CORRUPT'
  | 'STORE_FAILED'
  | 'STORE_IN_USE'
  | 'STORE_MISMATCH'
  | 'STORE_TOO_NEW'
  | 'TIMEOUT'
  | 'TOO_LARGE'
  | 'UNAUTHORIZED'
  | 'UNKNOWN_GROUP'
  | 'UNKNOWN_PEER'
  | 'UNREACHABLE'
  | 'UNSUPPORTED';

/** Details of a `RaftError`. */
export interface RaftErrorDetails {
  /** The term of the peer that raised the error. A leader that sees a higher one steps down (D1). */
  readonly term?: number | undefined;
  /** The peer that the error is about. */
  readonly ip?: string | undefined;
  /** What caused it. */
  readonly cause?: unknown;
}

/** The one error class of this library. */
export class RaftError extends Error {
  override readonly name = 'RaftError';
  readonly code: RaftErrorCode;
  readonly term: number | undefined;
  readonly ip: string | undefined;

  constructor(code: RaftErrorCode, message: string, details: RaftErrorDetails = {}) {
    super(message, details.cause === undefined ? undefined : { cause: details.cause });
    this.code = code;
    this.term = details.term;
    this.ip = details.ip;
  }
}

/** `cause` as text, even if it is not an `Error` or cannot be converted. */
export function textOf(cause: unknown, convert: (cause: unknown) => string = String): string {
  try {
    return convert(cause);
  } catch {
    return 'something that cannot be shown';
  }
}

export function shortText(value: unknown): string {
  if (typeof value === 'string') return JSON.stringify(value.slice(0, 50));
  if (typeof value === 'object' && value !== null) return Array.isArray(value) ? 'a list' : 'an object';
  return String(value);
}

/**
 * Throws unless the option `isRight`. All errors about options have this form: `port: expected an integer from 1 to 65535, got 0`.
 * Leave out `came` if it may be a secret.
 *
 * @throws RaftError `BAD_OPTION`
 */
export function checkOption(name: string, isRight: boolean, expected: string, ...came: unknown[]): void {
  if (isRight) return;
  const [value] = came;
  const hasJson = typeof value === 'string' || typeof value === 'object';
  const shown = typeof value === 'function' ? 'a function' : textOf(value, hasJson ? JSON.stringify : String);
  const instead = came.length === 0 ? '' : `, got ${shown.slice(0, 200)}`;
  throw new RaftError('BAD_OPTION', `${name}: expected ${expected}${instead}`);
}

/** Throws `INTERNAL` if `condition` is false, which only a bug of this library can cause. */
export function assert(condition: boolean, message: string): asserts condition {
  if (!condition) throw new RaftError('INTERNAL', `assertion failed: ${message}`);
}

/** A refusal. */
export interface ErrorReply {
  readonly code: RaftErrorCode;
  readonly message: string;
  readonly term?: number;
}
