/**
 * The job process of one-machine.config.cjs. It needs `npm install croner`. To try it without pm2:
 *
 *     RAFTBEAT_MEMBERS=local RAFTBEAT_DATA_DIR=$(mktemp -d) node examples/deployment/jobs.mjs
 */
import { fromEnv } from 'raftbeat/env';
import { schedule } from 'raftbeat/schedule';

// The registry keeps each schedule's state on disk, so that retries and missed runs survive a restart.
const raft = fromEnv({ registry: true, logger: console });
await raft.start();

// Each call stays pending until shutdown, so await them together. They reject if the node fails, for example on a
// full disk. The process then exits with code 1, and its supervisor restarts it.
await Promise.all([
  schedule(raft, { name: 'report', cron: '*/5 * * * * *', timeoutMs: 240_000 }, async (run) => {
    console.log('sending the report for', run.scheduledAt);
  }),
  raft.whileLeader(({ fencingToken }) => console.log(`running the job with token ${fencingToken}`)),
]);
