// Runs a lease and a schedule on the server at the given URL, and stops on SIGTERM without calling exit().
import { Replica } from 'raftbeat/replicas';
import { schedule } from 'raftbeat/schedule';
import { connect } from '../open.ts';

const records = connect(process.argv[2] ?? '');
const name = crypto.randomUUID();
const raft = new Replica({ record: records.open(name), leaderTimeoutMs: 2_000 });
const keepAlive = setInterval(() => {}, 1_000);
process.once('SIGTERM', async () => {
  await raft.stop();
  await records.close();
  clearInterval(keepAlive);
  console.log('stopped');
});
await raft.start();
const record = records.open(`${name}-schedules`);
// With a run lease, stop() would keep trying to store a result on a silent server.
void schedule(raft, { name: 'report', cron: '* * * * * *', record, runLeaseMs: 0 }, () =>
  console.log('running the job'),
);
console.log('started');
