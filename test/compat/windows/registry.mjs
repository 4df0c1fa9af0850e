// Adds 40 keys to the store at the given path, which compacts it, and prints the total number of keys.
import { randomUUID } from 'node:crypto';
import { RaftNode } from 'raftbeat';
import { FileStore } from 'raftbeat/file';

const store = new FileStore(process.argv[2], { compactAfterBytes: 2_000 });
const raft = new RaftNode({ ip: 'billing', registry: true, preset: 'service', store });
await raft.elect();
for (let count = 0; count < 40; count++) await raft.publish(randomUUID(), 'x'.repeat(200));
console.log(`${raft.keys('').length} keys on ${process.platform}`);
await raft.stop();
