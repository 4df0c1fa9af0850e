import { RaftError, shortText } from '../core/errors.js';
import { abortable } from './abortable.js';
import { type ConnectingPool, PostgresConnection, type PostgresPool } from './postgres-connection.js';
import type { SharedRecord } from './record.js';

// Each call is a single statement that leaves no session state, as PgBouncer's transaction mode requires.
const CREATE = 'CREATE TABLE IF NOT EXISTS raftbeat_records (name text PRIMARY KEY, value text NOT NULL)';
const GRANT = 'GRANT SELECT, INSERT, UPDATE ON raftbeat_records TO <role>';
const SELECT = 'SELECT value FROM raftbeat_records WHERE name = $1';
/** Applies to this transaction only. With `synchronous_commit = off`, a server crash could undo an acknowledged swap. */
const SYNCHRONOUSLY = `RETURNING set_config('synchronous_commit', 'on', true)`;
const INSERT = `INSERT INTO raftbeat_records (name, value) VALUES ($1, $2) ON CONFLICT (name) DO NOTHING ${SYNCHRONOUSLY}`;
const UPDATE = `UPDATE raftbeat_records SET value = $2 WHERE name = $1 AND value = $3 ${SYNCHRONOUSLY}`;

const UNDEFINED_TABLE = '42P01';
const SERIALIZATION_FAILURE = '40001';
/** `IF NOT EXISTS` does not prevent these when another session creates the table at the same moment. */
const CREATED_CONCURRENTLY = ['23505', '42P07', '42710'];
/** A missing privilege, or no schema that the role may use. */
const NOT_PERMITTED = ['42501', '3F000'];
/** A wrong role, password or database, or a table with other columns or without its primary key. */
const MISCONFIGURED = ['28000', '28P01', '3D000', '42703', '42P10'];

/** Keeps the name within the size limit of an index entry. */
const MAX_NAME_LENGTH = 500;

/** A pooled query keeps its connection after a timeout. Without a limit, retries behind a lock would fill the application's pool. */
const MAX_ABANDONED = 2;

type Query = PostgresConnection['query'];

/** One object per row. Schedules rely on its identity to batch their writes, and to stay out of a replica's lease. */
const recordsByPool = new WeakMap<PostgresPool, Map<string, SharedRecord>>();

/**
 * Returns a record stored in one row of the table `raftbeat_records`, which is created on first use. Calls go through `pool`, except
 * that a `Replica` opens one dedicated connection with the pool's settings. A call through a pool that has no `error` listener adds
 * one, so that a database restart does not crash the process.
 *
 * @param pool a `Pool` from the `pg` package, connected to the primary server
 * @param name the row's key, 1 to 500 characters. Each election needs its own name; schedules can share another
 * @throws RaftError `BAD_OPTION`
 */
export function inPostgres(pool: PostgresPool, name: string): SharedRecord {
  // The value is not shown, because a connection string or a client contains the password.
  if (!isPool(pool))
    throw new RaftError('BAD_OPTION', 'pool must be a Pool from the pg package: pass new pg.Pool(settings)');
  if (typeof name !== 'string' || name === '' || name.length > MAX_NAME_LENGTH || name.includes('\0'))
    throw new RaftError(
      'BAD_OPTION',
      `name must be a string of 1 to ${MAX_NAME_LENGTH} characters without NUL, got ${shortText(name)}`,
    );
  const records = recordsByPool.get(pool) ?? new Map<string, SharedRecord>();
  const record = records.get(name) ?? pooledRecord(pool, name);
  recordsByPool.set(pool, records.set(name, record));
  return record;
}

function pooledRecord(pool: ConnectingPool, name: string): SharedRecord {
  const pending = new Set<{ readonly signal: AbortSignal }>();
  const query: Query = async (text, values, signal) => {
    if ([...pending].filter((call) => call.signal.aborted).length >= MAX_ABANDONED)
      throw new Error('earlier queries timed out and are still running; check for locks on raftbeat_records');
    // The query leaves an idle connection behind. If the server closes it, the pool discards it and emits `error`.
    if (pool.listenerCount('error') === 0) pool.on('error', () => {});
    return abortable(signal, () => {
      const call = { signal };
      pending.add(call);
      return pool.query(text, values).finally(() => pending.delete(call));
    });
  };
  return {
    ...rowRecord(name, query),
    dedicated() {
      const connection = new PostgresConnection(pool);
      return { ...rowRecord(name, connection.query.bind(connection)), close: () => connection.close() };
    },
  };
}

function isPool(pool: Partial<ConnectingPool> | undefined): pool is ConnectingPool {
  return typeof pool?.query === 'function' && typeof pool.Client === 'function';
}

function rowRecord(name: string, query: Query): SharedRecord {
  const run: Query = async (text, values, signal) => {
    try {
      return await query(text, values, signal);
    } catch (error) {
      if (sqlState(error) !== UNDEFINED_TABLE) throw error;
    }
    await query(CREATE, [], signal).catch((error: unknown) => {
      if (!CREATED_CONCURRENTLY.includes(sqlState(error))) throw error;
    });
    return query(text, values, signal);
  };
  return {
    async read({ signal }) {
      const { rows } = await run(SELECT, [name], signal).catch(explain);
      return (rows[0] as { readonly value: string } | undefined)?.value ?? null;
    },
    async swap(expected, next, { signal }) {
      try {
        const { rows } = await (expected === null
          ? run(INSERT, [name, next], signal)
          : run(UPDATE, [name, next, expected], signal));
        return rows.length === 1;
      } catch (error) {
        // Above the READ COMMITTED isolation level, losing a race is reported as an error.
        return sqlState(error) === SERIALIZATION_FAILURE ? false : explain(error);
      }
    },
  };
}

function sqlState(error: unknown): string {
  return String((error as { readonly code?: unknown } | null)?.code);
}

/** Rethrows `cause`, as a RaftError if it needs an operator. */
function explain(cause: unknown): never {
  const isDenied = NOT_PERMITTED.includes(sqlState(cause));
  if (!isDenied && !MISCONFIGURED.includes(sqlState(cause))) throw cause;
  const advice = isDenied ? `. Run this as an administrator: ${CREATE}; ${GRANT};` : '';
  const message = `cannot use the PostgreSQL table raftbeat_records: ${(cause as Error).message}${advice}`;
  throw new RaftError('STORE_FAILED', message, { cause });
}
