// Hands over leadership if this instance's own connection pool fails. Set DATABASE_URL. Before you change the
// deadline, `timeoutMs` or `resign()`, read "A broken instance" in operating-schedules.md.
import { setTimeout as sleep } from 'node:timers/promises';
import pg from 'pg';
import { startJobs } from 'raftbeat/jobs';
import { inPostgres } from 'raftbeat/replicas';

const connectionString = process.env.DATABASE_URL;
const pool = new pg.Pool({ connectionString, connectionTimeoutMillis: 10_000 });
const jobs = await startJobs({ record: inPostgres(pool, 'billing', { schema: 'public' }) });
jobs.schedule({ name: 'report', cron: '0 3 * * *', timeoutMs: 600_000 }, async () => {
  await pool.query('SELECT 1');
  console.log('sending the report');
});

let failures = 0;
async function checkPool({ signal }) {
  try {
    while (!signal.aborted) {
      const tick = sleep(10_000, null, { signal });
      const deadline = tick.then(() => Promise.reject(new Error('the pool did not answer in 10 s')));
      await Promise.race([deadline, pool.query('SELECT 1')]);
      failures = 0;
      await tick;
    }
  } catch (error) {
    if (signal.aborted || ++failures % 5 !== 0) throw error;
    await jobs.resign(); // the check has kept failing for minutes
  }
}
await jobs.whileLeader(checkPool, { retry: true });
