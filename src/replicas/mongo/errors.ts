import { RaftError } from '../../core/errors.ts';
import { reasonOf } from '../../runtime/reason.ts';

interface ServerError {
  readonly name?: unknown;
  readonly code?: unknown;
  readonly message?: unknown;
  readonly keyPattern?: object;
}

const DUPLICATE_KEY = 11_000;
/**
 * The error codes that retrying cannot fix: Unauthorized, AuthenticationFailed, DocumentValidationFailure,
 * and a duplicate key in an index other than `_id`.
 */
const MISCONFIGURED: readonly unknown[] = [13, 18, 121, DUPLICATE_KEY];
/** Atlas also uses this code for outages, such as an exceeded quota, so the message decides. */
const ATLAS_ERROR = 8_000;
const ATLAS_DENIAL = /not allowed to do action|not authorized|bad auth|authentication failed/i;
/** DocumentDB, Cosmos DB, FerretDB and Atlas each have their own code and words for a missing feature. */
const UNSUPPORTED = /support|implemented|not allowed|unknown|unrecognized/i;

const CLIENT_CLOSED =
  'the MongoClient is closed. If its first connection failed, it does not try again: call `await client.connect()` before start(), ' +
  'and exit or repeat that call if it rejects';

/**
 * Returns a `RaftError`, which makes `start()` reject, if retrying cannot fix the driver's error. Otherwise
 * returns the error itself, which counts as an outage.
 */
export function errorOf(cause: unknown): unknown {
  const { name }: ServerError = Object(cause);
  if (name === 'MongoTopologyClosedError') return new RaftError('STORE_FAILED', CLIENT_CLOSED, { cause });
  if (!isMisconfigured(cause)) return cause;
  return new RaftError('STORE_FAILED', `MongoDB rejected the call: ${reasonOf(cause)}`, { cause });
}

export function isDuplicateId(error: unknown): boolean {
  const { code, keyPattern = { _id: 1 } }: ServerError = Object(error);
  return code === DUPLICATE_KEY && '_id' in keyPattern;
}

export function isCollationRejected(error: unknown): boolean {
  // A denial can quote the whole command, including its collation.
  return mentions(error, /\bcollations?\b/i) && mentions(error, UNSUPPORTED) && !isMisconfigured(error);
}

/** Whether the server has no journal to wait for, because it runs in memory or with `--nojournal`. */
export function isJournalRejected(error: unknown): boolean {
  return mentions(error, /cannot use 'j' option/);
}

/**
 * Whether a read may have failed because the server lacks an operator. Imitations of MongoDB share no error code
 * for that, so any failure counts, unless the driver found no server to ask.
 */
export function mayLackOperator(error: unknown): boolean {
  const { name }: ServerError = Object(error);
  return name !== 'MongoServerSelectionError';
}

function isMisconfigured(error: unknown): boolean {
  const { code }: ServerError = Object(error);
  return MISCONFIGURED.includes(code) || (code === ATLAS_ERROR && mentions(error, ATLAS_DENIAL));
}

function mentions(error: unknown, pattern: RegExp): boolean {
  const { message }: ServerError = Object(error);
  return pattern.test(String(message));
}
