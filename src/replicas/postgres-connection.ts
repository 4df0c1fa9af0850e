import { abortable } from './abortable.js';

/** A `Pool` from the `pg` package, version 8. Only its shape is declared, so that raftbeat does not depend on `pg`. */
export interface PostgresPool {
  /** Runs one statement with parameters. */
  query(text: string, values: string[]): Promise<{ readonly rows: readonly unknown[] }>;
  /** The connection settings. */
  readonly options: object;
}

/** The parts of a `pg` pool that manage connections. `@types/pg` does not declare all of them. */
export interface ConnectingPool extends PostgresPool {
  readonly Client: new (options: object) => Client;
  readonly options: { readonly onConnect?: (client: Client) => unknown };
  listenerCount(event: 'error'): number;
  on(event: 'error', listener: () => void): unknown;
  emit(event: 'connect', client: Client): unknown;
}

interface Client extends Pick<PostgresPool, 'query'> {
  /** Missing in the native bindings. */
  readonly connection?: { readonly stream: { destroy(): void } };
  connect(): Promise<unknown>;
  end(): Promise<void>;
  on(event: 'error', listener: () => void): unknown;
}

const CANCEL = `SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE state = 'active' AND strpos(query, $1) = 1`;

/** One connection outside the pool, with the pool's settings. It opens on demand and is replaced after any error or timeout. */
export class PostgresConnection {
  readonly #pool: ConnectingPool;
  /** Identifies this object's statements on the server. A backend pid would not, behind PgBouncer. */
  readonly #tag = `/* raftbeat ${crypto.randomUUID()} */ `;
  #client: Client | null = null;
  #hasAbandonedQuery = false;

  constructor(pool: ConnectingPool) {
    this.#pool = pool;
  }

  /** Runs one statement. Calls must not overlap. */
  async query(text: string, values: string[], signal: AbortSignal): ReturnType<PostgresPool['query']> {
    try {
      const client = this.#client ?? (await abortable(signal, () => this.#connect()));
      return await abortable(signal, () => client.query(this.#tag + text, values));
    } catch (error) {
      this.#hasAbandonedQuery ||= signal.aborted;
      // Even after an SQL error: the server may have become a read-only standby, and its name may now point to the new primary.
      this.close();
      throw error;
    }
  }

  close(): void {
    const client = this.#client;
    this.#client = null;
    client?.end().catch(() => {});
    // `end` waits for the server to close the socket, which would keep the process alive during a network partition.
    client?.connection?.stream.destroy();
  }

  async #connect(): Promise<Client> {
    const pool = this.#pool;
    const client = new pool.Client(pool.options);
    this.#client = client;
    client.on('error', () => {
      if (this.#client === client) this.close();
    });
    await client.connect();
    // Applications set the role or the search path in these hooks. Without them the table name could resolve differently.
    await pool.options.onConnect?.(client);
    pool.emit('connect', client);
    if (this.#hasAbandonedQuery) {
      this.#hasAbandonedQuery = false;
      // A backend that waits for a lock does not notice that its client is gone. Each timeout would leak one, up to max_connections.
      await client.query(CANCEL, [this.#tag]).catch(() => {});
    }
    return client;
  }
}
