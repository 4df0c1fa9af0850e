import { CallLimit } from '../../runtime/call-limit.ts';
import type { RaftWarning } from '../../runtime/health/warnings.ts';
import { abortable } from '../abortable.ts';
import { Checkout } from './checkout.ts';
import { Connection } from './connection.ts';
import { type Client, checkSupported, type Pool, type Rows, rowsOf } from './driver.ts';
import { isConnectionUsableAfter, mayBeConnectionLimit } from './errors.ts';
import { isInTransaction, isKnownIdle } from './transaction.ts';

/**
 * The maximum number of concurrent attempts to borrow a connection from the pool. The same limit applies
 * separately to connections opened outside the pool. The limit is needed because many `SharedRecord` objects
 * can run queries at once.
 */
const MAX_AT_ONCE = 2;

/**
 * How long the pool is bypassed after it has failed to connect. The time counts from the first successful
 * connection outside the pool. Idle connections are used even during that time, because they need no login.
 */
const BYPASS_MS = 10_000;

const LEAKED_TRANSACTION: RaftWarning = {
  code: 'LEAKED_TRANSACTION',
  message:
    'the application returned a PostgreSQL connection to its pool inside a transaction. raftbeat leaves that transaction alone, ' +
    'and uses its own connections until it ends. Make sure that every BEGIN is followed by COMMIT or ROLLBACK before release()',
};

/**
 * Runs queries on connections that it borrows from the application's pool. If the pool is full, stuck or
 * failing, this class opens its own connections instead. Retrying through the pool would be harmful: the pool
 * cannot cancel a request for a connection, and it leaks a socket whenever a password function throws.
 *
 * The pool is also bypassed while it holds a connection that is inside a transaction. A write on that
 * connection would not be committed, and even borrowing it restarts the pool's idle timeout, which would keep
 * the transaction's locks forever. Closing the connection would be harmful too: a test harness, or a program
 * that sends BEGIN and COMMIT through `pool.query()`, would lose the first half of its transaction and commit
 * the second.
 */
export class PoolBorrower {
  readonly #pool: Pool;
  readonly #warn: (warning: RaftWarning) => void;
  readonly #requests = new CallLimit(MAX_AT_ONCE);
  readonly #ownConnections = new CallLimit(MAX_AT_ONCE);
  /** The number of pending requests to the pool whose callers have given up. */
  #abandoned = 0;
  #bypassUntil = 0;
  /** The pooled client that was last found inside a transaction, until its connection ends. */
  #leaked: Client | null = null;
  #hasWarned = false;
  /** Whether `connect()` opens a transaction that `release()` commits, so that none can leak. */
  #wrapsCheckouts = false;

  constructor(pool: Pool, warn: (warning: RaftWarning) => void) {
    this.#pool = pool;
    this.#warn = warn;
  }

  readonly query = async (text: string, signal: AbortSignal): Promise<Rows> => {
    const pool = this.#pool;
    if (pool.ending === true) throw new Error('cannot use a pool after calling end() on it');
    // The query leaves an idle connection in the pool. If the server closes that connection, the pool emits
    // `error`, which would crash the process without a listener.
    if (pool.listenerCount('error') === 0) pool.on('error', () => {});
    return abortable(signal, async () => {
      const rows = await this.#queryInside(text, signal);
      return rows ?? this.#ownConnections.run(() => this.#queryOutside(text, signal));
    });
  };

  /** Borrows a client from the pool. Returns null if the pool is being bypassed or fails to connect. */
  async #borrow(signal: AbortSignal): Promise<Checkout | null> {
    signal.throwIfAborted();
    const pool = this.#pool;
    if (pool.connect === undefined || this.#abandoned > 0) return null;
    const hasIdleClient = (pool.idleCount ?? 0) > (pool.waitingCount ?? 0);
    if (!hasIdleClient && performance.now() < this.#bypassUntil) return null;
    if (this.#leaked !== null && !isKnownIdle(this.#leaked)) return null;
    this.#forgetLeak();
    const borrowed = Checkout.from(pool as Required<Pool>).catch(() => {
      this.#bypassUntil = Infinity;
      return null;
    });
    try {
      return await abortable(signal, () => borrowed);
    } catch (error) {
      this.#abandoned++;
      void borrowed.then((checkout) => {
        this.#abandoned--;
        checkout?.giveBack(false);
      });
      throw error;
    }
  }

  /** Returns null, without running the query, if the pool is bypassed or has a leaked transaction. */
  async #queryInside(text: string, signal: AbortSignal): Promise<Rows | null> {
    const checkout = await this.#requests.run(() => this.#borrow(signal));
    if (checkout === null) return null;
    const { rows, inTransaction } = await this.#queryUnlessLeaked(checkout, text, signal);
    if (!inTransaction) {
      this.#wrapsCheckouts = false;
      checkout.giveBack(false);
      return rows;
    }
    const transaction = await checkout.giveBackInTransaction(signal);
    if (transaction === 'lost') {
      this.#wrapsCheckouts = false;
      if (rows === null) return null;
      throw new Error('the pool wrapped the query in a transaction, and failed to commit it');
    }
    if (rows !== null) return rows;
    if (transaction === 'open') {
      this.#onLeak(checkout.underlying);
      return null;
    }
    this.#wrapsCheckouts = true;
    return this.#queryInside(text, signal);
  }

  /** `rows` is null if the client's transaction may have leaked. Gives the client back only on failure. */
  async #queryUnlessLeaked(
    checkout: Checkout,
    text: string,
    signal: AbortSignal,
  ): Promise<{ readonly rows: Rows | null; readonly inTransaction: boolean }> {
    const { client, underlying } = checkout;
    try {
      checkSupported(underlying);
      const inTransaction = await abortable(signal, () => isInTransaction(underlying));
      if (inTransaction && !this.#wrapsCheckouts) return { rows: null, inTransaction };
      this.#hasWarned = false;
      return { rows: rowsOf(await abortable(signal, async () => client.query(text))), inTransaction };
    } catch (error) {
      checkout.giveBack(!isConnectionUsableAfter(error));
      throw error;
    }
  }

  #onLeak(client: Client): void {
    this.#forgetLeak();
    this.#leaked = client;
    client.on('end', this.#forgetLeak);
    if (!this.#hasWarned) this.#warn(LEAKED_TRANSACTION);
    this.#hasWarned = true;
  }

  readonly #forgetLeak = (): void => {
    this.#leaked?.off('end', this.#forgetLeak);
    this.#leaked = null;
  };

  async #queryOutside(text: string, signal: AbortSignal): Promise<Rows> {
    const connection = await Connection.open(this.#pool, signal).catch((error: unknown) => {
      // The pool may hold every connection that the server allows, so the next query waits for one of those.
      if (mayBeConnectionLimit(error)) this.#bypassUntil = 0;
      throw error;
    });
    try {
      await connection.acquire();
      await connection.verify();
      await connection.leaveTransaction();
      this.#bypassUntil = Math.min(this.#bypassUntil, performance.now() + BYPASS_MS);
      return await connection.query(text, signal);
    } finally {
      connection.close();
    }
  }
}
