/** A child process that runs a node and reports the leader. */
import { RaftNode } from 'raftbeat';
import { ClusterTransport } from 'raftbeat/cluster';
import { endWithParent } from '../../support/parent.ts';

const [ip = '', members = ''] = process.argv.slice(2);
const raft = new RaftNode({
  ip,
  members: members.split(','),
  transport: new ClusterTransport(),
  releaseOnDisconnect: true,
  leaderTimeoutMs: 1_000,
});
raft.on('makeLeader', ({ leader }) => process.send?.({ knows: leader.ip }));
endWithParent();
await raft.start();
