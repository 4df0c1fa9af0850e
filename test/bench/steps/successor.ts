// A worker thread that succeeds the job's replica as the leader, and runs a schedule in the same record every 2 s.
// It sends a message for each run.
import { parentPort, workerData } from 'node:worker_threads';
import { Replica } from 'raftbeat/replicas';
import { schedule } from 'raftbeat/schedule';
import { openRecord } from './record.ts';

const { url, name }: { url: string; name: string } = workerData;
const record = openRecord(url, name);
const raft = new Replica({ record: openRecord(url, `${name}-lease`) });
await raft.on('warning', () => {}).start();
void schedule(raft, { name: 'export', cron: '@yearly', record }, () => {});
void schedule(raft, { name: 'outbox', cron: '*/2 * * * * *', record }, () => parentPort?.postMessage('run'));
