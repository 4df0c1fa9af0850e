// An instance with a harmful job, which ignores its signal. Usage: harmful-run.ts DATABASE_URL
import { spawn } from 'node:child_process';
import pg from 'pg';
import { startJobs } from 'raftbeat/jobs';
import { inPostgres } from 'raftbeat/replicas';

const pool = new pg.Pool({ connectionString: process.argv[2] });
const jobs = await startJobs({
  record: inPostgres(pool, 'shop', { schema: 'public' }),
  leaderTimeoutMs: 2_000,
  handoverMs: 2_000,
});
jobs.schedule({ name: 'purge', cron: '0 3 29 2 *', runLeaseMs: 8_000 }, async () => {
  console.log(`started child ${spawn('sleep', ['300'], { stdio: 'ignore' }).pid}.`);
  // The test holds this lock, and thereby decides how long the statement takes.
  await pool.query('DELETE FROM orders WHERE pg_advisory_xact_lock(7) IS NOT NULL').catch(() => {});
  await new Promise(() => {});
});
