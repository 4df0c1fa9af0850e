// One instance of a service whose single run lasts until a file appears. Every schedule option has its default.
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import pg from 'pg';
import { fromEnv } from 'raftbeat/env';
import { inPostgres, Replica } from 'raftbeat/replicas';
import { schedule } from 'raftbeat/schedule';

const [directory = '', cron = ''] = process.argv.slice(2);
const connectionString = process.env['DATABASE_URL'];
const pool = connectionString ? new pg.Pool({ connectionString, max: 1 }) : undefined;
const options = { leaderTimeoutMs: 1_500, stopOnSignals: false };
const raft = pool
  ? new Replica({ ...options, record: inPostgres(pool, 'lease') })
  : fromEnv({ ...options, registry: true });
process.once('SIGTERM', () => raft.stop());
await raft.start();
void raft.waitForLeader().then(() => console.log('ready'));

setInterval(() => {
  const run = raft.metrics().schedules?.[0]?.lastRun;
  if (run?.result === 'succeeded')
    console.log(`recorded attempt ${run.attempt} with ${raft.metrics().health.jobFaults.length} faults`);
}, 100).unref();

const record = pool && inPostgres(pool, 'schedules');
await schedule(raft, { name: 'report', cron, timeZone: 'UTC', record }, async ({ attempt, signal }) => {
  console.log(`started attempt ${attempt}`);
  while (!existsSync(join(directory, 'finish'))) await sleep(50, undefined, { signal });
  console.log(`finished attempt ${attempt}`);
});
await raft.stop();
await pool?.end();
