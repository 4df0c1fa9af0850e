/** A worker thread that runs a node and reports the leader. */
import { parentPort, workerData } from 'node:worker_threads';
import { RaftNode } from '../../../src/index.ts';
import { BroadcastTransport } from '../../../src/transports/broadcast.ts';

const { ip, members } = workerData;
const raft = new RaftNode({ ip, members, transport: new BroadcastTransport(), preset: 'lan' });
raft.on('makeLeader', ({ leader }) => parentPort?.postMessage({ knows: leader.ip }));
void raft.start();
