import type { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { type ConnectionOptions, createConnection, type Connection as Driver } from 'mysql2';
import { RaftError } from '../../core/errors.ts';
import { detached } from '../../runtime/process/async-context.ts';
import { reasonOf } from '../../runtime/reason.ts';
import { checkCertificateAgainst } from '../../workarounds/mysql-tls.ts';
import { abortable } from '../abortable.ts';
import type { Connector, OwnedConnection } from '../connections/connection-owner.ts';
import { unreference } from '../connections/self-closing-owner.ts';
import { withPlainErrors } from './auth-plugins.ts';
import {
  explainHandshake,
  hasErrno,
  isFailedHandshake,
  NO_SUCH_TABLE,
  TOO_MANY_STATEMENTS,
} from './errors.ts';
import { CREATE_TABLE, SET_UP_SESSION, withLiterals } from './sql.ts';

/** Runs on each new connection, and rejects if the connection must not be used. */
export type ConnectionCheck = (connection: Connection) => Promise<void>;

/** How a record connects, and how often. */
export interface Target {
  readonly settings: ConnectionOptions;
  readonly lifetimeMs: number;
}

export function connectorFor(
  { settings, lifetimeMs }: Target,
  check?: ConnectionCheck,
): Connector<Connection> {
  return {
    async open(signal) {
      const connection = new Connection(settings);
      signal.addEventListener('abort', () => connection.destroy(signal.reason));
      await connection
        .query(SET_UP_SESSION)
        .catch((error: unknown) => Promise.reject(explainHandshake(error)));
      await check?.(connection);
      return connection;
    },
    risksBlock: isFailedHandshake,
    loginTimeoutMs: () => settings.connectTimeout,
    lifetimeMs: () => lifetimeMs,
  };
}

/** One connection to the server. It does not keep the process alive. */
export class Connection implements OwnedConnection {
  readonly #driver: Driver;
  /** The `stream` option can supply something other than a socket. */
  readonly #socket: Duplex;
  readonly #closed = new AbortController();
  /** False once the server has run out of prepared statements. The next connection tries again. */
  #canPrepare = true;

  /** Starts to log in. The first statement waits for the login, and reports its failure. */
  constructor(settings: ConnectionOptions) {
    const plugins = settings.authPlugins && { authPlugins: withPlainErrors(settings.authPlugins) };
    try {
      // The owner limits the login. The driver would end a slow one after 10 s.
      this.#driver = detached(() => createConnection({ ...settings, ...plugins, connectTimeout: 0 }));
    } catch (cause) {
      if (!['TypeError', 'RangeError'].includes(Object(cause).name)) throw cause;
      throw new RaftError('BAD_OPTION', `mysql2 rejected the options of inMysql: ${reasonOf(cause)}`);
    }
    this.#socket = (this.#driver as Driver & { stream: Duplex }).stream;
    this.#driver.on('error', (error) => this.destroy(error));
    checkCertificateAgainst(this.#socket, settings.host);
    unreference(this.#socket);
  }

  get isClosed(): boolean {
    return this.#closed.signal.aborted;
  }

  query<Result>(sql: string): Promise<Result> {
    return this.#send((done) => this.#driver.query(sql, done));
  }

  /** Runs a statement, and creates the table if it is missing. Values are sent as UTF-8 bytes. */
  async execute<Result>(sql: string, ...values: readonly string[]): Promise<Result> {
    const bytes = values.map((value) => Buffer.from(value));
    try {
      return await this.#execute(sql, bytes);
    } catch (error) {
      if (!hasErrno(error, NO_SUCH_TABLE)) throw error;
      await this.query(CREATE_TABLE);
      return this.#execute(sql, bytes);
    }
  }

  close(): void {
    // The server logs an aborted connection unless the client announces that it leaves.
    if (!this.isClosed) this.#driver.end(() => {});
    this.destroy(new Error('the connection was closed'));
  }

  destroy(reason: unknown): void {
    this.#closed.abort(reason);
    resetIfUnanswered(this.#socket);
    // The driver's own destroy() waits for the server to close its side.
    this.#socket.destroy();
  }

  async #execute<Result>(sql: string, values: Buffer[]): Promise<Result> {
    try {
      if (this.#canPrepare) return await this.#send((done) => this.#driver.execute(sql, values, done));
    } catch (error) {
      // The limit applies to the whole server, so the application can use it up.
      if (!hasErrno(error, TOO_MANY_STATEMENTS)) throw error;
      this.#canPrepare = false;
    }
    return this.query(withLiterals(sql, values));
  }

  #send<Result>(start: (done: (error: unknown, result: unknown) => void) => void): Promise<Result> {
    return abortable(
      this.#closed.signal,
      () =>
        new Promise((resolve, reject) =>
          start((error, result) => (error ? reject(error) : resolve(result as Result))),
        ),
    );
  }
}

/**
 * Resets a connection that the server has not greeted. When a stalled server continues, it counts each one that was
 * closed normally as a failed handshake, and blocks the host. It cannot attribute one that was reset.
 */
function resetIfUnanswered(
  socket: Partial<Pick<Socket, 'readyState' | 'bytesRead' | 'resetAndDestroy'>> & Duplex,
): void {
  if (socket.readyState !== 'open' || socket.bytesRead !== 0) return;
  try {
    socket.resetAndDestroy?.();
  } catch {
    // Only a plain TCP socket can be reset, and not a Unix socket or a TLS tunnel.
  }
}
