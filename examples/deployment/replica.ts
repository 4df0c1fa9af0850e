// An autoscaled service: the leader runs a job, and any replica accepts POST /close-books and forwards it to
// the leader. During a handover, it briefly answers 502 or 503, so callers must retry.
// Start several: DATABASE_URL=postgres://localhost/billing PORT=3001 node examples/deployment/replica.ts
import { createServer, type IncomingMessage } from 'node:http';
import { isIPv6 } from 'node:net';
import { setTimeout as delay } from 'node:timers/promises';
import pg from 'pg';
import { inPostgres, Replica } from 'raftbeat/replicas';

const { DATABASE_URL, POD_IP = '127.0.0.1', PORT = '3000' } = process.env;
const pool = new pg.Pool({ connectionString: DATABASE_URL });
// Without a listener, a database restart would crash the process through the pool's idle connections.
pool.on('error', (error) => console.error(`database connection lost: ${error.message}`));

const label = `http://${isIPv6(POD_IP) ? `[${POD_IP}]` : POD_IP}:${PORT}`;
const raft = new Replica({
  record: inPostgres(pool, 'billing', { schema: 'public' }),
  label,
  logger: console,
  stopOnSignals: true,
});
await raft.start();

async function handle({ method, url, headers }: IncomingMessage): Promise<[status: number, body: string]> {
  // Readiness does not depend on the election, because followers serve traffic too.
  if (url === '/ready') return [200, 'ready'];
  if (method !== 'POST' || url !== '/close-books') return [404, 'not found'];
  if (raft.isLeader()) return [200, `closed by ${label}`];
  // Forward only once: during a handover, two replicas can each name the other as the leader.
  if (raft.leader === null || headers['x-forwarded-to-leader']) return [503, 'no leader; try again'];
  const reply = await fetch(`${raft.leader.ip}${url}`, {
    method,
    headers: { 'x-forwarded-to-leader': '1' },
    signal: AbortSignal.timeout(5_000),
  });
  return [reply.status, await reply.text()];
}

createServer((request, response) => {
  handle(request).then(
    ([status, body]) => response.writeHead(status).end(body),
    () => response.writeHead(502).end('the leader did not respond'),
  );
}).listen(Number(PORT), POD_IP);

await raft.whileLeader(async ({ signal, fencingToken }) => {
  while (!signal.aborted) {
    console.log(`sending invoices with fencing token ${fencingToken}`);
    await delay(1_000, undefined, { signal });
  }
});
