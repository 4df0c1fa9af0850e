import { abortable } from '../abortable.js';
import { Connection } from './connection.js';
import { type Pool, type PooledClient, type Rows, rowsOf, untilIdle } from './driver.js';
import { isContention } from './errors.js';

/** Runs queries on connections that it borrows from the application's pool, without letting timeouts fill that pool. */
export class PoolBorrower {
  readonly #pool: Pool;
  /** Requests for a connection whose callers have given up. A pool cannot cancel them. */
  #abandoned = 0;

  constructor(pool: Pool) {
    this.#pool = pool;
  }

  readonly query = async (text: string, signal: AbortSignal): Promise<Rows> => {
    signal.throwIfAborted();
    const pool = this.#pool;
    // The query leaves an idle connection behind. If the server closes it, the pool discards it and emits `error`.
    if (pool.listenerCount('error') === 0) pool.on('error', () => {});
    if (pool.connect === undefined || this.#abandoned > 0) return this.#queryOutside(text, signal);
    const client = await this.#borrow(pool.connect(), signal);
    try {
      const rows = rowsOf(await abortable(signal, async () => client.query(text)));
      giveBack(client, false);
      return rows;
    } catch (error) {
      // After a timeout, the connection may never answer again.
      giveBack(client, !isContention(error));
      throw error;
    }
  };

  async #borrow(request: Promise<PooledClient>, signal: AbortSignal): Promise<PooledClient> {
    const borrowed = request.then(prepare);
    try {
      return await abortable(signal, () => borrowed);
    } catch (error) {
      this.#abandoned++;
      const forget = (): void => void this.#abandoned--;
      borrowed.then((client) => giveBack(client, false)).then(forget, forget);
      throw error;
    }
  }

  /** The pool is full, or stuck in a login that may never end. Asking it again would only add to that. */
  async #queryOutside(text: string, signal: AbortSignal): Promise<Rows> {
    const connection = await Connection.open(this.#pool, signal);
    try {
      await connection.verify();
      return await connection.query(text, signal);
    } finally {
      connection.close();
    }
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
