// A module that both the service and its scripts import. With ROLE=script, its replica never leads.
import pg from 'pg';
import { type Jobs, startJobs } from 'raftbeat/jobs';
import { inPostgres } from 'raftbeat/replicas';

export const pool: pg.Pool = new pg.Pool({ connectionString: process.env['DATABASE_URL'] });
export const jobs: Jobs = await startJobs({
  record: inPostgres(pool, 'billing', { schema: 'public' }),
  priority: process.env['ROLE'] === 'script' ? 0 : 1,
});
jobs.schedule({ name: 'report', cron: '0 3 * * *' }, () => console.log('sending the report'));
