import { RaftNode } from 'raftbeat';
import { HttpTransport } from 'raftbeat/http';

/** Creates a node of a cluster in which only the first member can become the leader. */
export function createNode(ip: string, members: readonly string[]): RaftNode {
  return new RaftNode({
    ip,
    members: members.map((member, at) => ({ ip: member, priority: at === 0 ? 1 : 0 })),
    transport: new HttpTransport({ secret: 'only for this measurement' }),
    preset: 'service',
    registry: true,
  }).on('warning', () => {});
}
