/**
 * A BullMQ queue with one producer, the leader, and a worker on every instance. Start Redis, then run this
 * once for each address:
 *
 *     export NODE_ENV=development RAFTBEAT_MEMBERS=127.0.0.1:7001,127.0.0.1:7002,127.0.0.1:7003
 *     REDIS_URL=redis://127.0.0.1:6379 RAFTBEAT_ADDRESS=127.0.0.1:7001 node examples/bullmq.ts
 */

import { setInterval } from 'node:timers/promises';
import { Queue, Worker } from 'bullmq';
import type { LeaderContext } from 'raftbeat';
import { fromEnv } from 'raftbeat/env';

const EVERY_MS = 200;

const url = process.env['REDIS_URL'] ?? 'redis://127.0.0.1:6379';
const connection = { url, maxRetriesPerRequest: null };
const queue = new Queue('reports', { connection });
const worker = new Worker('reports', async ({ id }) => console.log(`processed ${id}`), { connection });
// The queue and the worker reconnect automatically when Redis restarts, so their errors are only logged.
const logError = (error: Error): void => console.error(`Redis: ${error.message}`);
queue.on('error', logError);
worker.on('error', logError);

const raft = fromEnv({ logger: console });
await raft.start();
// Graceful shutdown: after stop(), whileLeader resolves. The worker then finishes its current job.
process.on('SIGTERM', () => raft.stop()).on('SIGINT', () => raft.stop());

async function produce({ signal, fencingToken }: LeaderContext): Promise<void> {
  console.log(`producing with fencing token ${fencingToken}`);
  let count = 0;
  for await (const _ of setInterval(EVERY_MS, undefined, { signal })) {
    if (signal.aborted) break; // After a long pause, the timer can fire before the abort event.
    // BullMQ ignores duplicate job ids, so a new leader cannot add the same job a second time.
    const jobId = `report-${Math.floor(Date.now() / EVERY_MS)}`;
    await queue
      .add('report', { fencingToken, count: count++ }, { jobId, removeOnComplete: 1_000 })
      .catch(logError);
  }
}
await raft.whileLeader(produce);
await raft.stop(); // Waits for any other job, which may still need the queue.
await worker.close();
await queue.close();
// Lets a pm2 cluster worker exit. Any other timer, pool or client can keep it alive until it is killed.
process.channel?.unref();
