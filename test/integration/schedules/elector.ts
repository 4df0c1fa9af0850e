import { fromEnv } from 'raftbeat/env';
import { Replica } from 'raftbeat/replicas';
import { connect } from '../records/open.ts';

/**
 * Starts a replica if DATABASE_URL is set, and otherwise a node with a registry. It prints `ready` once there
 * is a leader, and stops on SIGTERM.
 */
export async function startElector(leaderTimeoutMs: number) {
  const url = process.env['DATABASE_URL'];
  const records = url ? connect(url) : undefined;
  const options = { leaderTimeoutMs, stopOnSignals: false };
  const raft = records
    ? new Replica({ ...options, record: records.open('lease') })
    : fromEnv({ ...options, registry: true });
  process.once('SIGTERM', () => raft.stop());
  await raft.start();
  void raft.waitForLeader().then(() => console.log('ready'));
  return { raft, records, record: records?.open('schedules') };
}
