import express from 'express';
import pg from 'pg';
import { dashboard } from 'raftbeat/dashboard';
import { startJobs } from 'raftbeat/jobs';
import { inPostgres } from 'raftbeat/replicas';
import { runJobs } from './jobs.mjs';

const { DATABASE_URL, RAFTBEAT_UI_TOKEN: token } = process.env;
const pool = new pg.Pool({ connectionString: DATABASE_URL });
const record = inPostgres(pool, 'billing', { schema: 'public' });
const jobs = await startJobs({ record, logger: console });

const app = express();
app.use('/jobs', dashboard(jobs, { token, controls: true }));
const server = app.listen(process.argv[2] ?? 3000);

let isStopping = false;
async function shutDown() {
  if (isStopping) return; // a signal can arrive twice
  isStopping = true;
  const closed = new Promise((resolve) => server.close(resolve)); // frees the port at once
  // Give requests 5 s. A browser's unused connection would keep the server open.
  setTimeout(() => server.closeAllConnections(), 5_000).unref();
  await Promise.all([closed, jobs.stop()]); // a running report still needs the pool
  await pool.end();
  // Lets a pm2 cluster worker exit. Any other timer, pool or client can keep it alive until it is killed.
  process.channel?.unref();
}
process.on('SIGTERM', shutDown).on('SIGINT', shutDown);

await runJobs(jobs, {
  poll: async (fencingToken) => console.log('polling with token', fencingToken),
  async sendReport({ scheduledAt }) {
    console.log('sending the report for', scheduledAt);
  },
});
