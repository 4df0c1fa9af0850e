import { type ErrorReply, RaftError, type RaftErrorCode, shortText, textOf } from '../core/errors.ts';
import { Fields } from './fields.ts';

/** The maximum length of a peer's error message, in characters. */
const MAX_MESSAGE_LENGTH = 1_000;
const MAX_CODE_LENGTH = 50;

/**
 * Returns the fields of a successful reply. Every reply decoder starts here.
 *
 * @throws RaftError with the code of an error reply, or `BAD_REPLY` naming the invalid field
 */
export function replyFields(raw: unknown, knownCodes: ReadonlySet<string> = REMOTE_ERROR_CODES): Fields {
  const fields = new Fields(raw, 'reply', 'BAD_REPLY');
  const refusal = readErrorReply(fields, knownCodes);
  if (refusal !== null) throw refusal;
  return fields;
}

/**
 * Checks a field that a reply must repeat if its request had it.
 * @throws RaftError `BAD_REPLY`
 */
export function checkEcho(name: string, sent: number | undefined, received: number | undefined): void {
  if (sent !== undefined && received !== sent)
    throw new RaftError('BAD_REPLY', `reply.${name}: expected ${sent} as in the request, got ${received}`);
}

/** Converts an error reply to a `RaftError`. Returns null for a successful reply. */
export function readErrorReply(
  fields: Fields,
  knownCodes: ReadonlySet<string> = REMOTE_ERROR_CODES,
): RaftError | null {
  if (!fields.has('code')) return null;
  const message = fields.text('message', MAX_MESSAGE_LENGTH);
  const code = fields.text('code', MAX_CODE_LENGTH);
  if (!knownCodes.has(code))
    return new RaftError('BAD_REPLY', `unknown error code ${shortText(code)}: ${message}`);
  return new RaftError(
    code as RaftErrorCode,
    message,
    fields.has('term') ? { term: fields.integer('term') } : {},
  );
}

/**
 * Reads an error code within a batch. Unknown codes become `BAD_REPLY`, so they do not fail the whole batch.
 */
export function readErrorCode(fields: Fields): RaftErrorCode {
  const code = fields.text('code', MAX_CODE_LENGTH) as RaftErrorCode;
  return REMOTE_ERROR_CODES.has(code) ? code : 'BAD_REPLY';
}

/** Converts anything thrown into the reply that rejects a request. */
export function errorReply(error: unknown): ErrorReply {
  if (!(error instanceof RaftError)) return { code: 'INTERNAL', message: textOf(error) };
  const { code, message, term } = error;
  return term === undefined ? { code, message } : { code, message, term };
}

export const REMOTE_ERROR_CODES: ReadonlySet<RaftErrorCode> = new Set<RaftErrorCode>([
  'BAD_REQUEST',
  'BAD_TARGET',
  'BUSY',
  'CONFLICT',
  'CONFLICTING_LEADER',
  'DUPLICATE_PEER',
  'GONE',
  'INTERNAL',
  'INVALID_STATE',
  'NOT_A_VOTER',
  'NOT_LEADER',
  'NOT_RUNNING',
  'NO_LEADER',
  'OUTCOME_UNKNOWN',
  'OUT_OF_DATE',
  'REFUSED_TRANSFER',
  'REJOINING',
  'STORE_FAILED',
  'TOO_LARGE',
  'UNAUTHORIZED',
  'UNKNOWN_GROUP',
  'UNKNOWN_PEER',
  'UNSUPPORTED',
]);
