import { RaftError } from '../../core/errors.ts';
import type { RecordCallOptions, SharedRecord } from '../record.ts';
import { ValueCache } from '../value-cache.ts';
import type { Query, Rows } from './driver.ts';
import {
  isMisconfigured,
  isNotPermitted,
  isRestrictedByPolicy,
  isStatementError,
  mayLackFunction,
  SERIALIZATION_FAILURE,
  sqlState,
  UNDEFINED_TABLE,
} from './errors.ts';
import { bounded, durable, identifier, literal } from './sql.ts';

const NAME = 'raftbeat_records';

/**
 * The errors that `CREATE TABLE IF NOT EXISTS` can still raise when another session creates the table at the
 * same moment.
 */
const CREATED_CONCURRENTLY = ['23505', '42P07', '42710'];

const create = (table: string): string =>
  `CREATE TABLE IF NOT EXISTS ${table} (name text PRIMARY KEY, value text NOT NULL)`;

/** Selects the value, or null if it has this SHA-256 digest. */
const unlessDigestIs = (digest: string): string =>
  `CASE WHEN sha256(convert_to(value, 'UTF8')) = decode('${digest}', 'hex') THEN NULL ELSE value END AS value`;

type Row = Pick<SharedRecord, 'read' | 'swap'>;

type Run = (text: string) => Promise<Rows>;

/**
 * The table that stores each `SharedRecord` as one row. Every statement names the schema, because the search path
 * can change, and behind PgBouncer a connection can inherit another client's search path. A different search path
 * could select a second table, which would run a separate election.
 */
export class Table {
  readonly #schema: string;
  readonly #name: string;
  /**
   * True from a missing-table error until the server has answered `CREATE TABLE`. If each statement needs its own
   * slow login, no call has time for both, so the next call must continue where this one ended.
   */
  #isMissing = false;

  constructor(schema: string) {
    this.#schema = schema;
    this.#name = qualified(schema);
  }

  /** The row `name` as a record. */
  row(name: string, query: Query): Row {
    const key = literal(name);
    const cache = new ValueCache(mayLackFunction);
    const table = this.#name;
    const run = (statement: string, { signal, timeoutMs }: RecordCallOptions): Promise<Rows> =>
      this.#run(statement, (text) => query(bounded(text, timeoutMs), signal));
    const explain = (cause: unknown): never => this.#explain(cause);
    return {
      read: (options) =>
        cache
          .read(async (digest) => {
            const column = digest === undefined ? 'value' : unlessDigestIs(digest);
            const [row] = await run(`SELECT ${column} FROM ${table} WHERE name = ${key}`, options);
            return row && { value: row['value'] ?? null };
          })
          .catch(explain),
      async swap(expected, next, options) {
        const swap =
          expected === null
            ? `INSERT INTO ${table} (name, value) VALUES (${key}, ${literal(next)}) ON CONFLICT (name) DO NOTHING RETURNING 1`
            : `UPDATE ${table} SET value = ${literal(next)} WHERE name = ${key} AND value = ${literal(expected)} RETURNING 1`;
        try {
          const isStored = (await run(durable(swap), options)).length === 1;
          if (isStored) cache.remember(next);
          return isStored;
        } catch (error) {
          // At isolation levels stricter than READ COMMITTED, the update that loses a race fails with an
          // error.
          if (sqlState(error) === SERIALIZATION_FAILURE) return false;
          return explain(error);
        }
      },
    };
  }

  /** Runs `statement`, and creates the table if it is missing. */
  async #run(statement: string, run: Run): Promise<Rows> {
    try {
      if (!this.#isMissing) return await run(statement);
    } catch (error) {
      if (sqlState(error) !== UNDEFINED_TABLE) throw error;
    }
    await this.#create(run);
    return run(statement);
  }

  async #create(run: Run): Promise<void> {
    this.#isMissing = true;
    try {
      await run(durable(create(this.#name)));
      this.#isMissing = false;
    } catch (error) {
      // A role that may not create tables is denied even after an administrator has created this one.
      if (isStatementError(error)) this.#isMissing = false;
      if (!CREATED_CONCURRENTLY.includes(sqlState(error))) throw error;
    }
  }

  /** Rethrows `cause`. An error that an operator must fix is wrapped in a `RaftError`. */
  #explain(cause: unknown): never {
    if (!isNotPermitted(cause) && !isMisconfigured(cause)) throw cause;
    const advice = isNotPermitted(cause) ? `. ${adviceFor(cause, this.#schema)}` : '';
    const message = `cannot use the PostgreSQL table ${this.#name}: ${(cause as Error).message}${advice}`;
    throw new RaftError('STORE_FAILED', message, { cause });
  }
}

function qualified(schema: string): string {
  return `${identifier(schema)}.${NAME}`;
}

function adviceFor(denial: unknown, schema: string): string {
  return isRestrictedByPolicy(denial)
    ? "Row level security must let the role read and write the table's rows: check the table's restrictive policies and the `row_security` setting"
    : `Run this as an administrator: ${setUp(schema)}`;
}

/**
 * Returns SQL that makes the table usable, and that is safe to run again. It always includes a policy, which
 * has no effect without row level security, because a missing privilege hides a missing policy. Disabling row
 * level security instead would expose the table to other roles, such as Supabase's `anon`.
 */
function setUp(schema: string): string {
  const table = qualified(schema);
  const policy = `DROP POLICY IF EXISTS <role> ON ${table}; CREATE POLICY <role> ON ${table} TO <role> USING (true);`;
  const forTable = `${create(table)}; GRANT SELECT, INSERT, UPDATE ON ${table} TO <role>; ${policy}`;
  const quoted = identifier(schema);
  return `CREATE SCHEMA IF NOT EXISTS ${quoted}; GRANT USAGE ON SCHEMA ${quoted} TO <role>; ${forTable}`;
}
