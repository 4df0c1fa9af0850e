import type { SharedRecord } from '../record.js';
import type { Pool } from './driver.js';
import { LeaseRow } from './lease-row.js';
import { PoolBorrower } from './pool-borrower.js';
import { Table } from './table.js';

/**
 * The records that share one pool and one `schema` option. They all use the schema in which the first lease
 * found the table, because the application cannot have changed the search path of a lease's connection. The
 * exception is a pool with an `acquire` listener or a `verify` hook. These can select another schema on
 * purpose, and version 0.3.0 may have stored rows there.
 */
export class Scope {
  readonly #pool: Pool;
  readonly #schema: string | undefined;
  readonly #pooledTable: Table;
  readonly #borrower: PoolBorrower;
  readonly #leases = new Set<LeaseRow>();
  /**
   * One object per row. Schedules compare these objects to batch their writes, and to reject the row that
   * holds a replica's lease.
   */
  readonly #records = new Map<string, SharedRecord>();

  constructor(pool: Pool, schema: string | undefined) {
    this.#pool = pool;
    this.#schema = schema;
    this.#pooledTable = new Table(schema, () =>
      pool.listenerCount('acquire') === 0 ? this.#leaseSchema : null,
    );
    this.#borrower = new PoolBorrower(pool);
  }

  record(name: string): SharedRecord {
    const record = this.#records.get(name) ?? this.#create(name);
    this.#records.set(name, record);
    return record;
  }

  #create(name: string): SharedRecord {
    const pool = this.#pool;
    const table = new Table(this.#schema, () =>
      pool.options.verify === undefined ? this.#leaseSchema : null,
    );
    const lease = new LeaseRow(pool, name, table);
    return {
      ...this.#pooledTable.row(name, this.#borrower.query),
      dedicated: (warn = () => {}) => {
        this.#leases.add(lease);
        return lease.open(warn);
      },
    };
  }

  get #leaseSchema(): string | null {
    for (const { schema } of this.#leases) if (schema !== null) return schema;
    return null;
  }
}
