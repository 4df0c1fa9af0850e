/**
 * A minimal program: a single in-memory node becomes the leader immediately.
 *
 *     node examples/single.ts
 */
import { MemoryStore, RaftNode } from 'raftbeat';

const raft = new RaftNode({ ip: 'me', store: new MemoryStore() });
raft.on('makeLeader', ({ leader, term }) => console.log(`${leader.ip} is the leader in term ${term}`));
await raft.start();

await raft.whileLeader(async ({ fencingToken }) => {
  console.log(`running the job with fencing token ${fencingToken}`);
  await raft.stop();
});
console.log('stopped');
