import type { ConnectionOptions, ResultSetHeader } from 'mysql2';
import { abortable } from '../abortable.js';
import { CallLimit } from '../call-limit.js';
import type { DedicatedRecord, RecordCallOptions } from '../record.js';
import { Connection } from './connection.js';
import { DUPLICATE_ENTRY, errorOf, hasErrno, isConnectionLost } from './errors.js';
import { INSERT, SELECT, SET_UP_SESSION, UPDATE } from './sql.js';

type Work<Result> = (connection: Connection) => Promise<Result>;

/** Runs on each new connection, and rejects if the connection must not be used. */
export type ConnectionCheck = Work<void>;

/** Reads and swaps one row, on a connection that it opens whenever it has none. */
export class Row implements DedicatedRecord {
  readonly #settings: ConnectionOptions;
  readonly #name: string;
  readonly #check: ConnectionCheck | undefined;
  /** Calls take turns, because aborting one closes the connection. */
  readonly #calls = new CallLimit(1);
  #connection: Connection | null = null;

  constructor(settings: ConnectionOptions, name: string, check?: ConnectionCheck) {
    this.#settings = settings;
    this.#name = name;
    this.#check = check;
  }

  read({ signal }: RecordCallOptions): Promise<string | null> {
    return this.#call(signal, async (connection) => {
      const [row] = await connection.execute<{ value: Buffer }[]>(SELECT, this.#name);
      return row === undefined ? null : row.value.toString();
    });
  }

  swap(expected: string | null, next: string, { signal }: RecordCallOptions): Promise<boolean> {
    return this.#call(signal, async (connection) => {
      try {
        const { affectedRows } = await (expected === null
          ? connection.execute<ResultSetHeader>(INSERT, this.#name, next)
          : connection.execute<ResultSetHeader>(UPDATE, next, this.#name, expected));
        return affectedRows === 1;
      } catch (error) {
        if (hasErrno(error, DUPLICATE_ENTRY)) return false;
        throw error;
      }
    });
  }

  close(): void {
    this.#connection?.close();
  }

  async #call<Result>(signal: AbortSignal, work: Work<Result>): Promise<Result> {
    try {
      return await abortable(signal, () => this.#calls.run(() => this.#withReconnect(signal, work)));
    } catch (error) {
      throw errorOf(error);
    }
  }

  /** Repeats `work` once if an old connection turns out to be lost, as when the server closed it for being idle. */
  async #withReconnect<Result>(signal: AbortSignal, work: Work<Result>): Promise<Result> {
    const wasOpen = this.#connection?.isClosed === false;
    try {
      return await this.#attempt(signal, work);
    } catch (error) {
      if (!wasOpen || !isConnectionLost(error)) throw error;
      const result = await this.#attempt(signal, work);
      // A repeated swap also fails if the first one was stored, so the outcome is unknown.
      if (result === false) throw error;
      return result;
    }
  }

  async #attempt<Result>(signal: AbortSignal, work: Work<Result>): Promise<Result> {
    signal.throwIfAborted();
    const open = this.#connection?.isClosed === false ? this.#connection : null;
    const connection = open ?? new Connection(this.#settings);
    this.#connection = connection;
    connection.hold();
    try {
      return await abortable(signal, async () => {
        if (open === null) {
          await connection.query(SET_UP_SESSION);
          await this.#check?.(connection);
        }
        return work(connection);
      });
    } catch (error) {
      // A silent connection would block later calls, and after a failover only a new one reaches the primary.
      connection.close(error);
      throw error;
    } finally {
      connection.release();
    }
  }
}
