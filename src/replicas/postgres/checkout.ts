import { setImmediate, setTimeout } from 'node:timers/promises';
import { watchingAcquires } from './acquire-watch.ts';
import { type Client, type Pool, type PooledClient, untilIdle } from './driver.ts';
import { type TransactionState, TransactionWatch } from './transaction-watch.ts';

/** How long a wrapper that keeps the client after `release()` may take to send its COMMIT. */
const LATE_COMMIT_MS = 1_000;
const POLL_MS = 2;

/** A client that was taken from the pool. Its `error` events cannot crash the process until it is given back. */
export class Checkout {
  readonly #pool: Pool;
  /** What `connect()` returned, which may be the application's facade. */
  readonly client: PooledClient;
  /** The client of `pg` behind a facade, if the pool announced it. Otherwise this is `client`. */
  readonly underlying: Client;
  readonly #wasAcquired: boolean;
  /** Differs for each checkout, so that it identifies the client to which a facade forwards `on()`. */
  readonly #ignoreError = (): void => {};

  /**
   * Also waits for any queries that the pool's `connect` listeners have started. Otherwise a timeout could
   * destroy the connection while those queries are pending. The queries would then fail, which can crash the
   * process.
   */
  static async from(pool: Required<Pool>): Promise<Checkout> {
    const checkout = await guardingAcquires(
      pool,
      async (acquired) => new Checkout(pool, await pool.connect(), acquired),
    );
    try {
      await untilIdle(checkout.underlying);
      return checkout;
    } catch (error) {
      checkout.giveBack(true);
      throw error;
    }
  }

  private constructor(pool: Pool, client: PooledClient, acquired: ReadonlySet<Client>) {
    this.#pool = pool;
    this.client = client;
    client.on('error', this.#ignoreError);
    const underlying = [...acquired].find((one) => one.listeners('error').includes(this.#ignoreError));
    this.underlying = underlying ?? client;
    this.#wasAcquired = underlying !== undefined;
  }

  giveBack(isBroken: boolean): void {
    this.client.release(isBroken);
    this.client.off('error', this.#ignoreError);
  }

  /**
   * Gives back a client that is inside a transaction, and returns what became of that transaction. Some pools
   * wrap each checkout in one, in order to use `SET LOCAL`, and commit it in `release()`.
   */
  async giveBackInTransaction(signal: AbortSignal): Promise<TransactionState> {
    const [pool, client] = [this.#pool, this.underlying];
    const transaction = new TransactionWatch(client);
    try {
      return await watchingAcquires(pool, transaction.onAcquire, async () => {
        const { idleCount } = pool;
        this.client.release(false);
        const isKept = this.#wasAcquired && pool.idleCount === idleCount;
        const deadline = performance.now() + (isKept ? LATE_COMMIT_MS : 0);
        const mayCommit = (): boolean => client.readyForQuery === false || performance.now() < deadline;
        await setImmediate();
        while (transaction.isUndecided && mayCommit()) await setTimeout(POLL_MS, null, { signal });
        return transaction.state;
      });
    } finally {
      transaction.close();
      client.off('error', this.#ignoreError);
    }
  }
}

/**
 * The pool removes its `error` listener before the promise of `connect()` resolves, and a busy process can
 * read the server's shutdown message in between. Only the `acquire` event comes early enough. It does not say
 * who gets the client, so every client that is acquired during `task` is guarded until `task` ends.
 *
 * Passing a callback to `connect()` would not do: wrappers often support only promises, or run their own
 * queries before they call back.
 */
async function guardingAcquires<T>(
  pool: Pool,
  task: (acquired: ReadonlySet<Client>) => Promise<T>,
): Promise<T> {
  const acquired = new Set<Client>();
  const guard = (client: Client): void => {
    if (!acquired.has(client)) acquired.add(client.on('error', ignore));
  };
  try {
    return await watchingAcquires(pool, guard, () => task(acquired));
  } finally {
    for (const client of acquired) client.off('error', ignore);
  }
}

/** Ignoring a client's error is safe, because its current or next query fails too. */
function ignore(): void {}
