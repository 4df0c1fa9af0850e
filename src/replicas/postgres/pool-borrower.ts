import { abortable } from '../abortable.js';
import { CallLimit } from '../call-limit.js';
import { Connection } from './connection.js';
import { type Pool, type PooledClient, type Rows, rowsOf, untilIdle } from './driver.js';
import { isContention } from './errors.js';

/** The limit on requests that wait for the pool, and on connections outside it. Many records can be due at once. */
const MAX_AT_ONCE = 2;

/** How long the pool is left alone after it has failed, counted from when the server is known to work. */
const REST_MS = 10_000;

/**
 * Runs queries on connections that it borrows from the application's pool. If the pool is full, stuck or failing, it opens its own.
 * Asking the pool again would do harm: it cannot cancel a request, and it leaks a socket whenever a password function throws.
 */
export class PoolBorrower {
  readonly #pool: Pool;
  readonly #requests = new CallLimit(MAX_AT_ONCE);
  readonly #ownConnections = new CallLimit(MAX_AT_ONCE);
  /** Requests for a connection whose callers have given up. */
  #abandoned = 0;
  #restsUntil = 0;

  constructor(pool: Pool) {
    this.#pool = pool;
  }

  readonly query = async (text: string, signal: AbortSignal): Promise<Rows> => {
    const pool = this.#pool;
    if (pool.ending === true) throw new Error('cannot use a pool after calling end() on it');
    // The query leaves an idle connection behind. If the server closes it, the pool discards it and emits `error`.
    if (pool.listenerCount('error') === 0) pool.on('error', () => {});
    return abortable(signal, async () => {
      const client = await this.#requests.run(() => this.#borrow(signal));
      return client === null
        ? this.#ownConnections.run(() => this.#queryOutside(text, signal))
        : queryAndGiveBack(client, text, signal);
    });
  };

  /** Returns null if the pool cannot help. */
  async #borrow(signal: AbortSignal): Promise<PooledClient | null> {
    signal.throwIfAborted();
    const pool = this.#pool;
    if (pool.connect === undefined || this.#abandoned > 0 || performance.now() < this.#restsUntil)
      return null;
    const borrowed = pool
      .connect()
      .then(prepare)
      .catch(() => {
        this.#restsUntil = Infinity;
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
      this.#restsUntil = Math.min(this.#restsUntil, performance.now() + REST_MS);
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
    // After a timeout, the connection may never answer again.
    isBroken = !isContention(error);
    throw error;
  } finally {
    giveBack(client, isBroken);
  }
}

/** Destroying a connection would also fail the queries of `connect` listeners, which can crash the process. So they must end first. */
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

/** The pool does not listen on a borrowed client. The query fails with the same error. */
function ignore(): void {}
