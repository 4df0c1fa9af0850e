import type { RaftWarning } from '../../runtime/health/warnings.js';
import { reasonOf } from '../../runtime/reason.js';
import { abortable } from '../abortable.js';
import { type Connection, loginTimeoutMs } from './connection.js';
import type { Pool, Rows } from './driver.js';
import { isContention } from './errors.js';

/**
 * The age at which a connection is replaced. The goal is a new connection at least once a minute, so this
 * value leaves ten seconds for the replacement to log in.
 */
const MAX_LIFETIME_MS = 50_000;
const MAX_RETRY_MS = 5_000;

/** A connection that is being opened. */
interface Attempt {
  readonly controller: AbortController;
  /** Resolves when the new connection has become the current connection. */
  readonly done: Promise<void>;
}

/**
 * The dedicated connection of one lease, opened on demand. The connection is replaced after an error and at
 * the end of its lifetime, so that the replica follows the database to a new address. At most two connections
 * are open at a time. They are either the current connection and its replacement, or two connections that are
 * still logging in.
 */
export class LeaseConnection {
  readonly #pool: Pool;
  readonly #open: (signal: AbortSignal) => Promise<Connection>;
  readonly #warn: (warning: RaftWarning) => void;
  #current: Connection | null = null;
  /** The pending connection attempts, oldest first. */
  readonly #attempts = new Set<Attempt>();
  /** Resolves when the latest query has ended. */
  #idle: Promise<unknown> = Promise.resolve();
  #timer: NodeJS.Timeout | undefined;
  #hasWarned = false;
  #isClosed = false;

  /** @param open opens a connection, and must close it when `signal` is aborted */
  constructor(
    pool: Pool,
    open: (signal: AbortSignal) => Promise<Connection>,
    warn: (warning: RaftWarning) => void,
  ) {
    this.#pool = pool;
    this.#open = open;
    this.#warn = warn;
  }

  /** Runs one query, and connects first if necessary. Calls must not overlap. */
  readonly query = async (text: string, signal: AbortSignal): Promise<Rows> => {
    signal.throwIfAborted();
    if (this.#current?.isClosed !== false) await abortable(signal, () => this.#connect());
    const connection = this.#current as Connection;
    const result = connection.query(text, signal).catch((error: unknown) => {
      // Drop the connection even after an SQL error: the server may have become a read-only standby, and its
      // host name may now point to the new primary.
      if (!isContention(error)) connection.destroy(error);
      throw error;
    });
    this.#idle = result.catch(() => {});
    return result;
  };

  close(): void {
    this.#isClosed = true;
    clearTimeout(this.#timer);
    this.#abandon(...this.#attempts);
    this.#current?.close();
  }

  /**
   * Races a new connection attempt against the oldest pending attempt. The oldest attempt is kept in case its
   * login is merely slow. The new attempt is needed in case the old login never completes.
   */
  async #connect(): Promise<void> {
    if (this.#isClosed) throw new Error('the connection was closed');
    const [, ...newer] = this.#attempts;
    this.#abandon(...newer);
    this.#attempt(this.#open);
    await Promise.race([...this.#attempts].map(({ done }) => done));
  }

  #attempt(open: (signal: AbortSignal) => Promise<Connection>): Promise<void> {
    const controller = new AbortController();
    const limitMs = loginTimeoutMs(this.#pool);
    const timeOut = (): void => controller.abort(new Error(`could not connect within ${limitMs} ms`));
    const timer = setTimeout(timeOut, limitMs).unref();
    const done = open(controller.signal)
      .finally(() => {
        clearTimeout(timer);
        this.#attempts.delete(attempt);
      })
      .then((connection) => this.#use(connection, controller.signal));
    done.catch((error: unknown) => controller.abort(error));
    const attempt = { controller, done };
    this.#attempts.add(attempt);
    return done;
  }

  #use(connection: Connection, signal: AbortSignal): void {
    signal.throwIfAborted();
    if (this.#isClosed) throw new Error('the connection was closed');
    const previous = this.#current;
    this.#current = connection;
    this.#hasWarned = false;
    this.#abandon(...this.#attempts);
    clearTimeout(this.#timer);
    void this.#idle.then(() => {
      previous?.close();
      this.#replaceAfter(this.#lifetimeMs);
    });
  }

  #abandon(...attempts: readonly Attempt[]): void {
    for (const attempt of attempts) {
      this.#attempts.delete(attempt);
      attempt.controller.abort(new Error('the connection attempt was abandoned'));
    }
  }

  get #lifetimeMs(): number {
    const poolMs = Number(this.#pool.options.maxLifetimeSeconds) * 1_000;
    return poolMs > 0 ? Math.min(poolMs, MAX_LIFETIME_MS) : MAX_LIFETIME_MS;
  }

  #replaceAfter(ms: number): void {
    clearTimeout(this.#timer);
    if (!this.#isClosed) this.#timer = setTimeout(() => void this.#replace(), ms).unref();
  }

  /**
   * Opens a replacement, but keeps using the current connection until the replacement has answered a query. A
   * successful login is not enough, because a connection pooler can accept the login and then queue the
   * queries.
   */
  async #replace(): Promise<void> {
    const current = this.#current;
    if (current?.isClosed !== false) return;
    try {
      await this.#attempt(async (signal) => {
        const connection = await this.#open(signal);
        await connection.query('SELECT 1', signal);
        return connection;
      });
    } catch (error) {
      if (current !== this.#current || current.isClosed) return;
      this.#replaceAfter(Math.min(this.#lifetimeMs, MAX_RETRY_MS));
      if (this.#hasWarned) return;
      this.#hasWarned = true;
      this.#warn({
        code: 'RECONNECT_FAILED',
        message: `cannot replace the connection of the lease: ${reasonOf(error)}. The old one stays in use, so this replica would not notice if the database moved; retrying`,
      });
    }
  }
}
