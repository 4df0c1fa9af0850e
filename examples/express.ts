/**
 * An Express service with a job that runs on only one instance. Start three instances:
 *
 *     export NODE_ENV=development RAFTBEAT_MEMBERS=127.0.0.1:7001,127.0.0.1:7002,127.0.0.1:7003
 *     PORT=3001 RAFTBEAT_ADDRESS=127.0.0.1:7001 node examples/express.ts
 *     PORT=3002 RAFTBEAT_ADDRESS=127.0.0.1:7002 node examples/express.ts
 *     PORT=3003 RAFTBEAT_ADDRESS=127.0.0.1:7003 node examples/express.ts
 *
 * `curl 127.0.0.1:3001` shows the leader. Stop the leader with Ctrl+C, and the job moves to another instance.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import express from 'express';
import type { LeaderContext } from 'raftbeat';
import { fromEnv } from 'raftbeat/env';

const { HOST = '127.0.0.1', PORT = '3001' } = process.env;

const raft = fromEnv({ logger: console });
await raft.start();

let steps = 0;
const app = express();
app.get('/', (_request, response) => {
  response.json({ ip: raft.ip, isLeader: raft.isLeader(), leader: raft.leader?.ip ?? null, steps });
});
const server = app.listen(Number(PORT), HOST);

let isStopping = false;
async function shutDown(): Promise<void> {
  if (isStopping) return; // a signal can arrive twice
  isStopping = true;
  const closed = new Promise((resolve) => server.close(resolve)); // frees the port at once
  // Give requests 5 s. A browser's unused connection would keep the server open.
  setTimeout(() => server.closeAllConnections(), 5_000).unref();
  await raft.stop(); // Waits for the job and transfers leadership. Exiting earlier would cut the job short.
  await closed;
  process.exit(0);
}
process.on('SIGTERM', shutDown).on('SIGINT', shutDown);

async function job({ signal, fencingToken }: LeaderContext): Promise<void> {
  while (!signal.aborted) {
    console.log(`job step ${++steps} with fencing token ${fencingToken}`);
    await sleep(1_000, undefined, { signal });
  }
}
await raft.whileLeader(job);
