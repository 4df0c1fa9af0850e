/**
 * Identifies the cause of a `RaftError`. Codes are stable; messages may change between releases.
 *
 * A peer rejected a request:
 * - `UNKNOWN_PEER`, `NOT_A_VOTER`: the sender is not a member, or not a voter.
 * - `UNKNOWN_GROUP`: the host has not joined the group.
 * - `DUPLICATE_PEER`: two processes use the same node id.
 * - `GONE`: the snapshot requested for a catch-up has been released.
 * - `INVALID_STATE`, `OUT_OF_DATE`: the heartbeat came from a non-leader, or from an older term.
 * - `CONFLICTING_LEADER`: one term has two leaders.
 * - `REJOINING`: the peer is recovering from an empty store.
 * - `REFUSED_TRANSFER`, `BAD_REQUEST`, `BUSY`, `TOO_LARGE`, `UNAUTHORIZED`.
 *
 * A registry operation failed:
 * - `NO_LEADER`, `BUSY`, `TOO_LARGE`: nothing was written.
 * - `CONFLICT`: a compare-and-swap failed, and nothing was written.
 * - `OUTCOME_UNKNOWN`: the write may still commit.
 *
 * Other failures:
 * - API calls: `BAD_OPTION`, `NOT_LEADER`, `BAD_TARGET`, `UNSUPPORTED`, `NOT_RUNNING`, `ABORTED`.
 * - Network: `UNREACHABLE`, `TIMEOUT`, `BAD_REPLY`.
 * - Storage: `STORE_CORRUPT`, `STORE_IN_USE`, `STORE_MISMATCH`, `STORE_TOO_NEW`, `STORE_FAILED`.
 * - `LISTENER_FAILED`, `JOB_FAILED`: a listener, a `whileLeader` job or a scheduled run threw.
 * - `SCHEDULE_STATE_FAILED`: a schedule's state could not be read or written.
 * - `INTERNAL`: an invariant was violated, usually by a bug in raftbeat. Please report it.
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
  /**
   * The term of the node that raised the error. A leader steps down if this term is higher than its own (D1).
   */
  readonly term?: number | undefined;
  /** The id of the node concerned. */
  readonly ip?: string | undefined;
  /** The underlying error. */
  readonly cause?: unknown;
}

/** The class of all raftbeat errors. Use `code` to tell the errors apart. */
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

/** Converts any thrown value to a string, without throwing. */
export function textOf(cause: unknown, convert: (cause: unknown) => string = String): string {
  try {
    return convert(cause);
  } catch {
    return 'an unprintable value';
  }
}

export function shortText(value: unknown): string {
  if (typeof value === 'string') return JSON.stringify(value.slice(0, 50));
  if (typeof value === 'object' && value !== null) return Array.isArray(value) ? 'an array' : 'an object';
  return typeof value === 'bigint' ? `${value}n` : String(value);
}

/** Returns Nacos's text for an unknown peer. `ip` is undefined if a caller passed an id in place of a peer. */
export function unknownPeerText(ip: string | undefined): string {
  return `can not find peer: ${ip ?? 'expected { ip, state, term }, got a value without an ip'}`;
}

/**
 * Validates an option, with a message such as `port: expected an integer from 1 to 65535, got 0`.
 *
 * @param received the value to quote in the message; omit it for secrets
 * @throws RaftError `BAD_OPTION`
 */
export function checkOption(name: string, isValid: boolean, expected: string, ...received: unknown[]): void {
  if (isValid) return;
  const [value] = received;
  const hasJson = typeof value === 'string' || typeof value === 'object';
  const shown = typeof value === 'function' ? 'a function' : textOf(value, hasJson ? JSON.stringify : String);
  const instead = received.length === 0 ? '' : `, got ${shown.slice(0, 200)}`;
  throw new RaftError('BAD_OPTION', `${name}: expected ${expected}${instead}`);
}

/** Checks an invariant, and throws `INTERNAL` if it is violated. */
export function assert(condition: boolean, message: string): asserts condition {
  if (!condition) throw new RaftError('INTERNAL', `assertion failed: ${message}`);
}

/** The wire form of a rejected request. */
export interface ErrorReply {
  readonly code: RaftErrorCode;
  readonly message: string;
  readonly term?: number;
}
