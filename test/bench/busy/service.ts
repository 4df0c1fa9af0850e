// An HTTP service, with or without an embedded node.
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { type PresetName, RaftNode } from 'raftbeat';
import { FileStore } from 'raftbeat/file';
import { HttpTransport } from 'raftbeat/http';
import { serve } from '../../support/worker.ts';

export interface ServiceOptions {
  readonly ip: string;
  readonly members: readonly string[];
  readonly preset: PresetName;
  readonly path: string;
}

const emptyStats = () => ({ requests: 0, asLeader: 0, leaderships: 0, warnings: [] as string[] });
const cell = new Int32Array(new SharedArrayBuffer(4));
let stats = emptyStats();
let raft: RaftNode | undefined;

const server = createServer(async ({ url }, response) => {
  if (url === '/block') {
    // Blocks the event loop without using a core, so three saturated services fit on a small machine.
    Atomics.wait(cell, 0, 0, 5);
    stats.requests++;
    if (raft?.isLeader()) stats.asLeader++;
  } else for (let step = 0; step < 20; step++) await step;
  response.end('ok');
});

async function startNode({ path, ...options }: ServiceOptions): Promise<void> {
  const transport = new HttpTransport({ secret: 'only for this benchmark' });
  raft = new RaftNode({ ...options, transport, store: new FileStore(path) });
  raft.on('warning', ({ code }) => stats.warnings.push(code));
  await raft.start();
  void raft.whileLeader(({ signal }) => {
    stats.leaderships++;
    return once(signal, 'abort');
  });
}

const calls = {
  async start(options: ServiceOptions | null) {
    if (options !== null) await startNode(options);
    await once(server.listen(0, '127.0.0.1'), 'listening');
    return `127.0.0.1:${(server.address() as AddressInfo).port}`;
  },
  async elected() {
    await raft?.elect();
  },
  async takeStats() {
    const taken = stats;
    stats = emptyStats();
    return taken;
  },
};

export type ServiceCalls = typeof calls;
serve(calls);
