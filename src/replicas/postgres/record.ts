import { checkOption, RaftError } from '../../core/errors.ts';
import { checkUnknownOptions } from '../../runtime/options/unknown-options.ts';
import type { SharedRecord } from '../record.ts';
import type { Pool, PostgresPool } from './driver.ts';
import { MAX_NAME_LENGTH, Scope } from './scope.ts';

/** Options of {@link inPostgres}. */
export interface PostgresOptions {
  /**
   * The schema of the table, such as `public`. It must exist. Spell it as in `pg_namespace`: case-sensitive, and
   * without quotes. The search path is never used.
   *
   * Another schema means another row, and therefore a second leader, so stop every replica before you change it.
   */
  readonly schema: string;
}

/** PostgreSQL truncates a longer identifier. */
const MAX_SCHEMA_BYTES = 63;

const NOT_A_POOL =
  'pool must be a Pool from the pg package: pass new pg.Pool(settings). With TypeORM pass dataSource.driver.master, ' +
  'and with Drizzle db.$client. With Knex or Prisma, create a pg.Pool with the same connection settings';

const NO_SCHEMA =
  "inPostgres requires the `schema` option: pass a third argument such as { schema: 'public' }. " +
  'A service must keep its schema, because another one would elect a second leader, and repeat or lose scheduled runs';

const scopes = new WeakMap<Pool, Scope>();

/**
 * Returns a `SharedRecord` that stores its value in one row of the table `raftbeat_records`, which is created
 * on first use. Calls go through `pool`, except that a `Replica` has a dedicated connection with the pool's
 * settings and hooks. If the pool has no `error` listener, raftbeat adds one when it queries the pool, so
 * that a database restart does not crash the process.
 *
 * It calls `pool.connect()`, so Neon's serverless driver needs WebSockets, even with `poolQueryViaFetch`. A
 * query can have several statements, so a wrapper of `client.query()` must accept an array of results.
 *
 * @param pool a `Pool` from the `pg` package, connected to the primary server
 * @param name the row's key, 1 to 500 characters. Use a separate name for each election, and for each
 *   service's schedules
 * @param options the table's `schema`, which is required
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
export function inPostgres(pool: PostgresPool, name: string, options: PostgresOptions): SharedRecord {
  // The error message omits the rejected argument, because a connection string or a client contains the
  // password.
  if (!isPool(pool)) throw new RaftError('BAD_OPTION', NOT_A_POOL);
  const isName = isText(name) && name.length <= MAX_NAME_LENGTH;
  checkOption('name', isName, `a string of 1 to ${MAX_NAME_LENGTH} characters without NUL`, name);
  const { schema } = options ?? {};
  if (schema === undefined) throw new RaftError('BAD_OPTION', NO_SCHEMA);
  checkUnknownOptions('inPostgres', options, ['schema']);
  const isSchema = isText(schema) && Buffer.byteLength(schema) <= MAX_SCHEMA_BYTES;
  checkOption('schema', isSchema, `a string of 1 to ${MAX_SCHEMA_BYTES} bytes without NUL`, schema);

  const scope = scopes.get(pool) ?? new Scope(pool);
  scopes.set(pool, scope);
  return scope.record(schema, name);
}

function isPool(pool: PostgresPool | undefined): pool is Pool {
  return typeof pool?.query === 'function' && typeof (pool as Partial<Pool>).Client === 'function';
}

function isText(value: unknown): value is string {
  return typeof value === 'string' && value !== '' && !value.includes('\0');
}
