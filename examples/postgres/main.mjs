import express from 'express';
import pg from 'pg';
import { dashboard } from 'raftbeat/dashboard';
import { inPostgres, Replica } from 'raftbeat/replicas';
import { runJobs } from './jobs.mjs';

const { DATABASE_URL, RAFTBEAT_UI_TOKEN: token } = process.env;
const pool = new pg.Pool({ connectionString: DATABASE_URL });
pool.on('error', (error) => console.error(error.message));
const raft = new Replica({ record: inPostgres(pool, 'billing'), logger: console });
await raft.start();

const app = express();
app.use('/jobs', dashboard(raft, { token, controls: true }));
const server = app.listen(process.argv[2] ?? 3000);

let isStopping = false;
async function shutDown() {
  if (isStopping) return; // a signal can arrive twice
  isStopping = true;
  await raft.stop();
  server.close(() => pool.end());
  // Give requests 5 s. A browser's unused connection would keep the server open.
  setTimeout(() => server.closeAllConnections(), 5_000).unref();
}
process.on('SIGTERM', shutDown).on('SIGINT', shutDown);

await runJobs(raft, inPostgres(pool, 'billing-schedules'), {
  poll: async (fencingToken) => console.log('polling with token', fencingToken),
  async sendReport({ scheduledAt }) {
    console.log('sending the report for', scheduledAt);
  },
});
