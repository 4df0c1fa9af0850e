// Measures what a queue in Node's thread pool costs nodes and replicas: the runs of a schedule, and the failover
// after a crash. The load uses no CPU, so all clusters of a trial run at once. Replicas log in with a host name
// and a password, because lookups and key derivation use the pool.
import { type ChildProcess, fork } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import pg from 'pg';
import { freeAddresses } from '../support/ports.ts';
import { until } from '../support/runs.ts';
import { command, findMongo, startMongod } from '../support/servers/mongo.ts';
import { findMysql, type MysqlProduct, startMysql } from '../support/servers/mysql.ts';
import { startPostgres } from '../support/servers/postgres.ts';
import { directoryOfRun } from './bounds.ts';

const { values } = parseArgs({
  options: {
    waits: { type: 'string', default: '0,250,500,1000' },
    // Replicas replace their connections every 50 s.
    seconds: { type: 'string', default: '60' },
    trials: { type: 'string', default: '3' },
  },
});
const SERVICE = fileURLToPath(new URL('thread-pool/service.mjs', import.meta.url));
const LOAD_MS = 1_000 * Number(values.seconds);
const FAILOVER_LIMIT_MS = 60_000;
const directory = directoryOfRun();

interface Report {
  readonly from: ChildProcess;
  readonly leads?: true;
  readonly ran?: number;
  readonly code?: string;
}

/** Starts three instances, and returns a function that measures them under load. */
async function startCluster(url: string): Promise<(waitMs: number) => Promise<object>> {
  const name = randomUUID();
  const members = await freeAddresses(3);
  const shared = { RAFTBEAT_MEMBERS: members.join(), RAFTBEAT_DATA_DIR: join(directory, name) };
  const reports: Report[] = [];
  const instances = members.map((RAFTBEAT_ADDRESS) => {
    const env = { ...process.env, ...shared, RAFTBEAT_ADDRESS, UV_THREADPOOL_SIZE: '4' };
    const from = fork(SERVICE, [url, name], { env });
    return from.on('message', (report: object) => reports.push({ ...report, from }));
  });
  const leaders = (): Report[] => reports.filter(({ leads }) => leads);
  await until(
    () => reports.some(({ ran }) => ran),
    () => 'the first run',
  );
  return async (waitMs) => {
    for (const instance of instances) instance.send(waitMs);
    const [startedAt, before] = [Date.now(), leaders().length];
    await delay(LOAD_MS);
    const runs = new Set(reports.flatMap(({ ran = 0 }) => (ran >= startedAt ? ran : [])));
    const warned = new Set(reports.flatMap(({ code, from }) => (code === 'THREAD_POOL_DELAY' ? from : [])));
    const [killedAt, after] = [performance.now(), leaders().length];
    leaders().at(-1)?.from.kill('SIGKILL');
    while (leaders().length === after && performance.now() - killedAt < FAILOVER_LIMIT_MS) await delay(20);
    const failover =
      leaders().length > after ? `${((performance.now() - killedAt) / 1_000).toFixed(1)} s` : 'none';
    for (const instance of instances) instance.kill('SIGKILL');
    return {
      runs: `${runs.size} of ${LOAD_MS / 2_000}`,
      changes: after - before,
      warned: warned.size,
      failover,
    };
  };
}

const postgres = await startPostgres('max_connections=300');
const admin = new pg.Pool({ connectionString: postgres.url });
await admin.query(`CREATE ROLE app LOGIN PASSWORD 'secret'; GRANT ALL ON SCHEMA public TO app`);
await admin.end();
const mysql = await startMysql((await findMysql()) as MysqlProduct);
await mysql.sql(`CREATE USER app IDENTIFIED BY 'secret'; GRANT ALL ON billing.* TO app`);
const mongo = await startMongod((await findMongo()) as string, directory, '--auth');
await command(mongo, { createUser: 'app', pwd: 'secret', roles: ['readWriteAnyDatabase'] });

const URLS = {
  nodes: '',
  PostgreSQL: `postgres://app:secret@localhost:${postgres.port}/postgres`,
  MySQL: `mysql://app:secret@localhost:${mysql.server.port}/billing`,
  MongoDB: `mongodb://app:secret@localhost:${mongo.port}/billing?authSource=admin`,
};
try {
  for (let trial = 0; trial < Number(values.trials); trial++) {
    const cells = [];
    for (const [kind, url] of Object.entries(URLS)) {
      const row = values.waits.split(',').map(async (wait) => ({
        label: { kind, waitMs: Number(wait) },
        measure: await startCluster(url),
      }));
      cells.push(...(await Promise.all(row)));
    }
    const rows = cells.map(async ({ label, measure }) => ({ ...label, ...(await measure(label.waitMs)) }));
    console.table(await Promise.all(rows));
  }
} finally {
  await Promise.all([postgres.end(), mysql.end(), mongo.end()]);
}
