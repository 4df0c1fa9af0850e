import { RaftError } from '../../core/errors.js';
import type { RaftWarning } from '../../runtime/health/warnings.js';
import { reasonOf } from '../../runtime/reason.js';
import type { RecordCallOptions } from '../record.js';
import { isNotPermitted, isTransient } from './errors.js';
import type { PoolBorrower } from './pool-borrower.js';
import { bounded } from './sql.js';
import { type Row, Table } from './table.js';

/** Reading the row in more schemas than this, as with a schema per tenant, could outlast the call's deadline. */
const MAX_PROBED_SCHEMAS = 10;

/**
 * Returns the row `name`, accessed through the application's pool. The row normally belongs in `table`.
 *
 * Early 0.3.0 stored it wherever `pool.query()` found the table, which is another schema if the pool
 * selects one in an overridden `connect()` or `query()`. If the row exists only there, it stays there.
 * Starting a second row would repeat or lose scheduled runs.
 */
export function pooledRow(
  name: string,
  table: Table,
  borrower: PoolBorrower,
  warn: (warning: RaftWarning) => void,
): Row {
  const usual = table.row(name, borrower.query);
  let chosen: Row | undefined;

  const rowIn = (schema: string): Row => new Table(undefined, () => schema).row(name, borrower.query);

  /** Returns the other schemas that may have the row. */
  const findCandidates = async (options: RecordCallOptions): Promise<readonly string[]> => {
    const { signal, timeoutMs } = options;
    const schemas = await table.otherSchemas((text) => borrower.query(bounded(text, timeoutMs), signal));
    if (schemas.length > MAX_PROBED_SCHEMAS) return schemas;
    const candidates: string[] = [];
    for (const schema of schemas) {
      // A `RaftError` is permanent, such as a missing privilege, so that table cannot have been in use. After
      // any other error, such as a lock timeout, it may have the row.
      const mayHaveRow = await rowIn(schema)
        .read(options)
        .then(
          (value) => value !== null,
          (error) => !(error instanceof RaftError),
        );
      if (mayHaveRow) candidates.push(schema);
    }
    return candidates;
  };

  const findElsewhere = async (options: RecordCallOptions): Promise<Row | null> => {
    const { signal } = options;
    const candidates = await findCandidates(options);
    // `pool.query()` can wait for a long time or refuse to run outside a request, so it is the last resort.
    if (candidates.length === 0) return null;
    const schema = await Table.find((text) => borrower.queryAsApplication(text, signal)).catch(
      (error: unknown) => {
        const doubt = `a row named ${JSON.stringify(name)} may also exist in other schemas, such as ${JSON.stringify(candidates[0])}, and pool.query() failed to show whether it uses one of them: ${reasonOf(error)}`;
        if (signal.aborted || isTransient(error))
          throw new Error(`${doubt}. If this persists, pass the \`schema\` option to inPostgres`);
        // A pool that always refuses or stays full cannot have stored the row.
        warn({
          code: 'RECORD_MISPLACED',
          message: `${doubt}. Starting a new row; to use an existing one, pass the \`schema\` option to inPostgres`,
        });
        return null;
      },
    );
    if (schema === null || !candidates.includes(schema)) return null;
    const row = rowIn(schema);
    return (await row.read(options)) === null ? null : row;
  };

  const read: Row['read'] = async (options) => {
    if (chosen !== undefined) return chosen.read(options);
    let denial: RaftError | undefined;
    const value = await usual.read(options).catch((error: unknown) => {
      if (!(error instanceof RaftError && isNotPermitted(error.cause))) throw error;
      // The role may have privileges only in the schema that the pool selects.
      denial = error;
      return null;
    });
    const other =
      value === null ? await findElsewhere(options).catch((error) => Promise.reject(denial ?? error)) : null;
    if (other === null && denial !== undefined) throw denial;
    chosen ??= other ?? usual;
    return chosen === usual ? value : chosen.read(options);
  };

  return {
    read,
    async swap(expected, next, options) {
      if (chosen === undefined) await read(options);
      return (chosen ?? usual).swap(expected, next, options);
    },
  };
}
