/** @module raftbeat/mysql */

import { isDeepStrictEqual } from 'node:util';
import type { ConnectionOptions } from 'mysql2';
import { checkOption, RaftError } from '../../core/errors.ts';
import { MAX_MS } from '../../core/timing.ts';
import type { RaftWarning } from '../../runtime/health/warnings.ts';
import { checkUnknownOptions } from '../../runtime/options/unknown-options.ts';
import { ConnectionOwner, DEFAULT_LIFETIME_MS } from '../connections/connection-owner.ts';
import { SelfClosingOwner } from '../connections/self-closing-owner.ts';
import type { SharedRecord } from '../record.ts';
import { withSchedulesRecord } from '../schedules-record.ts';
import { type ConnectionCheck, connectorFor, type Target } from './connection.ts';
import { isUnsupported } from './errors.ts';
import { Row } from './row.ts';
import { settingsOf } from './settings.ts';
import { EXPLAIN_UPDATE, MAX_NAME_BYTES, SELECT_FLUSH_SETTING } from './sql.ts';

/** Options of {@link inMysql}. */
export interface MysqlOptions {
  /**
   * The age at which each connection is replaced, in ms, from 1000 to 2^31 - 1. Raise it if the account limits its
   * logins per hour. If the server's address moves, two leaders can last this long.
   *
   * The lease and the schedules each have a connection, whose replacement opens before it closes. By default,
   * an instance therefore logs in 144 times an hour, which counts toward `MAX_CONNECTIONS_PER_HOUR`.
   *
   * @default 50_000
   */
  readonly connectionLifetimeMs?: number | undefined;
}

const recordsByName = new Map<string, { target: Target; record: SharedRecord }[]>();

/**
 * Returns a `SharedRecord` that stores its value in one row of the table `raftbeat_records` in MySQL or
 * MariaDB. The table is created on first use. The record opens its own connections, which need no closing and
 * keep the process alive only during a call. Equal arguments return the same record.
 *
 * @param urlOrOptions the primary server, as `mysql://user:password@host:3306/database` or as the connection
 *   options of `mysql2`. Options that change queries or results, such as `typeCast` and `charset`, are
 *   ignored. A login may take 30 s, or `connectTimeout` if that is longer. With `ssl`, the certificate must
 *   name the host, unless you set `ssl.verifyIdentity` to false or the URL has a weaker `ssl-mode`
 * @param name the row's key, 1 to 255 bytes. Use a separate name for each election, and for each service's
 *   schedules
 * @throws RaftError `BAD_OPTION`
 *
 * @example
 * ```ts
 * import { inMysql } from 'raftbeat/mysql';
 * import { Replica } from 'raftbeat/replicas';
 *
 * const record = inMysql('mysql://app@localhost/app', 'billing');
 * const raft = new Replica({ record, stopOnSignals: true });
 * ```
 */
export function inMysql(
  urlOrOptions: string | URL | ConnectionOptions,
  name: string,
  options: MysqlOptions = {},
): SharedRecord {
  const settings = settingsOf(urlOrOptions);
  // The message omits the rejected name, which may be a misplaced argument with a password.
  if (typeof name !== 'string' || name === '' || Buffer.byteLength(name) > MAX_NAME_BYTES)
    throw new RaftError(
      'BAD_OPTION',
      `name must be a string of 1 to ${MAX_NAME_BYTES} bytes, as in inMysql(url, 'billing')`,
    );
  return recordOf({ settings, lifetimeMs: lifetimeOf(options) }, name);
}

function lifetimeOf(options: MysqlOptions): number {
  if (typeof options !== 'object')
    throw new RaftError(
      'BAD_OPTION',
      `inMysql needs its options to be an object such as { connectionLifetimeMs: 60_000 }, got ${typeof options}`,
    );
  const { connectionLifetimeMs: ms = DEFAULT_LIFETIME_MS } = options ?? {};
  checkUnknownOptions('inMysql', options, ['connectionLifetimeMs']);
  const isValid = typeof ms === 'number' && ms >= 1_000 && ms <= MAX_MS;
  checkOption('connectionLifetimeMs', isValid, `a number of milliseconds from 1000 to ${MAX_MS}`, ms);
  return ms;
}

function recordOf(target: Target, name: string): SharedRecord {
  // Schedules that each call inMysql() must not each open a connection, and compete for the row.
  const known = recordsByName.get(name) ?? [];
  const same = known.find((each) => isDeepStrictEqual(each.target, target));
  if (same !== undefined) return same.record;
  const open = (other: string): SharedRecord => recordOf(target, other);
  const record = withSchedulesRecord(createRecord(target, name), name, open, [MAX_NAME_BYTES, 'bytes']);
  recordsByName.set(name, [...known, { target, record }]);
  return record;
}

function createRecord(target: Target, name: string): SharedRecord {
  return {
    ...new Row(new SelfClosingOwner(connectorFor(target)), name),
    dedicated(warn) {
      const owner = new ConnectionOwner(connectorFor(target, leaseChecks(warn)), warn);
      return { ...new Row(owner, name), close: () => owner.close() };
    },
  };
}

/** Returns the checks for each new connection of one replica. */
function leaseChecks(warn?: (warning: RaftWarning) => void): ConnectionCheck {
  let hasWarned = false;
  return async (connection) => {
    // A follower only reads, and would notice a missing privilege or a read-only server only in a failover.
    await connection.execute(EXPLAIN_UPDATE).catch((error: unknown) => {
      // An update can work although it cannot be explained, as through a proxy or on a view.
      if (!isUnsupported(error)) throw error;
    });
    const [row] = await connection.execute<{ setting: unknown }[]>(SELECT_FLUSH_SETTING);
    if (hasWarned || Number(row?.setting) === 1) return;
    hasWarned = true;
    warn?.({
      code: 'RECORD_NOT_DURABLE',
      message: `innodb_flush_log_at_trx_commit is ${row?.setting}, so a crash of the database server can undo writes, which can cause split brain and repeat scheduled runs; set it to 1`,
    });
  };
}
