import { isBuiltIn } from '../../runtime/built-in.ts';
import { CallLimit } from '../../runtime/call-limit.ts';
import { abortable } from '../abortable.ts';
import { LOGIN_TIMEOUT_MS, type OwnedConnection } from '../connections/connection-owner.ts';
import {
  type Client,
  checkSupported,
  type Pool,
  type PooledClient,
  type Rows,
  rowsOf,
  untilIdle,
} from './driver.ts';
import { isStatementError } from './errors.ts';
import { isInTransaction } from './transaction.ts';

/** How long the server gets to confirm a graceful close. */
const CLOSE_TIMEOUT_MS = 1_000;

/**
 * Allows only one `pg-native` login at a time. Such a login cannot be canceled, and it occupies one of the
 * four threads that the process also needs for file I/O and DNS lookups.
 */
const nativeLogins = new CallLimit(1);

/** A connection that does not belong to the pool, but uses the pool's settings and hooks. */
export class Connection implements OwnedConnection {
  readonly #pool: Pool;
  readonly #client: PooledClient;
  readonly #query: Client['query'];
  readonly #closed = new AbortController();
  #login: Promise<unknown> = Promise.resolve();
  #isAnnounced = false;
  #isAcquired = false;

  /**
   * Logs in, and runs the pool's `onConnect` hook and `connect` listeners. The pool's `verify` hook is not
   * run. Aborting `signal` closes the connection, even after it has opened.
   */
  static async open(pool: Pool, signal: AbortSignal): Promise<Connection> {
    signal.throwIfAborted();
    const connection = new Connection(pool);
    signal.addEventListener('abort', () => connection.destroy(signal.reason));
    await connection.#setUp(() => connection.#connect());
    return connection;
  }

  private constructor(pool: Pool) {
    this.#pool = pool;
    // The pool's listeners may wrap `release`, which every pooled client has.
    this.#client = Object.assign(new pool.Client(settingsOf(pool)), { release(): void {} });
    checkSupported(this.#client);
    this.#client.on('error', (error) => this.destroy(error));
    this.#query = this.#client.query.bind(this.#client);
    this.#client.query = (...args) => this.#queryForHook(args);
  }

  get isClosed(): boolean {
    return this.#closed.signal.aborted;
  }

  /** Runs the pool's `verify` hook, if it has one. */
  verify(): Promise<void> {
    const { options } = this.#pool;
    return this.#setUp(async () => {
      if (options.verify === undefined) return;
      await new Promise<void>((resolve, reject) => {
        const result = options.verify?.(this.#client, (error) => (error ? reject(error) : resolve()));
        Promise.resolve(result).catch(reject);
      });
      await untilIdle(this.#client);
    });
  }

  /** Runs the pool's `acquire` listeners, which may select a role. Closing then releases the client. */
  acquire(): Promise<void> {
    return this.#setUp(async () => {
      this.#isAcquired = true;
      this.#pool.emit('acquire', this.#client);
      await untilIdle(this.#client);
    });
  }

  /** Rolls back a transaction that one of the pool's hooks has left open, as test harnesses do. */
  leaveTransaction(): Promise<void> {
    return this.#setUp(async () => {
      if (await isInTransaction(this.#client)) await this.#query('ROLLBACK');
    });
  }

  /** Runs one query. Calls must not overlap. */
  readonly query = (text: string, signal: AbortSignal): Promise<Rows> =>
    abortable(signal, () => this.send(text));

  /** Runs one query, which ends only with its reply or with the connection. */
  async send(text: string): Promise<Rows> {
    return rowsOf(await abortable(this.#closed.signal, async () => this.#query(text)));
  }

  /**
   * Closes the connection gracefully, so that the server does not log an error. If the server is unreachable,
   * the closing socket does not keep the process alive.
   */
  close(): void {
    if (!this.#end(new Error('the connection was closed'))) return;
    const stream = this.#client.connection?.stream;
    stream?.unref?.();
    setTimeout(() => stream?.destroy(), CLOSE_TIMEOUT_MS).unref();
  }

  destroy(reason: unknown): void {
    if (this.#end(reason)) this.#client.connection?.stream.destroy();
  }

  /** Ends the client, and returns whether the connection was still open. */
  #end(reason: unknown): boolean {
    if (this.isClosed) return false;
    this.#closed.abort(reason);
    const client = this.#client;
    const end = (): Promise<void> => client.end();
    const ended = client.connection === undefined ? this.#login.then(end, end) : end();
    // Emit `remove` as the pool would, so that an application that tracks clients in a `connect` listener can
    // forget this client.
    const announce = (): void => {
      if (this.#isAcquired) {
        client.release();
        this.#pool.emit('release', undefined, client);
      }
      if (this.#isAnnounced) this.#pool.emit('remove', client);
    };
    ended.then(announce).catch(() => {});
    return true;
  }

  async #connect(): Promise<void> {
    const [pool, client] = [this.#pool, this.#client];
    const logIn = async (): Promise<unknown> => this.isClosed || client.connect();
    this.#login = client.connection === undefined ? nativeLogins.run(logIn) : logIn();
    await this.#login;
    this.#closed.signal.throwIfAborted();
    await pool.options.onConnect?.(client);
    this.#closed.signal.throwIfAborted();
    this.#isAnnounced = true;
    pool.emit('connect', client);
    await untilIdle(client);
  }

  async #setUp(step: () => Promise<void>): Promise<void> {
    try {
      await abortable(this.#closed.signal, step);
    } catch (error) {
      this.destroy(error);
      throw error;
    }
  }

  /**
   * Runs a query on behalf of one of the application's hooks. If the connection fails, the query deliberately
   * never settles. Hooks often lack error handling, so a rejection would crash the process because of a
   * connection that the application does not even use.
   */
  #queryForHook(args: readonly unknown[]): unknown {
    const isMuted = (error: unknown): boolean => {
      if (error && !isStatementError(error)) this.destroy(error);
      return Boolean(error) && this.isClosed;
    };
    const guard = (arg: unknown): unknown =>
      typeof arg === 'function'
        ? (error: unknown, result: unknown) => isMuted(error) || arg(error, result)
        : arg;
    const result = this.#query(...args.map(guard));
    if (!isBuiltIn(result, 'Promise')) return result;
    return result.catch((error) => (isMuted(error) ? new Promise(() => {}) : Promise.reject(error)));
  }
}

/**
 * Copies the pool's settings. This is done for each login, because applications rotate credentials in place.
 * A spread would lose the password, which is not enumerable.
 */
function settingsOf({ options }: Pool): object {
  const connectionTimeoutMillis = options.connectionTimeoutMillis || LOGIN_TIMEOUT_MS;
  const copy: object = Object.create(
    Object.getPrototypeOf(options),
    Object.getOwnPropertyDescriptors(options),
  );
  return Object.assign(copy, { connectionTimeoutMillis });
}
