import { checkOption, RaftError } from '../../core/errors.js';
import { checkUnknownOptions } from '../../runtime/options/unknown-options.js';
import type { SharedRecord } from '../record.js';
import type { Pool, PostgresPool } from './driver.js';
import { MAX_NAME_LENGTH, Scope } from './scope.js';

/** Options of {@link inPostgres}. */
export interface PostgresOptions {
  /**
   * The schema of the table, spelled as in `pg_namespace`, without quotes. Changing it makes the replica use
   * another row, so stop every replica first.
   *
   * The schema must exist, and its name is case-sensitive. Always pass it if you set the search path in an
   * `acquire` listener or an overridden `connect()`, because the lease's connection runs neither. After a
   * `RECORD_MISPLACED` warning, pass the schema that it names to keep using that row.
   *
   * @default the schema in which the search path first finds the table
   */
  readonly schema?: string | undefined;
}

/** PostgreSQL truncates a longer identifier. */
const MAX_SCHEMA_BYTES = 63;

const NOT_A_POOL =
  'pool must be a Pool from the pg package: pass new pg.Pool(settings). With TypeORM pass dataSource.driver.master, ' +
  'and with Drizzle db.$client. With Knex or Prisma, create a pg.Pool with the same connection settings';

const scopesByPool = new WeakMap<Pool, Map<string | undefined, Scope>>();

/**
 * Returns a `SharedRecord` that stores its value in one row of the table `raftbeat_records`, which is created
 * on first use. Calls go through `pool`, except that a `Replica` has a dedicated connection with the pool's
 * settings and hooks. If the pool has no `error` listener, raftbeat adds one when it queries the pool, so
 * that a database restart does not crash the process.
 *
 * @param pool a `Pool` from the `pg` package, connected to the primary server
 * @param name the row's key, 1 to 500 characters. Use a separate name for each election, and for each
 *   service's schedules
 * @throws RaftError `BAD_OPTION`
 *
 * @example
 * ```ts
 * import pg from 'pg';
 * import { inPostgres, Replica } from 'raftbeat/replicas';
 *
 * const pool = new pg.Pool({ connectionString: process.env.DATABASE_URL });
 * pool.on('error', (error) => console.error(error.message));
 * const record = inPostgres(pool, 'billing', { schema: 'public' });
 * const raft = new Replica({ record, stopOnSignals: true });
 * ```
 */
export function inPostgres(pool: PostgresPool, name: string, options: PostgresOptions = {}): SharedRecord {
  // The error message omits the rejected argument, because a connection string or a client contains the
  // password.
  if (!isPool(pool)) throw new RaftError('BAD_OPTION', NOT_A_POOL);
  const isName = isText(name) && name.length <= MAX_NAME_LENGTH;
  checkOption('name', isName, `a string of 1 to ${MAX_NAME_LENGTH} characters without NUL`, name);
  const { schema, ...unknown } = options ?? {};
  checkUnknownOptions('inPostgres', unknown);
  const isSchema = schema === undefined || (isText(schema) && Buffer.byteLength(schema) <= MAX_SCHEMA_BYTES);
  checkOption('schema', isSchema, `a string of 1 to ${MAX_SCHEMA_BYTES} bytes without NUL`, schema);

  const scopes = scopesByPool.get(pool) ?? new Map<string | undefined, Scope>();
  const scope = scopes.get(schema) ?? new Scope(pool, schema);
  scopesByPool.set(pool, scopes.set(schema, scope));
  return scope.record(name);
}

function isPool(pool: PostgresPool | undefined): pool is Pool {
  return typeof pool?.query === 'function' && typeof (pool as Partial<Pool>).Client === 'function';
}

function isText(value: unknown): value is string {
  return typeof value === 'string' && value !== '' && !value.includes('\0');
}
