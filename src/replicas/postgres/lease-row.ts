import type { RaftWarning } from '../../runtime/health/warnings.js';
import { ConnectionOwner, type Connector, DEFAULT_LIFETIME_MS } from '../connections/connection-owner.js';
import type { DedicatedRecord } from '../record.js';
import { Connection } from './connection.js';
import type { Pool, Query } from './driver.js';
import { isContention } from './errors.js';
import { bounded } from './sql.js';
import { Table } from './table.js';

/**
 * Bounds the wait for a lock while a connection is being opened. Without this limit, each abandoned
 * connection attempt would leave a waiting backend on the server.
 */
const LOOKUP_TIMEOUT_MS = 1_000;

/**
 * Opens the connections through which a replica accesses the row of its lease. These connections normally run
 * the pool's `verify` hook, which can select another schema or role.
 *
 * Early 0.3.0 did not run the hook, so an older replica may still be using a lease in a schema other than
 * the one that the hook selects. If such a lease exists, this class also skips the hook and uses that lease.
 * Using a separate lease in the hook's schema would elect a second leader.
 */
export class LeaseRow {
  readonly #pool: Pool;
  readonly #name: string;
  readonly #table: Table;
  /**
   * Set if the lease already exists, but a connection that runs the pool's `verify` hook would not find it.
   * The value is the schema that contains the lease. Once this field is set, new connections skip the hook.
   */
  #unverifiedSchema: string | null = null;

  constructor(pool: Pool, name: string, table: Table) {
    this.#pool = pool;
    this.#name = name;
    this.#table = table;
  }

  /**
   * The schema in which the lease's connection found the table. Null if the table has not been found yet, or
   * if the connection skips the `verify` hook.
   */
  get schema(): string | null {
    return this.#unverifiedSchema === null ? this.#table.schema : null;
  }

  open(warn: (warning: RaftWarning) => void): DedicatedRecord {
    let hasWarned = false;
    const connect = async (signal: AbortSignal): Promise<Connection> => {
      const connection = await this.#connect(signal);
      if (this.#unverifiedSchema !== null && !hasWarned) {
        hasWarned = true;
        warn({ code: 'RECORD_MISPLACED', message: misplacedText(this.#name, this.#unverifiedSchema) });
      }
      return connection;
    };
    const connector: Connector<Connection> = {
      open: connect,
      probe: (connection, signal) => connection.query('SELECT 1', signal),
      survives: isContention,
      loginTimeoutMs: () => this.#pool.options.connectionTimeoutMillis,
      lifetimeMs: () => Math.min(Number(this.#pool.options.maxLifetimeSeconds) * 1_000, DEFAULT_LIFETIME_MS),
    };
    const owner = new ConnectionOwner(connector, warn);
    const query: Query = (text, signal) => owner.run(signal, (connection) => connection.send(text));
    return { ...this.#table.row(this.#name, query), close: () => owner.close() };
  }

  async #connect(signal: AbortSignal): Promise<Connection> {
    const connection = await Connection.open(this.#pool, signal);
    if (this.#unverifiedSchema !== null) return connection;
    const find = (): Promise<string | null> =>
      Table.findRow(this.#name, (text) => connection.query(bounded(text, LOOKUP_TIMEOUT_MS), signal));
    const mayMove = this.#pool.options.verify !== undefined && this.#table.schema === null;
    const unverified = mayMove ? await find() : null;
    await connection.verify();
    if (unverified === null || unverified === (await find())) return connection;
    connection.close();
    this.#unverifiedSchema = unverified;
    this.#table.pin(unverified);
    return Connection.open(this.#pool, signal);
  }
}

function misplacedText(name: string, schema: string): string {
  return (
    `the lease ${JSON.stringify(name)} stays in the schema ${JSON.stringify(schema)}, where it already exists, although the pool's \`verify\` hook selects another schema or role. ` +
    'Environments that differ only in that hook share this lease. Pass the `schema` option to inPostgres; to change the schema, stop every replica first'
  );
}
