import { RaftError } from '../../core/errors.js';
import type { RecordCallOptions, SharedRecord } from '../record.js';
import { ValueCache } from '../value-cache.js';
import type { Query, Rows } from './driver.js';
import {
  isMisconfigured,
  isNotPermitted,
  isRestrictedByPolicy,
  mayLackFunction,
  SERIALIZATION_FAILURE,
  sqlState,
  UNDEFINED_TABLE,
} from './errors.js';
import { bounded, durable, identifier, literal } from './sql.js';

const NAME = 'raftbeat_records';

/**
 * The errors that `CREATE TABLE IF NOT EXISTS` can still raise when another session creates the table at the
 * same moment.
 */
const CREATED_CONCURRENTLY = ['23505', '42P07', '42710'];

const create = (table: string): string =>
  `CREATE TABLE IF NOT EXISTS ${table} (name text PRIMARY KEY, value text NOT NULL)`;

/**
 * Selects the schema in which the search path finds the table (`found`), and the schema in which to create a
 * missing table (`fallback`).
 */
const locate = (preferred: string): string => `SELECT
  (SELECT nspname::text FROM pg_class JOIN pg_namespace n ON n.oid = relnamespace WHERE pg_class.oid = to_regclass('${NAME}')) AS found,
  coalesce((SELECT nspname FROM pg_namespace WHERE nspname = ${literal(preferred)}), current_schema())::text AS fallback`;

/** Selects the value, or null if it has this SHA-256 digest. */
const unlessDigestIs = (digest: string): string =>
  `CASE WHEN sha256(convert_to(value, 'UTF8')) = decode('${digest}', 'hex') THEN NULL ELSE value END AS value`;

export type Row = Pick<SharedRecord, 'read' | 'swap'>;

type Run = (text: string) => Promise<Rows>;

/**
 * The table that stores each `SharedRecord` as one row. Its schema is pinned as soon as it is known, because
 * the search path can change, and behind PgBouncer a connection can inherit another client's search path. A
 * different search path could select a second table, which would run a separate election.
 */
export class Table {
  #schema: string | null;
  readonly #isFixed: boolean;
  readonly #known: () => string | null;

  /**
   * @param schema a fixed schema for the table. By default, the search path selects the schema
   * @param known returns the schema in which this process has already found the table, or null if there is
   *   none to reuse
   */
  constructor(schema: string | undefined, known: () => string | null) {
    this.#schema = schema ?? null;
    this.#isFixed = schema !== undefined;
    this.#known = known;
  }

  /** The table's schema, or null until it is pinned. */
  get schema(): string | null {
    return this.#schema;
  }

  pin(schema: string): void {
    this.#schema = schema;
  }

  /** Returns the other schemas that the role may use, and that have a table of the same name. */
  async otherSchemas(run: Run): Promise<readonly string[]> {
    const others = `SELECT nspname::text FROM pg_class JOIN pg_namespace n ON n.oid = relnamespace
      WHERE relname = '${NAME}' AND nspname <> ${literal(this.#schema ?? '')} AND has_schema_privilege(n.oid, 'USAGE')
      AND has_any_column_privilege(pg_class.oid, 'SELECT')`;
    return (await run(others)).flatMap((row) => row['nspname'] ?? []);
  }

  /** Returns the schema in which the connection's search path finds the table, or null. */
  static async find(run: Run): Promise<string | null> {
    const [{ found = null } = {}] = await run(locate(''));
    return found;
  }

  /**
   * Looks for the row whose key is `name`, using the connection's search path. Returns the schema of the
   * row's table, or null if the row is not found. This method neither creates the table nor pins the schema.
   */
  static async findRow(name: string, run: Run): Promise<string | null> {
    try {
      const found = await Table.find(run);
      const isUsable = `has_column_privilege('${NAME}', 'value', 'UPDATE')`;
      const select = `SELECT 1 FROM ${NAME} WHERE name = ${literal(name)} AND ${isUsable}`;
      return found !== null && (await run(select)).length > 0 ? found : null;
    } catch (error) {
      if (isNotPermitted(error)) return null;
      throw error;
    }
  }

