/**
 * Replaces node-cron's `cron.schedule()`, which fires in every process, with a schedule that runs once across
 * all of them. Start it once for each address, then kill the leader:
 *
 *     export NODE_ENV=development RAFTBEAT_MEMBERS=127.0.0.1:7001,127.0.0.1:7002,127.0.0.1:7003
 *     REPORT_CRON='* * * * * *' RAFTBEAT_ADDRESS=127.0.0.1:7001 node examples/node-cron.ts
 *
 * If you have a database, use `startJobs`, as in postgres/main.mjs.
 */
import { fromEnv } from 'raftbeat/env';
import { schedule } from 'raftbeat/schedule';

const raft = fromEnv({ registry: true, logger: console });
await raft.start();

const cron = process.env['REPORT_CRON'] ?? '0 3 * * *';
// node-cron defaults to the host's time zone; `schedule` defaults to UTC.
// A crash during a run blocks the schedule for a minute, so a job that runs every second can miss over 60 runs.
await schedule(
  raft,
  { name: 'report', cron, timeZone: 'Europe/Berlin', catchUp: 300 },
  ({ scheduledAt, attempt }) => {
    console.log(`report for ${scheduledAt.toISOString()}, attempt ${attempt}`);
  },
);
