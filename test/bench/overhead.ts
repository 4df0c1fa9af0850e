// Measures how much raftbeat slows down a service that embeds it, by comparing the throughput of a fast HTTP
// handler with and without raftbeat.
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { freeAddresses } from '../support/ports.js';
import { limitRun } from './bounds.js';
import type { Setup, Usage } from './overhead/service.js';
import { median } from './registry/load.js';
import { Machine } from './report.js';

const VARIANTS = {
  plain: 'no raftbeat',
  control: 'no raftbeat again, which shows the noise',
  leader: 'the leader, without a job',
  job: 'the leader, with a running job',
  schedules: 'the leader, with 100 idle schedules (target 0.95)',
  afterRun: 'the same, after one of them has run (target 0.95)',
  replica: 'a replica, with 100 idle schedules (target 0.95)',
} as const;
const CONNECTIONS = 15;
const REQUEST = 'GET / HTTP/1.1\r\nHost: localhost\r\n\r\n';

interface Service {
  readonly child: ChildProcess;
  readonly port: number;
}

const { values } = parseArgs({
  options: {
    rounds: { type: 'string', default: '20' },
    json: { type: 'string', default: join(tmpdir(), 'raftbeat-bench-overhead.json') },
  },
});
const rounds = Number(values.rounds);
const variants = Object.keys(VARIANTS) as (keyof typeof VARIANTS)[];
limitRun(rounds * variants.length * 1_000 + 120_000);

const machine = new Machine();
const children: ChildProcess[] = [];
try {
  const addresses = [...(await freeAddresses(3 * variants.length))];
  const services = await Promise.all(
    variants.map((variant) => startVariant(variant, addresses.splice(0, 3))),
  );
  for (const service of services) {
    await cpuPerRequest(service, 500);
    await sleep(100);
    // Force a full garbage collection, which every long-lived service has been through. Otherwise, some of
    // these short-lived processes would have had one by chance and others would not.
    await ask(service, 'collect');
    await cpuPerRequest(service, 2_000);
  }
  // The variants take turns, so that other load on the machine affects them alike.
  const costs = variants.map((): number[] => []);
  for (let round = 0; round < rounds; round++)
    for (const [at, service] of services.entries()) costs[at]?.push(await cpuPerRequest(service, 500));
  const [plain = []] = costs;
  const rows = variants.map((variant, at) => {
    const own = costs[at] ?? [];
    const throughput = median(own.map((cost, round) => (plain[round] ?? 0) / cost));
    return [
      VARIANTS[variant],
      { throughput: Number(throughput.toFixed(2)), 'µs per request': Number(median(own).toFixed(1)) },
    ];
  });
  console.table(Object.fromEntries(rows));
  machine.report(values.json, { node: process.version, ...Object.fromEntries(rows) });
} finally {
  for (const child of children) child.kill('SIGKILL');
}

/** Returns the process to measure: the first member, which has the highest priority. */
async function startVariant(variant: keyof typeof VARIANTS, members: readonly string[]): Promise<Service> {
  if (variant === 'plain' || variant === 'control') return start(null);
  if (variant === 'replica') return start({ variant, ip: variant, members: [] });
  const [leader] = await Promise.all(members.map((ip) => start({ variant, ip, members })));
  return leader as Service;
}

async function start(setup: Setup | null): Promise<Service> {
  const child = fork(new URL('overhead/service.mjs', import.meta.url), [JSON.stringify(setup)]);
  children.push(child);
  return { child, port: (await once(child, 'message'))[0] };
}

async function ask({ child }: Service, message: 'collect' | 'usage'): Promise<Usage> {
  child.send(message);
  return (await once(child, 'message'))[0];
}

async function cpuPerRequest(service: Service, ms: number): Promise<number> {
  const before = await ask(service, 'usage');
  const sockets = Array.from({ length: CONNECTIONS }, () =>
    connect({ host: '127.0.0.1', port: service.port, noDelay: true }),
  );
  for (const socket of sockets) socket.on('data', () => socket.write(REQUEST)).write(REQUEST);
  await sleep(ms);
  const after = await ask(service, 'usage');
  for (const socket of sockets) socket.destroy();
  return (after.cpuMicroseconds - before.cpuMicroseconds) / (after.requests - before.requests);
}
