// Measures how much raftbeat slows down a service that embeds it, by comparing the CPU time per request of a fast
// HTTP handler with and without raftbeat. Identical processes differ in speed for as long as they live, so each
// sample comes from a new process. More rounds in the same process would narrow the interval around a wrong value.
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { freeAddresses } from '../support/ports.js';
import { Worker } from '../support/worker.js';
import { alternate } from './alternate.js';
import { limitRun } from './bounds.js';
import { Client } from './overhead/client.js';
import { createNode } from './overhead/node.js';
import type { ServiceCalls, Setup } from './overhead/service.js';
import { Machine } from './report.js';
import { describe, ratioOf, sum, type Target } from './statistics.js';

interface Variant {
  readonly about: string;
  /** What the leader does. If omitted, the process does not use raftbeat. */
  readonly work?: Setup['work'];
  readonly isReplica?: true;
  readonly polls?: true;
  readonly flags?: readonly string[];
  readonly target?: Target | undefined;
}

interface Service {
  readonly worker: Worker<ServiceCalls>;
  readonly client: Client;
  end(): Promise<void>;
}

const NODE = Number.parseInt(process.versions.node, 10);
const FRAME_FLAG = '--experimental-async-context-frame';
const target: Target = { min: 0.97 };
const PLAIN: Variant = { about: 'no raftbeat' };
const VARIANTS: Readonly<Record<string, Variant>> = {
  control: { about: 'no raftbeat, as a control', target: { min: 0.97, max: 1.03 } },
  client: { about: 'no raftbeat, but two outgoing requests per second', polls: true },
  leader: { about: 'a node without a job', work: 'none' },
  schedules: { about: 'a node with 100 idle schedules', work: 'schedules', target },
  afterRun: { about: 'a node with 100 idle schedules, after one run', work: 'afterRun', target },
  replica: { about: 'a replica with 100 idle schedules', work: 'schedules', isReplica: true, target },
  job: { about: 'a node with a running job', work: 'job', target: NODE >= 24 ? target : undefined },
  ...(NODE === 22 && {
    frame: { about: `a running job with ${FRAME_FLAG}`, work: 'job', flags: [FRAME_FLAG] },
  }),
};
const PROGRAM = fileURLToPath(new URL('overhead/service.mjs', import.meta.url));
const WARM_UP_REQUESTS = 15_000;
/** Several sets of processes start together, because the first election takes seconds. */
const SETS_AT_ONCE = 4;
const ROUND_REQUESTS = 300;

const { values } = parseArgs({
  options: {
    processes: { type: 'string', default: '8' },
    rounds: { type: 'string', default: '30' },
    only: { type: 'string', default: Object.keys(VARIANTS).join() },
    json: { type: 'string', default: join(tmpdir(), 'raftbeat-bench-overhead.json') },
  },
});
const [processes, rounds] = [Number(values.processes), Number(values.rounds)];
const variants = [PLAIN, ...values.only.split(',').map(variantNamed)];
limitRun(processes * (120_000 + rounds * 1_000));

const upstream = createServer((_request, response) => response.end('{}')).unref();
await once(upstream.listen(0, '127.0.0.1'), 'listening');

const machine = new Machine();
/** The µs per request, by set of processes, variant and round. */
const samples: number[][][] = [];
while (samples.length < processes) {
  const length = Math.min(SETS_AT_ONCE, processes - samples.length);
  const sets = await Promise.all(Array.from({ length }, () => Promise.all(variants.map(start))));
  for (const services of sets) samples.push(await measure(services));
}
const costsOf = (at: number): number[] => samples.map((set) => sum(set[at] ?? []) / rounds);
const rows = variants.map((variant, at) => ({
  'the process has': variant.about,
  'µs per request': Number((sum(costsOf(at)) / processes).toFixed(1)),
  'requests per CPU second, relative':
    at === 0 ? '' : describe(ratioOf(costsOf(0), costsOf(at)), variant.target),
}));
console.table(rows);
machine.report(values.json, { rows, samples });

function variantNamed(name: string): Variant {
  const variant = VARIANTS[name];
  if (variant === undefined)
    throw new Error(`unknown variant '${name}'; choose from ${Object.keys(VARIANTS)}`);
  return variant;
}

async function measure(services: readonly Service[]): Promise<number[][]> {
  await Promise.all(services.map(warmUp));
  const costs = await alternate(services, rounds, cpuPerRequest);
  await Promise.all(services.map((service) => service.end()));
  return costs;
}

/** Starts the process to measure. Its two followers run in this process. */
async function start({ work, isReplica, polls, flags = [] }: Variant): Promise<Service> {
  // V8 would otherwise shrink the heap at a moment that depends on how long the process has waited.
  const worker = new Worker<ServiceCalls>(PROGRAM, [], ['--no-memory-reducer', ...flags]);
  const members = work === undefined || isReplica ? [] : await freeAddresses(3);
  const followers = members.slice(1).map((ip) => createNode(ip, members));
  await Promise.all(followers.map((follower) => follower.start()));
  if (work !== undefined) await worker.ask('join', { work, members });
  if (polls) await worker.ask('poll', `http://127.0.0.1:${(upstream.address() as AddressInfo).port}`);
  const client = new Client(await worker.ask('listen'));
  // The server would close connections that stay unused.
  await client.send(ROUND_REQUESTS);
  const end = async (): Promise<void> => {
    client.close();
    await worker.killed();
    await Promise.all(followers.map((follower) => follower.stop()));
  };
  return { worker, client, end };
}

async function warmUp({ worker, client }: Service): Promise<void> {
  // Force a full garbage collection, which every long-lived service has been through. Otherwise, some of
  // these short-lived processes would have had one by chance and others would not.
  await worker.ask('collect');
  await client.send(WARM_UP_REQUESTS);
}

async function cpuPerRequest({ worker, client }: Service): Promise<number> {
  const before = await worker.ask('cpuMicroseconds');
  await client.send(ROUND_REQUESTS);
  return ((await worker.ask('cpuMicroseconds')) - before) / ROUND_REQUESTS;
}