  /** The row `name` as a record. */
  row(name: string, query: Query): Row {
    const key = literal(name);
    const cache = new ValueCache(mayLackFunction);
    const run = (
      statement: (table: string) => string,
      { signal, timeoutMs }: RecordCallOptions,
    ): Promise<Rows> => this.#run(statement, (text) => query(bounded(text, timeoutMs), signal));
    const explain = (cause: unknown): never => this.#explain(cause);
    return {
      read: (options) =>
        cache
          .read(async (digest) => {
            const column = digest === undefined ? 'value' : unlessDigestIs(digest);
            const [row] = await run((table) => `SELECT ${column} FROM ${table} WHERE name = ${key}`, options);
            return row && { value: row['value'] ?? null };
          })
          .catch(explain),
      async swap(expected, next, options) {
        const swap = (table: string): string =>
          expected === null
            ? `INSERT INTO ${table} (name, value) VALUES (${key}, ${literal(next)}) ON CONFLICT (name) DO NOTHING RETURNING 1`
            : `UPDATE ${table} SET value = ${literal(next)} WHERE name = ${key} AND value = ${literal(expected)} RETURNING 1`;
        try {
          const isStored = (await run((table) => durable(swap(table)), options)).length === 1;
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

  async #run(statement: (table: string) => string, run: Run): Promise<Rows> {
    this.#schema ??= this.#known();
    if (this.#schema !== null) {
      try {
        return await run(statement(qualified(this.#schema)));
      } catch (error) {
        if (sqlState(error) !== UNDEFINED_TABLE) throw error;
      }
    }
    await this.#findOrCreate(run);
    return run(statement(qualified(this.#schema)));
  }

  /**
   * Looks for the table, which may have been moved to another schema. If the table is missing, creates it in
   * its previous schema, even if the search path has changed.
   */
  async #findOrCreate(run: Run): Promise<void> {
    const [{ found = null, fallback = null } = {}] = this.#isFixed
      ? [{ fallback: this.#schema }]
      : await run(locate(this.#schema ?? ''));
    if (found === null)
      await run(durable(create(qualified(fallback)))).catch((error: unknown) => {
        if (!CREATED_CONCURRENTLY.includes(sqlState(error))) throw error;
      });
    this.#schema = found ?? fallback;
  }

  /** Rethrows `cause`. An error that an operator must fix is wrapped in a `RaftError`. */
  #explain(cause: unknown): never {
    if (!isNotPermitted(cause) && !isMisconfigured(cause)) throw cause;
    const table = qualified(this.#schema);
    const advice = isNotPermitted(cause) ? `. ${adviceFor(cause, this.#schema)}` : '';
    const message = `cannot use the PostgreSQL table ${table}: ${(cause as Error).message}${advice}`;
    throw new RaftError('STORE_FAILED', message, { cause });
  }
}

function qualified(schema: string | null): string {
  return schema === null ? NAME : `${identifier(schema)}.${NAME}`;
}

function adviceFor(denial: unknown, schema: string | null): string {
  return isRestrictedByPolicy(denial)
    ? "Row level security must let the role read and write the table's rows: check the table's restrictive policies and the `row_security` setting"
    : `Run this as an administrator: ${setUp(schema)}`;
}

/**
 * Returns SQL that makes the table usable, and that is safe to run again. It always includes a policy, which
 * has no effect without row level security, because a missing privilege hides a missing policy. Disabling row
 * level security instead would expose the table to other roles, such as Supabase's `anon`.
 */
function setUp(schema: string | null): string {
  const table = qualified(schema);
  const policy = `DROP POLICY IF EXISTS <role> ON ${table}; CREATE POLICY <role> ON ${table} TO <role> USING (true);`;
  const forTable = `${create(table)}; GRANT SELECT, INSERT, UPDATE ON ${table} TO <role>; ${policy}`;
  if (schema === null) return forTable;
  const quoted = identifier(schema);
  return `CREATE SCHEMA IF NOT EXISTS ${quoted}; GRANT USAGE ON SCHEMA ${quoted} TO <role>; ${forTable}`;
}
