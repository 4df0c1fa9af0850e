// A service whose report fails on the instances that have FAILS set. Its CORS policy allows every origin.
import express from 'express';
import pg from 'pg';
import { dashboard } from 'raftbeat/dashboard';
import { inPostgres, Replica } from 'raftbeat/replicas';
import { schedule } from 'raftbeat/schedule';
import { STEADY_TIMEOUT_MS } from '../../support/patience.ts';

const { DATABASE_URL, LABEL = '', PORT, FAILS, CRON = '', RAFTBEAT_UI_TOKEN: token } = process.env;

const pool = new pg.Pool({ connectionString: DATABASE_URL });
const raft = new Replica({
  record: inPostgres(pool, 'lease', { schema: 'public' }),
  label: LABEL,
  leaderTimeoutMs: STEADY_TIMEOUT_MS,
  stopOnSignals: true,
  logger: console,
});
await raft.start();

const app = express();
app.use((request, response, next) => {
  response.set({
    'access-control-allow-origin': request.get('origin') ?? '*',
    'access-control-allow-headers': 'authorization, x-raftbeat',
    'access-control-allow-credentials': 'true',
  });
  if (request.method === 'OPTIONS') response.end();
  else next();
});
app.use('/jobs', dashboard(raft, { token, controls: true }));
app.use('/read-only', dashboard(raft, { token }));
app.listen(Number(PORT), '127.0.0.1', () => console.log('listening'));

const options = {
  name: 'report',
  cron: CRON,
  record: inPostgres(pool, 'schedules', { schema: 'public' }),
  retryDelaysMs: [100, 100],
};
await schedule(raft, options, async ({ scheduledAt }) => {
  await new Promise((resolve) => setTimeout(resolve, 200));
  if (FAILS) throw new Error('the <b>mail</b> server is down');
  console.log(`sent the report for ${scheduledAt.toISOString()}`);
});
