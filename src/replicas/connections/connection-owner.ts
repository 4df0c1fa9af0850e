import { CallLimit } from '../../runtime/call-limit.ts';
import type { RaftWarning } from '../../runtime/health/warnings.ts';
import { detached } from '../../runtime/process/async-context.ts';
import { reasonOf } from '../../runtime/reason.ts';
import { abortable } from '../abortable.ts';
import { LoginBackoff } from './login-backoff.ts';

/**
 * The age at which a connection is replaced. The goal is a new connection at least once a minute, so this
 * value leaves ten seconds for the replacement to log in.
 */
export const DEFAULT_LIFETIME_MS = 50_000;
const MAX_RETRY_MS = 5_000;
/** A shorter wait for a login takes no significant time from its call. */
const MIN_GRACE_MS = 20;
export const LOGIN_TIMEOUT_MS = 30_000;

export interface OwnedConnection {
  readonly isClosed: boolean;
  /** Closes the connection gracefully, without waiting for the server. */
  close(): void;
  /** Closes the socket. A request in progress rejects. */
  destroy(reason: unknown): void;
}

/** What a {@link ConnectionOwner} needs to know about a driver. */
export interface Connector<Connection> {
  /** Logs in. Must close the connection when `signal` is aborted, even after it has opened. */
  open(signal: AbortSignal): Promise<Connection>;
  /** Sends a request on a replacement. Omit it if `open` has already sent one. */
  probe?(connection: Connection, signal: AbortSignal): Promise<unknown>;
  /**
   * Whether the server may block this host if `open` keeps failing with `error`. An outage must not count,
   * because a delayed login would cost the lease holder its head start.
   */
  risksBlock?(error: unknown): boolean;
  /** Whether the connection is still usable after a call has failed with `error`. By default it is not. */
  survives?(error: unknown): boolean;
  /** The user's limit for a login. It applies only if it is longer than the default. */
  loginTimeoutMs?(): number | undefined;
  /** The user's limit for a connection's age. It applies only if it is positive. */
  lifetimeMs?(): number;
}

/** Runs calls on a connection that it opens when necessary. */
export interface ConnectionRunner<Connection> {
  /**
   * Calls take turns, because aborting one closes the connection. A call keeps the process alive.
   * @param work must reject when its connection is destroyed, and must not watch `signal`
   */
  run<Result>(signal: AbortSignal, work: (connection: Connection) => Promise<Result>): Promise<Result>;
}

/** A connection that is being opened. */
interface Attempt {
  readonly controller: AbortController;
  /** Resolves when the new connection has become the current connection. */
  readonly done: Promise<void>;
}

/**
 * The dedicated connection of one record. The connection is replaced after an error and at the end of its
 * lifetime, so that the record follows the database to a new address. A login outlives the call that began it.
 * At most two connections are open at a time. They are either the current connection and its replacement, or
 * two connections that are still logging in.
 */
export class ConnectionOwner<Connection extends OwnedConnection> implements ConnectionRunner<Connection> {
  readonly #connector: Connector<Connection>;
  readonly #warn: ((warning: RaftWarning) => void) | undefined;
  readonly #calls = new CallLimit(1);
  readonly #backoff = new LoginBackoff();
  #current: Connection | null = null;
  /** The pending connection attempts, oldest first. */
  readonly #attempts = new Set<Attempt>();
  /** Resolves when the latest request has ended. */
  #idle: Promise<unknown> = Promise.resolve();
  /** How long each call has waited for a login, by its signal. A call can consist of several requests. */
  readonly #waitedMs = new WeakMap<AbortSignal, number>();
  #timer: NodeJS.Timeout | undefined;
  #hasWarned = false;
  #isClosed = false;

  /** @param warn called once for each connection that cannot be replaced */
  constructor(connector: Connector<Connection>, warn?: (warning: RaftWarning) => void) {
    this.#connector = connector;
    this.#warn = warn;
  }

  get lifetimeMs(): number {
    const ms = this.#connector.lifetimeMs?.() ?? 0;
    return ms > 0 ? ms : DEFAULT_LIFETIME_MS;
  }

