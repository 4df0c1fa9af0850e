import pg from 'pg';
import { fromEnv } from 'raftbeat/env';
import { inPostgres, Replica } from 'raftbeat/replicas';

/** Starts a replica if DATABASE_URL is set, otherwise a node with a registry. It prints `ready` once there is a leader, and stops at SIGTERM. */
export async function startElector() {
  const connectionString = process.env['DATABASE_URL'];
  const pool = connectionString ? new pg.Pool({ connectionString, max: 1 }) : undefined;
  const options = { leaderTimeoutMs: 1_500, stopOnSignals: false };
  const raft = pool
    ? new Replica({ ...options, record: inPostgres(pool, 'lease') })
    : fromEnv({ ...options, registry: true });
  process.once('SIGTERM', () => raft.stop());
  await raft.start();
  void raft.waitForLeader().then(() => console.log('ready'));
  return { raft, pool, record: pool && inPostgres(pool, 'schedules') };
}
