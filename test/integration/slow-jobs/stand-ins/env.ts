// Adds a leased schedule to an example that has none, to test how that example shuts down.
import pg from 'pg';
import * as real from 'raftbeat/env';
import { inPostgres } from 'raftbeat/replicas';
import { schedule } from 'raftbeat/schedule';
import { CRON, slowJob } from './job.ts';

export function fromEnv(options: Parameters<typeof real.fromEnv>[0]) {
  const raft = real.fromEnv(options);
  const pool = new pg.Pool({ connectionString: process.env['DATABASE_URL'], allowExitOnIdle: true });
  void schedule(
    raft,
    { name: 'report', cron: CRON, record: inPostgres(pool, 'billing', { schema: 'public' }) },
    slowJob,
  );
  return raft;
}
