import type { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { type ConnectionOptions, createConnection, type Connection as Driver } from 'mysql2';
import { RaftError } from '../../core/errors.js';
import { detached } from '../../runtime/async-context.js';
import { reasonOf } from '../../runtime/reason.js';
import { abortable } from '../abortable.js';
import { hasErrno, NO_SUCH_TABLE } from './errors.js';
import { CREATE_TABLE } from './sql.js';

/** An unused connection is closed after this time, which is before a firewall would drop it silently. */
const IDLE_MS = 90_000;

/** One connection to the server. It keeps the process alive, except between `release()` and `hold()`. */
export class Connection {
  readonly #driver: Driver;
  /** The `stream` option can supply something other than a socket. */
  readonly #socket: Duplex & Partial<Pick<Socket, 'ref' | 'unref'>>;
  readonly #closed = new AbortController();
  #idleTimer: NodeJS.Timeout | undefined;

  /** Starts to log in. The first statement waits for the login, and reports its failure. */
  constructor(settings: ConnectionOptions) {
    try {
      this.#driver = detached(() => createConnection({ ...settings }));
    } catch (cause) {
      if (!['TypeError', 'RangeError'].includes(Object(cause).name)) throw cause;
      throw new RaftError('BAD_OPTION', `mysql2 rejected the options of inMysql: ${reasonOf(cause)}`);
    }
    this.#socket = (this.#driver as Driver & { stream: Duplex }).stream;
    this.#driver.on('error', (error) => this.close(error));
  }

  get isClosed(): boolean {
    return this.#closed.signal.aborted;
  }

  query(sql: string): Promise<unknown> {
    return this.#send((done) => this.#driver.query(sql, done));
  }

  /** Runs a prepared statement, and creates the table if it is missing. Values are sent as UTF-8 bytes. */
  async execute<Result>(sql: string, ...values: readonly string[]): Promise<Result> {
    const bytes = values.map((value) => Buffer.from(value));
    const run = (): Promise<Result> => this.#send((done) => this.#driver.execute(sql, bytes, done));
    try {
      return await run();
    } catch (error) {
      if (!hasErrno(error, NO_SUCH_TABLE)) throw error;
      await this.query(CREATE_TABLE);
      return run();
    }
  }

  hold(): void {
    clearTimeout(this.#idleTimer);
    this.#socket.ref?.();
  }

  release(): void {
    if (this.isClosed) return;
    this.#socket.unref?.();
    this.#idleTimer = setTimeout(() => this.close(), IDLE_MS).unref();
  }

  /** Closes the connection without waiting for the server. A statement in progress rejects with `reason`. */
  close(reason?: unknown): void {
    if (this.isClosed) return;
    clearTimeout(this.#idleTimer);
    this.#closed.abort(reason);
    // The server logs an aborted connection unless the client announces that it leaves.
    if (reason === undefined) this.#driver.end(() => {});
    // The driver's own destroy() waits for the server to close its side.
    this.#socket.destroy();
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
