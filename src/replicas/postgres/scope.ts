import type { RaftWarning } from '../../runtime/health/warnings.ts';
import { emitProcessWarning } from '../../runtime/process/print.ts';
import { withEndedPoolCheck } from '../ended-pools.ts';
import type { DedicatedRecord, SharedRecord } from '../record.ts';
import { withSchedulesRecord } from '../schedules-record.ts';
import type { Pool } from './driver.ts';
import { openLeaseRow } from './lease-row.ts';
import { PoolBorrower } from './pool-borrower.ts';
import { Table } from './table.ts';

/** Keeps the name within the size limit of an index entry. */
export const MAX_NAME_LENGTH = 500;

/** The records of one pool. They share the limits on its use, and the replicas that hear its warnings. */
export class Scope {
  readonly #pool: Pool;
  readonly #borrower: PoolBorrower;
  /** The warning callbacks of the running replicas. */
  readonly #warners = new Map<DedicatedRecord, (warning: RaftWarning) => void>();
  /**
   * Caches one `SharedRecord` per row, because schedules compare records by identity. Schedules use the
   * comparison to batch their writes, and to reject a record that stores a replica's lease.
   */
  readonly #records = new Map<string, SharedRecord>();

  constructor(pool: Pool) {
    this.#pool = pool;
    this.#borrower = new PoolBorrower(pool, (warning) => this.#warn(warning));
  }

  record(schema: string, name: string): SharedRecord {
    const key = JSON.stringify([schema, name]);
    const record =
      this.#records.get(key) ??
      withSchedulesRecord(this.#create(schema, name), name, (other) => this.record(schema, other), [
        MAX_NAME_LENGTH,
        'characters',
      ]);
    this.#records.set(key, record);
    return record;
  }

  #create(schema: string, name: string): SharedRecord {
    const pool = this.#pool;
    const table = new Table(schema);
    const row: SharedRecord = {
      ...table.row(name, this.#borrower.query),
      dedicated: (warn = () => {}) => {
        const record = openLeaseRow(pool, table, name, warn);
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
    if (this.#warners.size === 0) emitProcessWarning(warning.code, warning.message);
  }
}
