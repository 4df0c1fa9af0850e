// The imports are dynamic, so that each process loads only what its variant uses.
import type { Clock, RaftNode } from 'raftbeat';
import type { Replica } from 'raftbeat/replicas';

export interface Cluster {
  /** Only the first member can become the leader. */
  readonly members: readonly string[];
  readonly registry: boolean;
}

export async function startNode(at: number, { members, registry }: Cluster, clock: Clock): Promise<RaftNode> {
  const { RaftNode } = await import('raftbeat');
  const { HttpTransport } = await import('raftbeat/http');
  const raft = new RaftNode({
    ip: members[at] as string,
    members: members.map((ip) => ({ ip, priority: ip === members[0] ? 1 : 0 })),
    transport: new HttpTransport({ secret: 'only for this measurement' }),
    preset: 'service',
    registry,
    clock,
  });
  await raft.on('warning', () => {}).start();
  return raft;
}

export async function startReplica(connectionString: string, clock: Clock): Promise<Replica> {
  const { Pool } = await import('pg');
  const { inPostgres, Replica } = await import('raftbeat/replicas');
  const record = inPostgres(new Pool({ connectionString }), `bench-${process.pid}`, { schema: 'public' });
  const raft = new Replica({ record, clock });
  await raft.on('warning', () => {}).start();
  return raft;
}
