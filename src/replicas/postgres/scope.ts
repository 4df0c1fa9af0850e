import type { SharedRecord } from '../record.js';
import type { Pool } from './driver.js';
import { LeaseRow } from './lease-row.js';
import { PoolBorrower } from './pool-borrower.js';
import { Table } from './table.js';

/**
 * The records that one pool reaches with one `schema` option. They follow the schema of the first lease, whose connection the application
 * cannot have changed. The exception is a hook that can put them elsewhere on purpose, where version 0.3.0 may have left their rows.
 */
export class Scope {
  readonly #pool: Pool;
  readonly #schema: string | undefined;
  readonly #pooledTable: Table;
  readonly #borrower: PoolBorrower;
  readonly #leases = new Set<LeaseRow>();
  /** One object per row. Schedules rely on its identity to batch their writes, and to stay out of a replica's lease. */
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
