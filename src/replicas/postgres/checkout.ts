import { type Client, type Pool, type PooledClient, untilIdle } from './driver.js';

/** For each pool that has our `acquire` listener, the clients that each pending checkout is guarding. */
const pendingByPool = new WeakMap<Pool, Set<Set<Client>>>();

/** Whether the application listens for the pool's `acquire` event. */
export function hasAcquireListener(pool: Pool): boolean {
  return pool.listenerCount('acquire') > (pendingByPool.has(pool) ? 1 : 0);
}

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
 * The pool removes its `error` listener before the promise of `connect()` resolves, and a busy process can
 * read the server's shutdown message in between. Only the `acquire` event comes early enough. It does not say
 * who gets the client, so every client that is acquired during the wait is guarded until the wait ends.
 *
 * Passing a callback to `connect()` would not do: wrappers often support only promises, or run their own
 * queries before they call back.
 */
async function connectGuarded(pool: Required<Pool>): Promise<PooledClient> {
  const pending = pendingByPool.get(pool) ?? listen(pool);
  const guarded = new Set<Client>();
  pending.add(guarded);
  try {
    const client = await pool.connect();
    client.on('error', ignore);
    return client;
  } finally {
    pending.delete(guarded);
    for (const client of guarded) client.off('error', ignore);
  }
}

/** Adds the `acquire` listener. It is never removed, because a wrapper of a pool may have no `off` method. */
function listen(pool: Pool): Set<Set<Client>> {
  const pending = new Set<Set<Client>>();
  pendingByPool.set(pool, pending);
  pool.on('acquire', (client) => {
    for (const guarded of pending) if (!guarded.has(client)) guarded.add(client.on('error', ignore));
  });
  return pending;
}

/** Ignoring a client's error is safe, because its current or next query fails too. */
function ignore(): void {}
