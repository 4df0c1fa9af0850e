// An HTTP service whose handler does nothing but await, with or without raftbeat.
import { executionAsyncResource } from 'node:async_hooks';
import { once } from 'node:events';
import { createServer, request } from 'node:http';
import type { AddressInfo } from 'node:net';
import { serve } from '../../support/worker.js';

export interface Setup {
  readonly work: 'none' | 'job' | 'schedules' | 'afterRun';
  /** The cluster, whose first member is this process. A replica has no members. */
  readonly members: readonly string[];
}

// A process can become slower for good after a full garbage collection that finds no `process.nextTick` entry.
// Whether that happens is a matter of chance, so every process keeps one entry alive.
process.nextTick(() => Object.assign(globalThis, { keptTick: executionAsyncResource() }));

let isLeader = (): boolean => true;

const server = createServer(async (_request, response) => {
  for (let step = 0; step < 20; step++) await step;
  response.end('ok');
});

const calls = {
  join,
  /** Sends as many requests as a leader's heartbeats, without raftbeat. */
  poll: async (url: string): Promise<void> => {
    const post = () => request(url, { method: 'POST' }, (response) => response.resume()).end('{}');
    setInterval(post, 500);
  },
  listen: async (): Promise<number> => {
    await once(server.listen(0, '127.0.0.1'), 'listening');
    server.keepAliveTimeout = 600_000;
    return (server.address() as AddressInfo).port;
  },
  collect: async (): Promise<void> => {
    for (let round = 0; round < 3; round++) globalThis.gc?.();
  },
  cpuMicroseconds: async (): Promise<number> => {
    if (!isLeader()) throw new Error('the measured process lost leadership');
    const { user, system } = process.cpuUsage();
    return user + system;
  },
};
export type ServiceCalls = typeof calls;
serve(calls);

async function join({ work, members }: Setup): Promise<void> {
  const { createNode } = await import('./node.js');
  const { controlSchedule, schedule } = await import('raftbeat/schedule');
  const { Replica } = await import('raftbeat/replicas');
  const { MemoryRecord } = await import('raftbeat/testing');
  const [ip] = members;
  const record = ip === undefined ? new MemoryRecord() : undefined;
  const raft = ip === undefined ? new Replica({ record: new MemoryRecord() }) : createNode(ip, members);
  await raft.start();
  await raft.waitForLeader();
  isLeader = () => raft.isLeader();
  if (work === 'job') void raft.whileLeader(({ signal }) => once(signal, 'abort'));
  if (work === 'none' || work === 'job') return;
  const distantMonth = ((new Date().getUTCMonth() + 6) % 12) + 1;
  for (let at = 0; at < 100; at++)
    void schedule(raft, { name: `idle ${at}`, cron: `${at % 60} 3 1 ${distantMonth} *`, record }, () => {});
  if (work === 'afterRun') await controlSchedule(raft, 'idle 0').runNow();
}
