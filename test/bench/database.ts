// Measures what a quiet service costs its database: network traffic, and WAL or binary log. Each system has its
// own server. Byte counts do not depend on the machine's load, so all systems run at once.
// `--fleet` measures a large service on raftbeat instead, with and without a record for its frequent schedules.
import { execFileSync, fork } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { type AddressInfo, connect, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import pg from 'pg';
import { findMongo, startMongod } from '../support/servers/mongo.ts';
import { findMysql, type MysqlProduct, startMysql } from '../support/servers/mysql.ts';
import { startPostgres } from '../support/servers/postgres.ts';
import type { Workload } from './database/service.ts';
import { Machine } from './report.ts';

interface Database {
  readonly url: string;
  /** Returns the number of bytes written to the WAL or the binary log so far. MongoDB's log is not measured. */
  logBytes?(): Promise<number>;
  end(): Promise<unknown>;
}

const { values } = parseArgs({
  options: {
    // Use whole minutes, because one schedule runs every minute.
    minutes: { type: 'string', default: '5' },
    fleet: { type: 'boolean', default: false },
    json: { type: 'string', default: join(tmpdir(), 'raftbeat-bench-database.json') },
  },
});
const RIVALS = ['pg-boss@12.45.0', 'graphile-worker@0.18.1'];
const RIVALS_DIRECTORY = fileURLToPath(new URL('rivals', import.meta.url));
const SERVICE = fileURLToPath(new URL('database/service.mjs', import.meta.url));
const WARM_UP_MS = 15_000;
const MINUTES_PER_DAY = 1_440;
/** Of raftbeat's replies, only a record of schedules is longer. */
const SHORT_REPLY_BYTES = 1_000;
const QUIET: Workload = { instances: 3, daily: 12, minutely: 1, minutelyRecord: 'shared' };
const FLEET: Workload = { instances: 30, daily: 120, minutely: 10, minutelyRecord: 'shared' };

const flags = [
  '--prefix',
  RIVALS_DIRECTORY,
  '--ignore-scripts',
  '--no-audit',
  '--no-fund',
  '--loglevel=error',
];
if (!values.fleet) execFileSync('npm', ['install', ...flags, ...RIVALS], { stdio: 'inherit' });

const machine = new Machine();
const rows = await Promise.all(
  values.fleet
    ? [
        measure('raftbeat', postgres, FLEET),
        measure('raftbeat', postgres, { ...FLEET, minutelyRecord: 'separate' }),
      ]
    : [
        measure('raftbeat', postgres),
        measure('pg-boss', postgres),
        measure('graphile-worker', postgres),
        measure('raftbeat', mysql),
        measure('raftbeat', mongodb),
      ],
);
const { instances, daily, minutely } = values.fleet ? FLEET : QUIET;
console.log(
  `MB a day, for ${instances} instances with ${daily} daily schedules and ${minutely} due every minute:`,
);
console.table(rows);
machine.report(values.json, { rows });

async function measure(system: string, start: () => Promise<Database>, workload = QUIET): Promise<object> {
  const database = await start();
  const url = new URL(database.url);
  const meter = await startMeter(Number(url.port));
  url.port = String(meter.port);
  const service = fork(SERVICE, [system, url.href, RIVALS_DIRECTORY, JSON.stringify(workload)], {
    execArgv: [],
  });
  const exited = once(service, 'exit');
  try {
    await Promise.race([once(service, 'message'), exited]);
    if (service.exitCode !== null) throw new Error(`${system} did not start`);
    let runs = 0;
    service.on('message', () => runs++);
    await delay(WARM_UP_MS);
    const [before, logBefore] = [{ ...meter.bytes }, (await database.logBytes?.()) ?? 0];
    runs = 0;
    await delay(Number(values.minutes) * 60_000);
    if (runs === 0) throw new Error(`${system} ran nothing`);
    const perDay = (bytes: number): number =>
      Math.round((bytes * MINUTES_PER_DAY) / Number(values.minutes) / 1e6);
    return {
      system,
      database: start.name,
      runs,
      'sent by the server': perDay(meter.bytes.sent - before.sent),
      received: perDay(meter.bytes.received - before.received),
      ...(database.logBytes && { log: perDay((await database.logBytes()) - logBefore) }),
      ...(values.fleet && {
        record: workload.minutelyRecord,
        'sent as whole records': perDay(meter.bytes.sentInLongReplies - before.sentInLongReplies),
      }),
    };
  } finally {
    service.kill('SIGKILL');
    await exited;
    await database.end();
  }
}

/** Starts a TCP proxy that counts bytes from the server's point of view. */
async function startMeter(target: number) {
  const bytes = { sent: 0, sentInLongReplies: 0, received: 0 };
  const proxy = createServer((client) => {
    const server = connect(target, '127.0.0.1');
    for (const [from, to, direction] of [
      [server, client, 'sent'],
      [client, server, 'received'],
    ] as const) {
      from.on('error', () => to.destroy()).pipe(to);
      from.on('data', ({ length }) => {
        bytes[direction] += length;
        if (from === server && length > SHORT_REPLY_BYTES) bytes.sentInLongReplies += length;
      });
    }
  });
  await once(proxy.unref().listen(0, '127.0.0.1'), 'listening');
  return { bytes, port: (proxy.address() as AddressInfo).port };
}

async function postgres(): Promise<Database> {
  const { url, end } = await startPostgres('autovacuum=off', 'max_connections=200');
  const pool = new pg.Pool({ connectionString: url }).on('error', () => {});
  return {
    url,
    logBytes: async () =>
      Number((await pool.query("SELECT pg_current_wal_lsn() - '0/0' AS bytes")).rows[0].bytes),
    end: () => pool.end().then(end),
  };
}

async function mysql(): Promise<Database> {
  const { url, sql, end } = await startMysql((await findMysql()) as MysqlProduct);
  const logBytes = async (): Promise<number> =>
    (await sql('SHOW BINARY LOGS')).reduce((sum, { File_size }) => sum + Number(File_size), 0);
  return { url, logBytes, end };
}

async function mongodb(): Promise<Database> {
  const directory = mkdtempSync(join(tmpdir(), 'raftbeat-mongodb-'));
  const server = await startMongod((await findMongo()) as string, directory);
  return {
    url: `mongodb://${server.address}/billing`,
    end: () => server.end().then(() => rmSync(directory, { recursive: true })),
  };
}
