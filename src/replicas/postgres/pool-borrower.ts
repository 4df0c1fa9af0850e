import { abortable } from '../abortable.js';
import { CallLimit } from '../call-limit.js';
import { Connection } from './connection.js';
import { type Pool, type PooledClient, type Rows, rowsOf, untilIdle } from './driver.js';
import { isContention } from './errors.js';

/**
 * The maximum number of concurrent attempts to borrow a connection from the pool. The same limit applies
 * separately to connections opened outside the pool. The limit is needed because many `SharedRecord` objects
 * can run queries at once.
 */
const MAX_AT_ONCE = 2;

/**
 * How long the pool is bypassed after it has failed to connect. The time counts from the first successful
 * connection outside the pool.
 */
const BYPASS_MS = 10_000;

/**
 * Runs queries on connections that it borrows from the application's pool. If the pool is full, stuck or
 * failing, this class opens its own connections instead. Retrying through the pool would be harmful: the pool
 * cannot cancel a request for a connection, and it leaks a socket whenever a password function throws.
 */
export class PoolBorrower {
  readonly #pool: Pool;
  readonly #requests = new CallLimit(MAX_AT_ONCE);
  readonly #ownConnections = new CallLimit(MAX_AT_ONCE);
  /** The number of pending requests to the pool whose callers have given up. */
  #abandoned = 0;
  #bypassUntil = 0;

  constructor(pool: Pool) {
    this.#pool = pool;
  }

  readonly query = async (text: string, signal: AbortSignal): Promise<Rows> => {
    const pool = this.#pool;
    if (pool.ending === true) throw new Error('cannot use a pool after calling end() on it');
    // The query leaves an idle connection in the pool. If the server closes that connection, the pool emits
    // `error`, which would crash the process without a listener.
    if (pool.listenerCount('error') === 0) pool.on('error', () => {});
    return abortable(signal, async () => {
      const client = await this.#requests.run(() => this.#borrow(signal));
      return client === null
        ? this.#ownConnections.run(() => this.#queryOutside(text, signal))
        : queryAndGiveBack(client, text, signal);
    });
  };

  /** Borrows a client from the pool. Returns null if the pool is being bypassed or fails to connect. */
  async #borrow(signal: AbortSignal): Promise<PooledClient | null> {
    signal.throwIfAborted();
    const pool = this.#pool;
    if (pool.connect === undefined || this.#abandoned > 0 || performance.now() < this.#bypassUntil)
      return null;
    const borrowed = pool
      .connect()
      .then(prepare)
      .catch(() => {
        this.#bypassUntil = Infinity;
        return null;
      });
    try {
      return await abortable(signal, () => borrowed);
    } catch (error) {
      this.#abandoned++;
      void borrowed.then((client) => {
        this.#abandoned--;
        if (client !== null) giveBack(client, false);
      });
      throw error;
    }
  }

  async #queryOutside(text: string, signal: AbortSignal): Promise<Rows> {
    const connection = await Connection.open(this.#pool, signal);
    try {
      await connection.verify();
      this.#bypassUntil = Math.min(this.#bypassUntil, performance.now() + BYPASS_MS);
      return await connection.query(text, signal);
    } finally {
      connection.close();
    }
  }
}

async function queryAndGiveBack(client: PooledClient, text: string, signal: AbortSignal): Promise<Rows> {
  let isBroken = false;
  try {
    return rowsOf(await abortable(signal, async () => client.query(text)));
  } catch (error) {
    // Discard the connection unless a concurrent transaction caused the error. After a timeout, the
    // connection may never respond again. After an SQL error, the server may have become a read-only standby.
    isBroken = !isContention(error);
    throw error;
  } finally {
    giveBack(client, isBroken);
  }
}

/**
 * Waits for any queries that the pool's `connect` listeners have started. Otherwise a timeout could destroy
 * the connection while those queries are pending. The queries would then fail, which can crash the process.
 */
async function prepare(client: PooledClient): Promise<PooledClient> {
  client.on('error', ignore);
  try {
    await untilIdle(client);
    return client;
  } catch (error) {
    giveBack(client, true);
    throw error;
  }
}

function giveBack(client: PooledClient, isBroken: boolean): void {
  client.release(isBroken);
  client.off('error', ignore);
}

/**
 * The `error` listener for a borrowed client. The pool removes its own listener while a client is borrowed.
 * Ignoring the error is safe, because the query rejects with the same error.
 */
function ignore(): void {}
