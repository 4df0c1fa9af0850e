/**
 * A model for writing your own `SharedRecord`. For MySQL and MariaDB themselves, use `inMysql` from
 * `raftbeat/mysql`, which stores the same rows. To try this class, run the `CREATE_TABLE` statement below, and
 * then pass the record to a replica:
 *
 *     const raft = new Replica({ record: new MysqlRecord(process.env.DATABASE_URL, 'billing') });
 *
 * A failover to an asynchronous replica can undo a write, which can cause split brain for the duration of one
 * lease.
 */
import { connect, type Socket } from 'node:net';
import { type Connection, createConnection, type ResultSetHeader, type RowDataPacket } from 'mysql2/promise';
import { RaftError } from 'raftbeat';
import type { RecordCallOptions, SharedRecord } from 'raftbeat/replicas';

/** The columns are binary, because even the collation `utf8mb4_bin` ignores trailing spaces. */
export const CREATE_TABLE: string =
  'CREATE TABLE IF NOT EXISTS raftbeat_records (name VARBINARY(255) PRIMARY KEY, value LONGBLOB NOT NULL) ENGINE=InnoDB';

const DUPLICATE_ENTRY = 1062;
/** The MySQL error numbers for wrong credentials, missing privileges, and a missing database or table. */
const MISCONFIGURED = [1044, 1045, 1046, 1049, 1142, 1146];

export class MysqlRecord implements SharedRecord {
  readonly #url: string;
  readonly #name: string;
  #socket: Socket | null = null;
  #connection: Promise<Connection> | null = null;

  /**
   * Each `MysqlRecord` opens its own connection. A connection from the application's pool could be inside a
   * transaction whose rollback would undo a write.
   */
  constructor(url: string, name: string) {
    if (Buffer.byteLength(name) > 255) throw new RangeError('the name must be at most 255 bytes long');
    this.#url = url;
    this.#name = name;
  }

  async read(options: RecordCallOptions): Promise<string | null> {
    const sql = 'SELECT value FROM raftbeat_records WHERE name = ?';
    const [row] = await this.#execute<RowDataPacket[]>(sql, [this.#name], options);
    return row === undefined ? null : row['value'].toString();
  }

  /** The compare-and-swap is a single statement, so a process that pauses holds no lock. */
  async swap(expected: string | null, next: string, options: RecordCallOptions): Promise<boolean> {
    if (expected === null) return this.#insert(next, options);
    const sql = 'UPDATE raftbeat_records SET value = ? WHERE name = ? AND value = ?';
    const result = await this.#execute<ResultSetHeader>(sql, [next, this.#name, expected], options);
    return result.affectedRows === 1;
  }

  /**
   * Returns a new `MysqlRecord` for the same row, with its own connection, so that other queries cannot delay
   * a lease renewal. A `Replica` calls this method at each start, and closes the copy when it stops.
   */
  dedicated(): MysqlRecord {
    return new MysqlRecord(this.#url, this.#name);
  }

  /**
   * Drops the connection without waiting for the server; a later call opens another. If you use a
   * `MysqlRecord` for schedules, you must call this method yourself.
   */
  close(): void {
    this.#socket?.destroy();
    this.#connection = null;
  }

  /**
   * Creates the row with a plain INSERT. With ON DUPLICATE KEY, two concurrent calls could both report
   * success, and INSERT IGNORE would truncate values.
   */
  async #insert(value: string, options: RecordCallOptions): Promise<boolean> {
    try {
      await this.#execute(
        'INSERT INTO raftbeat_records (name, value) VALUES (?, ?)',
        [this.#name, value],
        options,
      );
      return true;
    } catch (error) {
      if (errnoOf(error) === DUPLICATE_ENTRY) return false;
      throw error;
    }
  }

  async #execute<Result>(
    sql: string,
    values: readonly string[],
    { signal }: RecordCallOptions,
  ): Promise<Result> {
    signal.throwIfAborted();
    // Close the connection when a call is aborted, because a dead connection would block every later call.
    const close = (): void => this.close();
    signal.addEventListener('abort', close);
    try {
      this.#connection ??= this.#connect();
      const connection = await this.#connection;
      const [result] = await connection.execute(
        sql,
        values.map((value) => Buffer.from(value)),
      );
      return result as Result;
    } catch (cause) {
      // Reconnect after an error, because after a failover only a new connection reaches the new primary.
      if (errnoOf(cause) !== DUPLICATE_ENTRY && !signal.aborted) this.close();
      // Wrap configuration errors in a RaftError, because start() rejects if the first read throws a
      // RaftError. Rethrow other errors unchanged, so that the replica warns and keeps retrying.
      if (!MISCONFIGURED.includes(errnoOf(cause))) throw cause;
      throw new RaftError('STORE_FAILED', (cause as Error).message, { cause });
    } finally {
      signal.removeEventListener('abort', close);
    }
  }

  async #connect(): Promise<Connection> {
    // Create the socket here, so that close() can destroy it. The driver's own destroy() would wait for the
    // server, and so keep the process alive.
    const { hostname, port } = new URL(this.#url);
    this.#socket = connect({
      host: hostname.replace(/^\[|]$/g, ''),
      port: Number(port || 3306),
      noDelay: true,
    });
    const connection = await createConnection({ uri: this.#url, stream: this.#socket });
    // Without a listener, a lost connection would crash the process. The next call reports the loss instead.
    connection.on('error', () => {});
    // Autocommit may be off by default, and a write would then be rolled back when the connection closes.
    await connection.query('SET autocommit = 1');
    // Limit lock waits. The server keeps waiting for a lock after the client disconnects, so aborted calls
    // could exhaust its connections.
    await connection.query('SET innodb_lock_wait_timeout = 1, lock_wait_timeout = 1');
    return connection;
  }
}

function errnoOf(error: unknown): number {
  return (error as { readonly errno?: number }).errno ?? 0;
}
