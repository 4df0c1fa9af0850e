import type { RaftWarning } from '../../runtime/health/warnings.ts';
import { ConnectionOwner, type Connector, DEFAULT_LIFETIME_MS } from '../connections/connection-owner.ts';
import type { DedicatedRecord } from '../record.ts';
import { Connection } from './connection.ts';
import type { Pool, Query } from './driver.ts';
import { isConnectionUsableAfter } from './errors.ts';
import type { Table } from './table.ts';

/** Opens the row of a replica's lease, on a connection of its own. */
export function openLeaseRow(
  pool: Pool,
  table: Table,
  name: string,
  warn: (warning: RaftWarning) => void,
): DedicatedRecord {
  const owner = new ConnectionOwner(connectorFor(pool), warn);
  const query: Query = (text, signal) => owner.run(signal, (connection) => connection.send(text));
  return { ...table.row(name, query), close: () => owner.close() };
}

function connectorFor(pool: Pool): Connector<Connection> {
  return {
    async open(signal) {
      const connection = await Connection.open(pool, signal);
      await connection.verify();
      return connection;
    },
    probe: (connection, signal) => connection.query('SELECT 1', signal),
    survives: isConnectionUsableAfter,
    loginTimeoutMs: () => pool.options.connectionTimeoutMillis,
    lifetimeMs: () => Math.min(Number(pool.options.maxLifetimeSeconds) * 1_000, DEFAULT_LIFETIME_MS),
  };
}
