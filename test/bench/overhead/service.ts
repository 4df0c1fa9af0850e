// An HTTP service with or without raftbeat. Its handler does nothing but await, unless `useExpress` replaces it.
import { executionAsyncResource } from 'node:async_hooks';
import { once } from 'node:events';
import { createServer, request } from 'node:http';
import { type AddressInfo, connect } from 'node:net';
import type { ScheduleTarget } from 'raftbeat/schedule';
import { serve } from '../../support/worker.ts';
import { REQUEST } from './client.ts';
import { FreezableClock } from './clock.ts';
import { type Cluster, startNode, startReplica } from './electors.ts';

export type Work = 'none' | 'job' | 'schedules' | 'afterRun';

// A process can become slower for good after a full garbage collection that finds no `process.nextTick` entry.
// Whether that happens is a matter of chance, so every process keeps one entry alive.
process.nextTick(() => Object.assign(globalThis, { keptTick: executionAsyncResource() }));

const clock = new FreezableClock();
let raft: ScheduleTarget | undefined;

let server = createServer(async (_request, response) => {
  for (let step = 0; step < 20; step++) await step;
  response.end('ok');
});

const calls = {
  callOut,
  startWork,
  useExpress,
  lead: async (cluster: Cluster): Promise<void> => {
    raft = await startNode(0, cluster, clock);
  },
  leadAsReplica: async (url: string): Promise<void> => {
    raft = await startReplica(url, clock);
  },
  follow: async (cluster: Cluster): Promise<void> => {
    await Promise.all([1, 2].map((at) => startNode(at, cluster, clock)));
  },
  freeze: async (): Promise<void> => clock.freeze(),
  listen: async (): Promise<number> => {
    await once(server.listen(0, '127.0.0.1'), 'listening');
    server.keepAliveTimeout = 600_000;
    return (server.address() as AddressInfo).port;
  },
  collect: async (): Promise<void> => {
    for (let round = 0; round < 3; round++) globalThis.gc?.();
  },
  cpuMicroseconds: async (): Promise<number> => {
    if (clock.isFrozen && raft?.isLeader() === false) throw new Error('the measured process lost leadership');
    const { user, system } = process.cpuUsage();
    return user + system;
  },
};
export type ServiceCalls = typeof calls;
serve(calls);

/**
 * Uses `fetch`, the `node:http` client, and a plain socket like a database driver's. Node's stream code gets
 * slower once it has seen several kinds of socket, and most services pay that cost without raftbeat.
 */
async function callOut(port: number): Promise<void> {
  const url = `http://127.0.0.1:${port}`;
  const discard = (): void => {};
  const socket = connect({ host: '127.0.0.1', port }).on('data', discard);
  setInterval(() => {
    if (clock.isFrozen) return;
    socket.write(REQUEST);
    request(url, { method: 'POST' }, (response) => response.on('data', discard)).end('{}');
    void fetch(url).then((response) => response.json());
  }, 500);
}

async function useExpress(connectionString: string): Promise<void> {
  const [{ default: express }, { Pool }] = await Promise.all([import('express'), import('pg')]);
  const pool = new Pool({ connectionString, idleTimeoutMillis: 0 });
  const app = express().get('/', async (_request, response) => {
    const { rows } = await pool.query('SELECT $1::int AS id', [1]);
    response.json(rows[0]);
  });
  server = createServer(app);
}

async function startWork(work: Work): Promise<void> {
  if (raft === undefined) throw new Error('the process has no elector');
  await raft.waitForLeader();
  if (work === 'job') void raft.whileLeader(({ signal }) => once(signal, 'abort'));
  if (work === 'none' || work === 'job') return;
  const { controlSchedule, schedule } = await import('raftbeat/schedule');
  const distantMonth = ((new Date().getUTCMonth() + 6) % 12) + 1;
  for (let at = 0; at < 100; at++)
    void schedule(raft, { name: `idle ${at}`, cron: `${at % 60} 3 1 ${distantMonth} *` }, () => {});
  if (work === 'afterRun') await controlSchedule(raft, 'idle 0').runNow();
}
