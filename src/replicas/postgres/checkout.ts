import { setImmediate } from 'node:timers/promises';
import { watchingAcquires } from './acquire-watch.js';
import { type Client, type Pool, type PooledClient, untilIdle } from './driver.js';
import { isKnownIdle } from './transaction.js';

/**
 * Takes a client from the pool, and keeps the client's `error` events from crashing the process until
 * `giveBack`.
 *
 * Also waits for any queries that the pool's `connect` listeners have started. Otherwise a timeout could
 * destroy the connection while those queries are pending. The queries would then fail, which can crash the
 * process.
 */
export async function checkOut(pool: Required<Pool>): Promise<PooledClient> {
  const client = await connectGuarded(pool);
  try {
    await untilIdle(client);
    return client;
  } catch (error) {
    giveBack(client, true);
    throw error;
  }
}

export function giveBack(client: PooledClient, isBroken: boolean): void {
  client.release(isBroken);
  client.off('error', ignore);
}

/**
 * Gives back a client that is inside a transaction, and returns whether `release()` ended that transaction.
 * Some pools wrap each checkout in one, in order to use `SET LOCAL`.
 */
export function endsOnRelease(pool: Pool, client: PooledClient): Promise<boolean> {
  // Once the client has been lent again, its state says nothing about `release()`.
  let wasIdleWhenLent: boolean | undefined;
  const onAcquire = ({ connection }: Client): void => {
    if (connection === client.connection) wasIdleWhenLent ??= isKnownIdle(client);
  };
  return watchingAcquires(pool, onAcquire, async () => {
    giveBack(client, false);
    await setImmediate();
    if (wasIdleWhenLent === undefined) await untilIdle(client).catch(ignore);
    return wasIdleWhenLent ?? isKnownIdle(client);
  });
}

/**
 * The pool removes its `error` listener before the promise of `connect()` resolves, and a busy process can
 * read the server's shutdown message in between. Only the `acquire` event comes early enough. It does not say
 * who gets the client, so every client that is acquired during the wait is guarded until the wait ends.
 *
 * Passing a callback to `connect()` would not do: wrappers often support only promises, or run their own
 * queries before they call back.
 */
async function connectGuarded(pool: Required<Pool>): Promise<PooledClient> {
  const guarded = new Set<Client>();
  const guard = (client: Client): void => {
    if (!guarded.has(client)) guarded.add(client.on('error', ignore));
  };
  try {
    return await watchingAcquires(pool, guard, async () => {
      const client = await pool.connect();
      client.on('error', ignore);
      return client;
    });
  } finally {
    for (const client of guarded) client.off('error', ignore);
  }
}

/** Ignoring a client's error is safe, because its current or next query fails too. */
function ignore(): void {}
