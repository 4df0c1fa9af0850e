// Measures the load that idle replicas put on PostgreSQL, as counted by the server. They share one process, each with its own connection.
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import pg from 'pg';
import { inPostgres, Replica } from 'raftbeat/replicas';
import { startPostgres } from '../integration/brokers/postgres.js';
import { Machine } from './report.js';

const { values } = parseArgs({
  options: {
    seconds: { type: 'string', default: '10' },
    json: { type: 'string', default: join(tmpdir(), 'raftbeat-bench-replicas.json') },
  },
});
const TIMING = { leaderTimeoutMs: 1_000, heartbeatMs: 200 };
const COUNT_STATEMENTS = `SELECT sum(calls) AS queries, sum(calls) FILTER (WHERE query LIKE '%UPDATE%') AS writes
  FROM pg_stat_statements WHERE query NOT LIKE '%pg_stat_statements%' AND query NOT LIKE 'SET LOCAL%'`;

const machine = new Machine();
const postgres = await startPostgres(
  'fsync=on',
  'max_connections=150',
  'shared_preload_libraries=pg_stat_statements',
);
const pool = new pg.Pool({ connectionString: postgres.url }).on('error', () => {});
try {
  await pool.query('CREATE EXTENSION pg_stat_statements');
  const rows = [await measure(10), await measure(100)];
  console.table(rows);
  machine.report(values.json, { rows });
} finally {
  await pool.end();
  await postgres.end();
}

async function measure(count: number): Promise<object> {
  const record = inPostgres(pool, `bench-${count}`);
  const replicas = Array.from({ length: count }, () => new Replica({ record, ...TIMING }));
  for (const replica of replicas) await replica.start();
  await Promise.all(replicas.map((replica) => replica.waitForLeader()));
  await pool.query('SELECT pg_stat_statements_reset()');
  const startedAt = performance.now();
  await delay(Number(values.seconds) * 1_000);
  const [{ queries, writes }] = (await pool.query(COUNT_STATEMENTS)).rows;
  const heartbeats = (performance.now() - startedAt) / TIMING.heartbeatMs;
  const elections = replicas.reduce((sum, replica) => sum + replica.metrics().electionsWon, 0);
  await Promise.all(replicas.map((replica) => replica.stop()));
  return {
    replicas: count,
    'queries per replica per heartbeat': Number((queries / count / heartbeats).toFixed(2)),
    'writes per heartbeat': Number((writes / heartbeats).toFixed(2)),
    elections,
  };
}
