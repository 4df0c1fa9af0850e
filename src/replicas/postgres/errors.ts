import { errorField } from '../../runtime/errors.ts';

export const UNDEFINED_TABLE: string = '42P01';
export const SERIALIZATION_FAILURE: string = '40001';
export const IN_FAILED_TRANSACTION: string = '25P02';
const TOO_MANY_CONNECTIONS = '53300';
const LOCK_TIMEOUT = '55P03';
/** PgBouncer uses this SQLSTATE code for all of its own errors, both transient and permanent. */
const PROTOCOL_VIOLATION = '08P01';

/**
 * The SQLSTATE codes for a wrong role, password or database, and for a table that has the wrong columns or
 * lacks its primary key.
 */
const MISCONFIGURED = ['28000', '28P01', '3D000', '42703', '42P10'];
const POOLER_DENIAL =
  /authentication failed|no such (database|user)|(database|role) ".*" does not exist|empty password/;
/**
 * The login failures that `pg` and libpq report without a code. The patterns are anchored, so that they do
 * not match an error from the application's password function.
 */
const DRIVER_DENIAL = [
  /^SASL: .*client password must be a/,
  /^connection to server .*(authentication failed|no password supplied|no such (database|user)|(database|role) ".*" does not exist)/,
];

export function sqlState(error: unknown): string {
  return String((error as { readonly code?: unknown } | null)?.code);
}

/** Whether the role lacks a privilege, or the schema does not exist. */
export function isNotPermitted(error: unknown): boolean {
  return ['42501', '3F000'].includes(sqlState(error));
}

/**
 * Whether row level security rejected a statement in a way that one more policy cannot fix. The server names
 * a policy only if that policy is restrictive. The second message comes from `row_security = off`.
 */
export function isRestrictedByPolicy(error: unknown): boolean {
  return /security policy "|affected by row-level security/.test(errorField(error, 'message') ?? '');
}

/** Whether a login may have failed on a connection limit of the server or of PgBouncer. */
export function mayBeConnectionLimit(error: unknown): boolean {
  return [TOO_MANY_CONNECTIONS, PROTOCOL_VIOLATION].includes(sqlState(error));
}

/** Whether retrying cannot help, because the settings or the table are wrong. */
export function isMisconfigured(error: unknown): boolean {
  const message = errorField(error, 'message') ?? '';
  if (sqlState(error) === PROTOCOL_VIOLATION) return POOLER_DENIAL.test(message);
  return MISCONFIGURED.includes(sqlState(error)) || DRIVER_DENIAL.some((pattern) => pattern.test(message));
}

/**
 * Whether to keep a connection after a failed statement: the cause was a concurrent transaction, or a missing
 * table that the next statement creates. After a timeout, the connection may never respond again. After any other
 * SQL error, the server may have become a read-only standby.
 */
export function isConnectionUsableAfter(error: unknown): boolean {
  return [LOCK_TIMEOUT, SERIALIZATION_FAILURE, UNDEFINED_TABLE].includes(sqlState(error));
}

/**
 * Whether a statement may have failed because the server lacks a function, defines it differently, or denies
 * its use. The SQLSTATE classes are: unsupported feature, invalid data, syntax or access, and internal error.
 */
export function mayLackFunction(error: unknown): boolean {
  return /^(0A|22|42|XX)\w{3}$/.test(sqlState(error));
}

/**
 * Whether the server rejected a statement but kept the session open. Errors whose SQLSTATE starts with 08 or
 * 57P end the session.
 */
export function isStatementError(error: unknown): boolean {
  return /^(?!08|57P)[0-9FHPX][0-9A-Z]{4}$/.test(sqlState(error));
}
