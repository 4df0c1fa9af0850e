import pg from 'pg';
import { describe } from 'vitest';
import { hasPostgres, startPostgres } from '../../../support/servers/postgres.ts';
import { connectionFaultSuite, type FaultServer } from './suite.ts';

async function start(): Promise<FaultServer> {
  const { url, port, crash, recover, stall, end } = await startPostgres();
  const admin = new pg.Pool({ connectionString: url }).on('error', () => {});
  await admin.query(`CREATE ROLE app LOGIN PASSWORD 'right'; GRANT ALL ON SCHEMA public TO app`);
  return {
    url: `postgres://app:right@127.0.0.1:${port}/postgres`,
    crash,
    recover,
    stall,
    end: () => admin.end().then(end),
    async changeCredentials() {
      await admin.query(`ALTER ROLE app PASSWORD 'new'`);
      return () => admin.query(`ALTER ROLE app PASSWORD 'right'`);
    },
    async setReadOnly(isReadOnly) {
      await admin.query(`ALTER SYSTEM SET default_transaction_read_only = ${isReadOnly}`);
      await admin.query('SELECT pg_reload_conf()');
    },
    async lock(names) {
      const client = await admin.connect();
      await client.query('BEGIN');
      await client.query('SELECT FROM raftbeat_records WHERE name = ANY($1) FOR UPDATE', [names]);
      return {
        countWaiting: async () =>
          (await admin.query(`SELECT FROM pg_stat_activity WHERE wait_event_type = 'Lock'`)).rows.length,
        release: () => client.query('COMMIT').finally(() => client.release()),
      };
    },
  };
}

describe.skipIf(!(await hasPostgres()))('connection faults on PostgreSQL', () =>
  connectionFaultSuite({
    start: () => Promise.all([start(), start()]),
    hasReadOnlyMode: true,
    hasLocks: true,
    pooled: {
      uses: ['schedules'],
      page: 'src/docs/postgres.md',
      limit: /stay on the old server indefinitely/,
    },
  }),
);
