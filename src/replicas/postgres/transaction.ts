import { type Client, rowsOf } from './driver.ts';
import { IN_FAILED_TRANSACTION, sqlState } from './errors.ts';

/** The two timestamps are equal only in the first statement of a transaction. */
const PROBE = 'SELECT 1 WHERE transaction_timestamp() <> statement_timestamp()';

/** The latest transaction status of each client that has no `getTransactionStatus` method. */
const statuses = new WeakMap<Client, string | undefined>();

/**
 * Whether an idle client is inside a transaction, open or aborted. A query restarts the server's
 * `idle_in_transaction_session_timeout`, so one is sent only if the driver does not know the answer.
 */
export async function isInTransaction(client: Client): Promise<boolean> {
  if (statusOf(client) !== undefined) return !isKnownIdle(client);
  if (!statuses.has(client)) {
    statuses.set(client, undefined);
    client.connection?.on?.('readyForQuery', ({ status }) => statuses.set(client, status));
  }
  try {
    const rows = rowsOf(await client.query(PROBE));
    return client.connection === undefined ? rows.length > 0 : (statusOf(client) ?? 'I') !== 'I';
  } catch (error) {
    if (sqlState(error) === IN_FAILED_TRANSACTION) return true;
    throw error;
  }
}

/** Whether the driver knows that the client is outside a transaction. Sends nothing to the server. */
export function isKnownIdle(client: Client): boolean {
  return statusOf(client) === 'I';
}

/** Returns the protocol's status: `I` for idle, `T` in a transaction, or `E` in an aborted transaction. */
function statusOf(client: Client): string | undefined {
  try {
    return client.getTransactionStatus?.() ?? statuses.get(client);
  } catch {
    // `pg` has the method, but an older `pg-native` behind it does not.
    return undefined;
  }
}
