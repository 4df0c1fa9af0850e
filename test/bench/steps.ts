// Finds how long the synchronous steps of a job may be before it loses a run lease of 60 s. The servers require TLS
// and a password. Each job runs in its own process, which sleeps during a step, so all of them run at once.
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, chownSync, copyFileSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import pg from 'pg';
import { findMysql, type MysqlProduct, startMysql } from '../support/servers/mysql.ts';
import { otherThanRoot, startPostgres } from '../support/servers/postgres.ts';

const { values } = parseArgs({
  options: {
    seconds: { type: 'string', default: '180' },
    steps: { type: 'string', default: '500,1000,1500,2000,3000,5000,10000' },
  },
});
const JOB = fileURLToPath(new URL('steps/job.mjs', import.meta.url));

// PostgreSQL accepts only a private key that its own user owns.
const directory = mkdtempSync(join(tmpdir(), 'raftbeat-steps-'));
chmodSync(directory, 0o755);
const [cert, key] = ['server.crt', 'server.key'].map((name) => {
  const path = join(directory, name);
  copyFileSync(`test/support/fixtures/tls/${name}`, path);
  chmodSync(path, 0o600);
  chownSync(path, otherThanRoot().uid ?? -1, -1);
  return path;
});
const postgres = await startPostgres(
  'max_connections=200',
  'ssl=on',
  `ssl_cert_file=${cert}`,
  `ssl_key_file=${key}`,
);
const admin = new pg.Pool({ connectionString: postgres.url });
await admin.query(`CREATE ROLE app LOGIN PASSWORD 'secret'; GRANT ALL ON SCHEMA public TO app`);
await admin.end();
const mysql = await startMysql((await findMysql()) as MysqlProduct, `--ssl-cert=${cert}`, `--ssl-key=${key}`);
await mysql.sql(`CREATE USER app IDENTIFIED BY 'secret' REQUIRE SSL; GRANT ALL ON billing.* TO app`);

const urls = {
  PostgreSQL: `postgres://app:secret@127.0.0.1:${postgres.port}/postgres`,
  MySQL: `mysql://app:secret@${mysql.server.address}/billing`,
};
try {
  const rows = values.steps.split(',').map(async (stepMs) => {
    const cells = Object.entries(urls).flatMap(([name, url]) =>
      ['', 'reconnecting', 'contended'].map(async (mode) => {
        const job = fork(JOB, [url, stepMs, values.seconds, mode]);
        const [outcome] = await Promise.race([once(job, 'message'), once(job, 'exit')]);
        job.kill('SIGKILL');
        return [`${name} ${mode}`.trim(), outcome];
      }),
    );
    return { stepMs: Number(stepMs), ...Object.fromEntries(await Promise.all(cells)) };
  });
  console.table(await Promise.all(rows));
} finally {
  await Promise.all([postgres.end(), mysql.end()]);
  rmSync(directory, { recursive: true });
}
