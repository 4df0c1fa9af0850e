const DEFAULT_TIMEOUT_MS = 10_000;

/**
 * The fraction of the time limit that is allowed for one lock wait. An update can wait twice: for its place
 * in the queue, and then for the transaction that holds the row.
 */
const LOCK_SHARE = 0.4;

/**
 * Makes the server give up on `statement` no later than the caller does. A backend that waits for a lock does
 * not notice that its client is gone, so each timeout would otherwise leave a waiting backend behind.
 *
 * The returned SQL is sent as one message and runs as one implicit transaction. A paused client therefore
 * cannot keep the transaction open. The SQL also leaves no session state behind, so it works in PgBouncer's
 * transaction mode.
 *
 * Pass values as literals, because a message with several statements cannot have parameters. Setting the
 * timeouts inside a single parameterized statement would not work, because that statement would wait for a
 * table lock before it could set them.
 */
export function bounded(statement: string, timeoutMs: number = DEFAULT_TIMEOUT_MS): string {
  return [
    `SET LOCAL lock_timeout = ${Math.ceil(LOCK_SHARE * timeoutMs)}`,
    `SET LOCAL statement_timeout = ${Math.ceil(timeoutMs)}`,
    statement,
  ].join('; ');
}

/** With `synchronous_commit = off`, a server crash could undo an acknowledged write. */
export function durable(write: string): string {
  return `SET LOCAL synchronous_commit = on; ${write}`;
}

/**
 * Quotes `text` as an escape string (`E'...'`), whose meaning does not depend on
 * `standard_conforming_strings`.
 */
export function literal(text: string): string {
  if (text.includes('\0')) throw new Error('PostgreSQL cannot store text that contains NUL');
  return `E'${text.replace(/['\\]/g, '$&$&')}'`;
}

export function identifier(name: string): string {
  return `"${name.replaceAll('"', '""')}"`;
}
