import { RaftError } from '../../core/errors.js';
import type { RaftWarning } from '../../runtime/health/warnings.js';
import { reasonOf } from '../../runtime/reason.js';
import type { RecordCallOptions } from '../record.js';
import { isNotPermitted, isTransient } from './errors.js';
import type { PoolBorrower } from './pool-borrower.js';
import { bounded } from './sql.js';
import { type Row, Table } from './table.js';

/**
 * Returns the row `name`, accessed through the application's pool. The row normally belongs in `table`.
 *
 * Build ae39967 stored it wherever `pool.query()` found the table, which is another schema if the pool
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

  const findElsewhere = async (options: RecordCallOptions): Promise<Row | null> => {
    const { signal, timeoutMs } = options;
    const candidates = new Map<string | null, Row>();
    for (const schema of await table.otherSchemas((text) =>
      borrower.query(bounded(text, timeoutMs), signal),
    )) {
      const row = new Table(undefined, () => schema).row(name, borrower.query);
      // A `RaftError` is permanent, such as a missing privilege, so that table cannot have been in use. After
      // any other error, such as a lock timeout, it may have the row.
      const mayHaveRow = await row.read(options).then(
        (value) => value !== null,
        (error) => !(error instanceof RaftError),
      );
      if (mayHaveRow) candidates.set(schema, row);
    }
    // `pool.query()` can wait for a long time or refuse to run outside a request, so it is the last resort.
    if (candidates.size === 0) return null;
    const schema = await Table.find((text) => borrower.queryAsApplication(text, signal)).catch(
      (error: unknown) => {
        const doubt = `a row named ${JSON.stringify(name)} may also exist in the schemas ${JSON.stringify([...candidates.keys()])}, and pool.query() failed to show whether it uses one of them: ${reasonOf(error)}`;
        if (signal.aborted || isTransient(error))
          throw new Error(`${doubt}. If this persists, pass the \`schema\` option to inPostgres`);
        // A pool that always refuses cannot have stored the row.
        warn({
          code: 'RECORD_MISPLACED',
          message: `${doubt}. Starting a new row; to use an existing one, pass the \`schema\` option to inPostgres`,
        });
        return null;
      },
    );
    const row = candidates.get(schema);
    return row === undefined || (await row.read(options)) === null ? null : row;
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
