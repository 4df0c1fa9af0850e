// Measures the load that idle replicas put on each kind of server, as counted by the server. All replicas run
// in one process.
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import pg from 'pg';
import { Replica } from 'raftbeat/replicas';
import { connect } from '../integration/records/open.ts';
import { findKubernetes, Kubernetes } from '../support/servers/kubernetes.ts';
import { command, findMongo, ReplicaSet } from '../support/servers/mongo.ts';
import { findMysql, type MysqlProduct, startMysql } from '../support/servers/mysql.ts';
import { startPostgres } from '../support/servers/postgres.ts';
import { Machine } from './report.ts';

interface CountingServer {
  readonly url: string;
  /** Returns how many requests for lease records the server has handled. */
  requests(): Promise<number>;
  end(): Promise<unknown>;
}

const { values } = parseArgs({
  options: {
    seconds: { type: 'string', default: '20' },
    only: { type: 'string', default: '' },
    json: { type: 'string', default: join(tmpdir(), 'raftbeat-bench-replicas.json') },
  },
});
const TIMING = { leaderTimeoutMs: 5_000, heartbeatMs: 1_000 };
const COUNT_STATEMENTS = `SELECT sum(calls) AS queries
  FROM pg_stat_statements WHERE query NOT LIKE '%pg_stat_statements%' AND query NOT LIKE 'SET LOCAL%'`;

const machine = new Machine();
const rows: object[] = [];
for (const [name, start] of Object.entries({
  PostgreSQL: postgres,
  Kubernetes: kubernetes,
  MongoDB: mongo,
  MySQL: mysql,
})) {
  if (!name.includes(values.only)) continue;
  const server = await start();
  try {
    for (const count of [10, 100]) rows.push({ name, ...(await measure(server, count)) });
  } finally {
    await server.end();
  }
}
console.table(rows);
machine.report(values.json, { rows });

async function measure(server: CountingServer, count: number): Promise<object> {
  const records = connect(server.url);
  const record = records.open(`bench-${count}`);
  const replicas = Array.from({ length: count }, () => new Replica({ record, ...TIMING }));
  for (const replica of replicas) await replica.start();
  await Promise.all(replicas.map((replica) => replica.waitForLeader()));
  const [before, startedAt] = [await server.requests(), performance.now()];
  await delay(Number(values.seconds) * 1_000);
  const requests = (await server.requests()) - before;
  const heartbeats = (performance.now() - startedAt) / TIMING.heartbeatMs;
  const elections = replicas.reduce((sum, replica) => sum + replica.metrics().electionsWon, 0);
  await Promise.all(replicas.map((replica) => replica.stop()));
  await records.close();
  return {
    replicas: count,
    'requests per replica per heartbeat': Number((requests / count / heartbeats).toFixed(2)),
    elections,
  };
}

async function postgres(): Promise<CountingServer> {
  const { url, end } = await startPostgres(
    'fsync=on',
    'max_connections=150',
    'shared_preload_libraries=pg_stat_statements',
  );
  const pool = new pg.Pool({ connectionString: url }).on('error', () => {});
  await pool.query('CREATE EXTENSION pg_stat_statements');
  return {
    url,
    requests: async () => Number((await pool.query(COUNT_STATEMENTS)).rows[0].queries),
    end: () => pool.end().then(end),
  };
}

async function kubernetes(): Promise<CountingServer> {
  const cluster = await Kubernetes.start((await findKubernetes()) as string);
  const requests = async (): Promise<number> => {
    const series = (await cluster.kubectl('get --raw /metrics')).matchAll(
      /^apiserver_request_total.*resource="leases".* (\S+)$/gm,
    );
    return [...series].reduce((sum, [, count]) => sum + Number(count), 0);
  };
  return { url: (await cluster.account()).url, requests, end: () => cluster.end() };
}

async function mysql(): Promise<CountingServer> {
  const { url, sql, end } = await startMysql((await findMysql()) as MysqlProduct);
  const requests = async (): Promise<number> => {
    const counters = await sql(
      "SHOW GLOBAL STATUS WHERE Variable_name IN ('Com_select', 'Com_insert', 'Com_update', 'Com_set_option', 'Com_stmt_prepare')",
    );
    return counters.reduce((sum, { Value }) => sum + Number(Value), 0);
  };
  return { url, requests, end };
}

async function mongo(): Promise<CountingServer> {
  const set = await ReplicaSet.start((await findMongo()) as string);
  const primary = await set.primary();
  const requests = async (): Promise<number> => {
    const { find, update } = (await command(primary, { serverStatus: 1 }))['metrics'].commands;
    return find.total + update.total;
  };
  return { url: set.url, requests, end: () => set.end() };
}
