// An HTTP service whose handler does nothing but await, with or without raftbeat.
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { endWithParent } from '../../support/parent.js';

export interface Setup {
  readonly variant: 'leader' | 'job' | 'schedules' | 'afterRun' | 'replica';
  readonly ip: string;
  readonly members: readonly string[];
}

export interface Usage {
  readonly cpuMicroseconds: number;
  readonly requests: number;
}

endWithParent();
const setup: Setup | null = JSON.parse(process.argv[2] ?? '');
if (setup !== null) await join(setup);

let requests = 0;
const server = createServer(async (_request, response) => {
  for (let step = 0; step < 20; step++) await step;
  requests++;
  response.end('ok');
});
await once(server.listen(0, '127.0.0.1'), 'listening');
process.on('message', (message) => {
  if (message === 'collect') for (let round = 0; round < 3; round++) globalThis.gc?.();
  const { user, system } = process.cpuUsage();
  process.send?.({ cpuMicroseconds: user + system, requests } satisfies Usage);
});
process.send?.((server.address() as AddressInfo).port);

async function join({ variant, ip, members }: Setup): Promise<void> {
  const { RaftNode } = await import('raftbeat');
  const { HttpTransport } = await import('raftbeat/http');
  const { controlSchedule, schedule } = await import('raftbeat/schedule');
  const { Replica } = await import('raftbeat/replicas');
  const { MemoryRecord } = await import('raftbeat/testing');
  const record = variant === 'replica' ? new MemoryRecord() : undefined;
  const raft = record
    ? new Replica({ record: new MemoryRecord() })
    : new RaftNode({
        ip,
        members: members.map((member, at) => ({ ip: member, priority: at === 0 ? 1 : 0 })),
        transport: new HttpTransport({ secret: 'only for this measurement' }),
        preset: 'service',
        registry: true,
      }).on('warning', () => {});
  await raft.start();
  await raft.waitForLeader();
  if (variant === 'job') void raft.whileLeader(({ signal }) => once(signal, 'abort'));
  if (variant === 'leader' || variant === 'job') return;
  const distantMonth = ((new Date().getUTCMonth() + 6) % 12) + 1;
  for (let at = 0; at < 100; at++)
    void schedule(raft, { name: `idle ${at}`, cron: `${at % 60} 3 1 ${distantMonth} *`, record }, () => {});
  if (variant === 'afterRun' && raft.isLeader()) await controlSchedule(raft, 'idle 0').runNow();
}
