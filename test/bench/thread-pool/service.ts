// An instance with a job and a schedule. With a database's URL it is a replica, and otherwise a node with the
// registry. Its parent sends it the wait of the thread pool, in ms.
import { fromEnv } from 'raftbeat/env';
import { startJobs } from 'raftbeat/jobs';
import { inMongo, inPostgres, type NodeOrReplica, type SharedRecord } from 'raftbeat/replicas';
import { schedule } from 'raftbeat/schedule';
import { keepThreadPoolBusy } from '../../support/busy-thread-pool.ts';
import { endWithParent } from '../../support/parent.ts';

const [url, name = ''] = process.argv.slice(2);
const TICK = { name: 'tick', cron: '*/2 * * * * *' };
const tick = ({ scheduledAt }: { scheduledAt: Date }): void =>
  void process.send?.({ ran: scheduledAt.getTime() });

async function open(url: string): Promise<SharedRecord> {
  if (url.startsWith('postgres:')) {
    const { Pool } = await import('pg');
    return inPostgres(new Pool({ connectionString: url }), name, { schema: 'public' });
  }
  if (url.startsWith('mysql:'))
    return (await import('raftbeat/mysql')).inMysql({ uri: url, allowPublicKeyRetrieval: true }, name);
  const { MongoClient } = await import('mongodb');
  return inMongo((await new MongoClient(url).connect()).db().collection('raftbeat'), name);
}

async function start(): Promise<NodeOrReplica> {
  if (url) {
    const jobs = await startJobs({ record: await open(url) });
    jobs.schedule(TICK, tick);
    return jobs;
  }
  const node = fromEnv({ registry: true });
  await node.start();
  void schedule(node, TICK, tick);
  return node;
}

endWithParent();
process.on('message', (waitMs: number) => waitMs > 0 && keepThreadPoolBusy(waitMs));
const raft = await start();
raft.on('warning', ({ code }) => process.send?.({ code }));
raft.on('error', () => {});
await raft.whileLeader(() => void process.send?.({ leads: true }));
