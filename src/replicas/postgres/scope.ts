import type { RaftWarning } from '../../runtime/health/warnings.js';
import { withEndedPoolCheck } from '../ended-pools.js';
import type { DedicatedRecord, SharedRecord } from '../record.js';
import { withSchedulesRecord } from '../schedules-record.js';
import { hasAcquireListener } from './acquire-watch.js';
import type { Pool } from './driver.js';
import { LeaseRow } from './lease-row.js';
import { PoolBorrower } from './pool-borrower.js';
import { pooledRow } from './pooled-row.js';
import { Table } from './table.js';

/** Keeps the name within the size limit of an index entry. */
export const MAX_NAME_LENGTH = 500;

/**
 * Groups the `SharedRecord` objects that have the same pool and the same `schema` option. These records share
 * one schema: the schema in which a lease's dedicated connection first finds the table. That lookup is
 * reliable, because the application cannot have changed the search path of a dedicated connection.
 *
 * The schema is not shared if the pool has an `acquire` listener or a `verify` hook. Such a listener or hook
 * can select another schema on purpose, and early 0.3.0 may have stored rows in the other schema.
 */
export class Scope {
  readonly #pool: Pool;
  readonly #schema: string | undefined;
  readonly #pooledTable: Table;
  readonly #borrower: PoolBorrower;
  readonly #leases = new Set<LeaseRow>();
  /** The warning callbacks of the running replicas. */
  readonly #warners = new Map<DedicatedRecord, (warning: RaftWarning) => void>();
  /**
   * Caches one `SharedRecord` per row, because schedules compare records by identity. Schedules use the
   * comparison to batch their writes, and to reject a record that stores a replica's lease.
   */
  readonly #records = new Map<string, SharedRecord>();

  constructor(pool: Pool, schema: string | undefined) {
    this.#pool = pool;
    this.#schema = schema;
    this.#pooledTable = new Table(schema, () => (hasAcquireListener(pool) ? null : this.#leaseSchema));
    this.#borrower = new PoolBorrower(pool, (warning) => this.#warn(warning));
  }

  record(name: string): SharedRecord {
    const record =
      this.#records.get(name) ??
      withSchedulesRecord(this.#create(name), name, (other) => this.record(other), [
        MAX_NAME_LENGTH,
        'characters',
      ]);
    this.#records.set(name, record);
    return record;
  }

  #create(name: string): SharedRecord {
    const pool = this.#pool;
    const table = new Table(this.#schema, () =>
      pool.options.verify === undefined ? this.#leaseSchema : null,
    );
    const lease = new LeaseRow(pool, name, table);
    const borrower = this.#borrower;
    const isFixed = this.#schema !== undefined;
    const row: SharedRecord = {
      ...(isFixed
        ? this.#pooledTable.row(name, borrower.query)
        : pooledRow(name, this.#pooledTable, borrower, (warning) => this.#warn(warning))),
      dedicated: (warn = () => {}) => {
        this.#leases.add(lease);
        const record = lease.open(warn);
        this.#warners.set(record, warn);
        return {
          ...record,
          close: () => {
            this.#warners.delete(record);
            record.close();
          },
        };
      },
    };
    // While the pool is only `ending`, it may be waiting for a run, which a standby would then start a second time.
    return withEndedPoolCheck(row, () => pool.ended === true);
  }

  /** Warns through the replicas that use the pool, or through the process if there are none. */
  #warn(warning: RaftWarning): void {
    for (const warn of this.#warners.values()) warn(warning);
    if (this.#warners.size === 0)
      process.emitWarning(warning.message, { type: 'RaftWarning', code: warning.code });
  }

  get #leaseSchema(): string | null {
    for (const { schema } of this.#leases) if (schema !== null) return schema;
    return null;
  }
}
