// One instance of a service with a poller and a long scheduled job. SIGUSR2 requests a run.
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { connect } from '../../records/open.ts';
import { LEADER_TIMEOUT_MS, longJob, report, settings } from './job.ts';

const { url, service, cron, runLeaseMs, release } = settings();
const released = (folder: string) => release && import(pathToFileURL(join(release, folder, 'index.js')).href);
const replicas: typeof import('raftbeat/replicas') = await (released('replicas') ||
  import('raftbeat/replicas'));
const { schedule, controlSchedule }: typeof import('raftbeat/schedule') = await (released('schedule') ||
  import('raftbeat/schedule'));

const records = connect(url, replicas);
const raft = new replicas.Replica({
  record: records.open(service),
  leaderTimeoutMs: LEADER_TIMEOUT_MS,
  handoverMs: 1_000,
});
for (const name of ['warning', 'error'] as const)
  raft.on(name, ({ code, message }) => report('problem', `${code}: ${message}`));
process.on('SIGUSR2', () => controlSchedule(raft, 'report').runNow());
process.once('SIGTERM', async () => {
  await raft.stop();
  await records.close();
  process.exit(0);
});
await raft.start();

const options = { name: 'report', cron, catchUp: 1_000, record: records.open(`${service}-schedules`) };
void schedule(raft, release ? options : { ...options, runLeaseMs }, longJob);
void raft.whileLeader(() => report('polling'));
report('ready');
