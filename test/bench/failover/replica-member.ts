/** A `Replica` with its lease on the server at `options.url`. */
import { inKubernetes, inMongo, inPostgres, Replica, type SharedRecord } from 'raftbeat/replicas';
import { Job } from './job.ts';
import { memberArguments, serveMember } from './member.ts';

const { ip, directory, options } = memberArguments();
const record = await open(options.url);
const raft = new Replica({ record, label: ip, leaderTimeoutMs: options.leaderTimeoutMs });
// Every pause causes warnings.
raft.on('warning', () => {});

/** Loads only the driver that `url` needs, because every trial starts a new process. */
async function open(url: string): Promise<SharedRecord> {
  if (url.startsWith('postgres:')) {
    const { Pool } = await import('pg');
    return inPostgres(new Pool({ connectionString: url, max: 1 }), 'bench', { schema: 'public' });
  }
  if (url.startsWith('mongodb:')) {
    const { MongoClient } = await import('mongodb');
    return inMongo(new MongoClient(url).db().collection('raftbeat'), 'bench');
  }
  if (url.startsWith('mysql:')) {
    const { inMysql } = await import('raftbeat/mysql');
    return inMysql(url, 'bench');
  }
  const { hostname, port, pathname } = new URL(url);
  Object.assign(process.env, { KUBERNETES_SERVICE_HOST: hostname, KUBERNETES_SERVICE_PORT: port });
  return inKubernetes('bench', { directory: pathname });
}

serveMember(
  {
    start: () => raft.start().then(() => raft.waitForLeader()),
    leads: () => raft.isLeader(),
    job: Job.on(raft),
    resign: () => raft.resign(),
    // Report the number of leader changes instead of the term, because a replica derives its terms from the
    // time of day.
    onLeader: (heard) => raft.on('makeLeader', () => heard(raft.metrics().leaderChanges)),
  },
  directory,
);
