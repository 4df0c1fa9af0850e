/**
 * A Fastify service with a job and a route that run only on the leader. Start three instances, each with its
 * own two ports:
 *
 *     export NODE_ENV=development RAFTBEAT_MEMBERS=127.0.0.1:7001,127.0.0.1:7002,127.0.0.1:7003
 *     PORT=3001 RAFTBEAT_ADDRESS=127.0.0.1:7001 node examples/fastify.ts
 *
 * `GET /` shows the leader. Followers answer `POST /jobs` with 503. To send these requests to the leader,
 * have your load balancer use `/raft/is-leader` on the raftbeat port as the health check for `POST /jobs`.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import fastify from 'fastify';
import type { LeaderContext } from 'raftbeat';
import { fromEnv } from 'raftbeat/env';

const { HOST = '127.0.0.1', PORT = '3001' } = process.env;
const app = fastify({ logger: true });

const raft = fromEnv({ logger: app.log });
await raft.start();

app.get('/', () => ({ ip: raft.ip, isLeader: raft.isLeader(), leader: raft.leader?.ip ?? null }));
app.post('/jobs', (_request, reply) => {
  const { ip, fencingToken } = raft;
  if (fencingToken !== null) return { doneBy: ip, fencingToken };
  return reply.code(503).header('retry-after', '1').send({ error: 'not the leader' });
});

async function shutDown(): Promise<void> {
  app.server.close(); // Frees the port at once. app.close() comes last, because its hooks may close a job's pool.
  // Give requests 5 s. A keep-alive connection would keep the server open after its request.
  setTimeout(() => app.server.closeAllConnections(), 5_000).unref();
  // Do not move this to a preClose hook. Fastify abandons that hook after 10 s, even if a job is still running.
  await raft.stop();
  await app.close();
  // Lets a pm2 cluster worker exit. Any other timer, pool or client can keep it alive until it is killed.
  // process.exit() could cut off requests, because app.close() does not wait for the second address of `localhost`.
  process.channel?.unref();
}
process.on('SIGTERM', shutDown).on('SIGINT', shutDown);
await app.listen({ host: HOST, port: Number(PORT) });

async function job({ signal, fencingToken }: LeaderContext): Promise<void> {
  while (!signal.aborted) {
    app.log.info(`job step with fencing token ${fencingToken}`);
    await sleep(1_000, undefined, { signal });
  }
}
await raft.whileLeader(job);