  async run<Result>(signal: AbortSignal, work: (connection: Connection) => Promise<Result>): Promise<Result> {
    const keepAlive = setInterval(() => {}, DEFAULT_LIFETIME_MS);
    try {
      return await abortable(signal, () => this.#calls.run(() => this.#call(signal, work)));
    } finally {
      clearInterval(keepAlive);
    }
  }

  /** Closes the connection and abandons pending logins. The next call connects again. */
  disconnect(): void {
    clearTimeout(this.#timer);
    this.#abandon(...this.#attempts);
    this.#current?.close();
  }

  /** Disconnects, and rejects all further calls. */
  close(): void {
    this.#isClosed = true;
    this.#backoff.reset();
    this.disconnect();
  }

  async #call<Result>(
    signal: AbortSignal,
    work: (connection: Connection) => Promise<Result>,
  ): Promise<Result> {
    signal.throwIfAborted();
    if (this.#current?.isClosed !== false) {
      const since = performance.now();
      await abortable(signal, () => this.#connect());
      this.#waitedMs.set(signal, performance.now() - since);
    }
    signal.throwIfAborted();
    return this.#request(signal, this.#current as Connection, work);
  }

  /**
   * Runs `work`, and drops the connection if that fails or is aborted. After an abort, the request gets back the time
   * that its call spent on the login. Otherwise a login that ends just before each deadline would be repeated forever.
   */
  #request<Result>(
    signal: AbortSignal,
    connection: Connection,
    work: (connection: Connection) => Promise<Result>,
  ): Promise<Result> {
    const limit = new AbortController();
    let timer: NodeJS.Timeout | undefined;
    const giveUp = (): void => limit.abort(signal.reason);
    const onAbort = (): void => {
      const graceMs = this.#waitedMs.get(signal) ?? 0;
      if (graceMs < MIN_GRACE_MS) giveUp();
      else timer = setTimeout(giveUp, graceMs).unref();
    };
    signal.addEventListener('abort', onAbort);
    const result = abortable(limit.signal, () => work(connection))
      .catch((error: unknown) => {
        // Drop the connection even after an SQL error: the server may have become a read-only standby, and its
        // host name may now point to the new primary.
        if (!this.#connector.survives?.(error)) connection.destroy(error);
        throw error;
      })
      .finally(() => {
        clearTimeout(timer);
        signal.removeEventListener('abort', onAbort);
      });
    this.#idle = result.catch(() => {});
    return result;
  }

  /**
   * Races a new connection attempt against the oldest pending attempt. The oldest attempt is kept in case its
   * login is merely slow. The new attempt is needed in case the old login never completes.
   */
  async #connect(): Promise<void> {
    if (this.#isClosed) throw new Error('the connection was closed');
    const [, ...newer] = this.#attempts;
    this.#abandon(...newer);
    void this.#attempt((signal) => this.#connector.open(signal));
    await Promise.race([...this.#attempts].map(({ done }) => done));
  }

  /** Throws at once during a backoff. */
  #attempt(open: (signal: AbortSignal) => Promise<Connection>): Promise<void> {
    this.#backoff.throwIfWaiting();
    const controller = new AbortController();
    const limitMs = Math.max(LOGIN_TIMEOUT_MS, Number(this.#connector.loginTimeoutMs?.()) || 0);
    const timeOut = (): void => controller.abort(new Error(`could not connect within ${limitMs} ms`));
    const timer = setTimeout(timeOut, limitMs).unref();
    const done = open(controller.signal)
      .finally(() => clearTimeout(timer))
      .then((connection) => {
        controller.signal.throwIfAborted();
        this.#attempts.delete(attempt);
        this.#use(connection);
      });
    done.catch((error: unknown) => {
      this.#attempts.delete(attempt);
      if (this.#connector.risksBlock?.(error)) this.#backoff.start(error);
      controller.abort(error);
    });
    const attempt = { controller, done };
    this.#attempts.add(attempt);
    return done;
  }

  #use(connection: Connection): void {
    const previous = this.#current;
    this.#current = connection;
    this.#hasWarned = false;
    this.#backoff.reset();
    this.#abandon(...this.#attempts);
    clearTimeout(this.#timer);
    void this.#idle.then(() => {
      previous?.close();
      this.#replaceAfter(this.lifetimeMs);
    });
  }

  #abandon(...attempts: readonly Attempt[]): void {
    for (const attempt of attempts) {
      this.#attempts.delete(attempt);
      attempt.controller.abort(new Error('the connection attempt was abandoned'));
    }
  }

  #replaceAfter(ms: number): void {
    clearTimeout(this.#timer);
    if (!this.#isClosed) this.#timer = detached(() => setTimeout(() => void this.#replace(), ms).unref());
  }

  /**
   * Opens a replacement, but keeps using the current connection until the replacement has answered a request. A
   * successful login is not enough, because a connection pooler can accept the login and then queue the
   * queries.
   */
  async #replace(): Promise<void> {
    const current = this.#current;
    if (current?.isClosed !== false) return;
    try {
      await this.#attempt(async (signal) => {
        const connection = await this.#connector.open(signal);
        await this.#connector.probe?.(connection, signal);
        return connection;
      });
    } catch (error) {
      if (current !== this.#current || current.isClosed) return;
      this.#replaceAfter(Math.min(this.lifetimeMs, MAX_RETRY_MS));
      if (this.#hasWarned) return;
      this.#hasWarned = true;
      this.#warn?.({
        code: 'RECONNECT_FAILED',
        message: `cannot replace the connection of the lease: ${reasonOf(error)}. The old one stays in use, so this replica would not notice if the server moved; retrying`,
      });
    }
  }
}
