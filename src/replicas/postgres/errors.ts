import { errorField } from '../../runtime/errors.js';

export const UNDEFINED_TABLE: string = '42P01';
export const SERIALIZATION_FAILURE: string = '40001';
const LOCK_TIMEOUT = '55P03';
/** PgBouncer reports every error of its own with this code, whether or not it is transient. */
const PROTOCOL_VIOLATION = '08P01';

/** A wrong role, password or database, or a table with other columns or without its primary key. */
const MISCONFIGURED = ['28000', '28P01', '3D000', '42703', '42P10'];
const POOLER_DENIAL =
  /authentication failed|no such (database|user)|(database|role) ".*" does not exist|empty password/;
/** `pg` and libpq report these without a code. The patterns are anchored, because a password function may throw anything. */
const DRIVER_DENIAL = [
  /^SASL: .*client password must be a/,
  /^connection to server .*(authentication failed|no password supplied|no such (database|user)|(database|role) ".*" does not exist)/,
];

export function sqlState(error: unknown): string {
  return String((error as { readonly code?: unknown } | null)?.code);
}

/** A missing privilege, or no schema that the role may use. */
export function isNotPermitted(error: unknown): boolean {
  return ['42501', '3F000'].includes(sqlState(error));
}

/** Whether retrying cannot help, because the settings or the table are wrong. */
export function isMisconfigured(error: unknown): boolean {
  const message = errorField(error, 'message') ?? '';
  if (sqlState(error) === PROTOCOL_VIOLATION) return POOLER_DENIAL.test(message);
  return MISCONFIGURED.includes(sqlState(error)) || DRIVER_DENIAL.some((pattern) => pattern.test(message));
}

/** Whether a statement only met another transaction, which says nothing against its connection. */
export function isContention(error: unknown): boolean {
  return [LOCK_TIMEOUT, SERIALIZATION_FAILURE].includes(sqlState(error));
}

/** Whether the server rejected one statement, and the session goes on. Classes 08 and 57P end the session. */
export function isStatementError(error: unknown): boolean {
  return /^(?!08|57P)[0-9FHPX][0-9A-Z]{4}$/.test(sqlState(error));
}
