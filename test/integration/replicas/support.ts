import pg from 'pg';
import type { RaftWarning } from 'raftbeat';
import {
  type DedicatedRecord,
  inPostgres,
  type PostgresOptions,
  type RecordCallOptions,
  Replica,
  type SharedRecord,
} from 'raftbeat/replicas';
import { afterAll, beforeAll, beforeEach } from 'vitest';
import { cleanups } from '../../support/cleanups.ts';
import { runningClock } from '../../support/patient-clock.ts';
import { type Postgres, startPostgres } from '../../support/servers/postgres.ts';
import { FaultyProxy } from './proxy.ts';

export type WatchedReplica = Replica & { readonly warnings: readonly RaftWarning[] };

export const PUBLIC: PostgresOptions = { schema: 'public' };

export const call = (): RecordCallOptions => ({ signal: new AbortController().signal });

/**
 * Starts one server for all tests of a suite. Each test begins with an empty `public` schema and no other
 * schemas. The role `app` exists, and its password is `right`.
 */
export function sharedServer(): { readonly port: number } {
  let postgres: Postgres;
  beforeAll(async () => {
    postgres = await startPostgres();
  });
  beforeEach(async () => {
    await poolOn(postgres.port).query(`DO $$ DECLARE name text; BEGIN
      FOR name IN SELECT nspname FROM pg_namespace WHERE nspname !~ '^(pg_|information_)' LOOP
        EXECUTE format('DROP SCHEMA %I CASCADE', name);
      END LOOP; END $$;
      DROP ROLE IF EXISTS app, owner; CREATE ROLE owner; CREATE ROLE app LOGIN PASSWORD 'right' IN ROLE owner;
      CREATE SCHEMA public; GRANT ALL ON SCHEMA public TO PUBLIC`);
  });
  afterAll(() => postgres.end());
  return {
    get port() {
      return postgres.port;
    },
  };
}

export function poolOn(port: number, config: pg.PoolConfig = {}): pg.Pool {
  const pool = new pg.Pool({ host: '127.0.0.1', port, user: 'postgres', database: 'postgres', ...config });
  // Do not wait for `end()`, which never resolves if the test has left a client hanging.
  cleanups.push(() => void pool.end());
  return pool.on('error', () => {});
}

export async function proxyTo(port: number): Promise<FaultyProxy> {
  const proxy = await FaultyProxy.start(port);
  cleanups.push(() => proxy[Symbol.dispose]());
  return proxy;
}

export function pooled(pool: pg.Pool, name: string, options = PUBLIC): SharedRecord {
  return inPostgres(pool, name, options);
}

export function dedicated(pool: pg.Pool, name: string, options = PUBLIC): DedicatedRecord {
  const record = inPostgres(pool, name, options).dedicated?.() as DedicatedRecord;
  cleanups.push(() => record.close());
  return record;
}

export function newReplica(
  pool: pg.Pool,
  name = 'lease',
  leaderTimeoutMs = 3_000,
  options = PUBLIC,
): WatchedReplica {
  const replica = new Replica({
    record: inPostgres(pool, name, options),
    label: crypto.randomUUID(),
    leaderTimeoutMs,
    clock: runningClock(),
  });
  const warnings: RaftWarning[] = [];
  cleanups.push(() => replica.stop());
  return Object.assign(
    replica.on('warning', (warning) => warnings.push(warning)),
    { warnings },
  );
}

export function messages({ warnings }: WatchedReplica, code: RaftWarning['code']): string[] {
  return warnings.filter((warning) => warning.code === code).map(({ message }) => message);
}

export async function backends(
  pool: pg.Pool,
  application: string,
): Promise<{ pid: number; wait: string; state: string }[]> {
  const text = 'SELECT pid, wait_event AS wait, state FROM pg_stat_activity WHERE application_name = $1';
  return (await pool.query(text, [application])).rows;
}

/** Returns the schemas that contain a `raftbeat_records` table. */
export async function schemas(pool: pg.Pool): Promise<string[]> {
  const { rows } = await pool.query(
    `SELECT schemaname FROM pg_tables WHERE tablename = 'raftbeat_records' ORDER BY 1`,
  );
  return rows.map(({ schemaname }) => schemaname);
}
