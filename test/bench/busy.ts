// Measures leadership in saturated HTTP services: npm run bench -- busy [--seconds 20] [--clients 15,25,50] [--kills 8] [--rounds 40] [--preset service]
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { freeAddresses } from '../support/ports.ts';
import { Worker } from '../support/worker.ts';
import { alternate } from './alternate.ts';
import { directoryOfRun, limitRun } from './bounds.ts';
import { startLoad } from './busy/load.ts';
import type { ServiceCalls, ServiceOptions } from './busy/service.ts';
import { describe, median, ratioOf } from './statistics.ts';

interface Service {
  readonly address: string;
  readonly process: Worker<ServiceCalls>;
}

const { values } = parseArgs({
  options: {
    seconds: { type: 'string', default: '20' },
    clients: { type: 'string', default: '15,25,50' },
    kills: { type: 'string', default: '8' },
    rounds: { type: 'string', default: '40' },
    preset: { type: 'string', default: 'service' },
  },
});
const preset = values.preset === 'lan' ? 'lan' : 'service';
const TIMEOUT_MS = preset === 'lan' ? 500 : 5_000;
const ROUND_MS = 250;
const PROGRAM = fileURLToPath(new URL('busy/service.mjs', import.meta.url));
const directory = directoryOfRun();
limitRun(20 * 60_000);

console.log(`Node ${process.version}, preset '${preset}', three services over HTTP`);
const cluster = await startCluster('load');
// Measure throughput first, while the leader's heap and JIT are as fresh as those of the service without
// raftbeat.
await measureThroughput(await leaderOf(cluster));
for (const clients of values.clients.split(',')) await measureLeadership(cluster, Number(clients));
await stop(cluster);
// Run the failover trials concurrently. They do not compete for CPU, because the `/block` request handler
// blocks its event loop by sleeping.
for (const clients of values.clients.split(',')) {
  const trials = Array.from({ length: Number(values.kills) }, (_, trial) =>
    measureFailover(Number(clients), trial),
  );
  const timeouts = (await Promise.all(trials)).sort((a, b) => a - b).map((each) => each.toFixed(2));
  console.log(`failover while one follower serves ${clients} clients, in timeouts: ${timeouts.join(', ')}`);
}

async function measureLeadership(services: readonly Service[], clients: number): Promise<void> {
  await Promise.all(services.map(({ process }) => process.ask('takeStats')));
  const loads = services.map(({ address }) => startLoad(`http://${address}/block`, clients));
  await delay(Number(values.seconds) * 1_000);
  await Promise.all(loads.map((load) => load.stop()));
  const stats = await Promise.all(services.map(({ process }) => process.ask('takeStats')));
  // A service spends nearly all of its time in request handlers. The fraction of requests that it handled as
  // leader therefore equals the fraction of time that it was the leader.
  const share = stats.reduce((sum, { asLeader, requests }) => sum + asLeader / requests, 0);
  const changes = stats.reduce((sum, { leaderships }) => sum + leaderships, 0);
  const warnings = [...new Set(stats.flatMap((each) => each.warnings))].join(' ') || 'none';
  console.log(
    `${clients} clients each: a leader ${(100 * share).toFixed(1)}% of the time, ${changes} leader changes, warnings: ${warnings}`,
  );
}

/**
 * Compares the throughput of a leader that is running its job with that of the same program without raftbeat.
 * The two are measured alternately for short periods, which cancels out machine noise.
 */
async function measureThroughput(leader: Service): Promise<void> {
  const plain = await startService(null);
  for (const [path, about] of [
    ['block', '5 ms handler'],
    ['await', 'handler that only awaits 20 times'],
  ]) {
    const rate = async ({ address }: Service, ms = ROUND_MS): Promise<number> => {
      const load = startLoad(`http://${address}/${path}`, 15);
      await delay(ms);
      return load.stop();
    };
    for (const service of [leader, plain]) await rate(service, 1_500); // Warms up the JIT.
    const [withRaft = [], without = []] = await alternate([leader, plain], Number(values.rounds), rate);
    console.log(
      `throughput, ${about}: ${describe(ratioOf(withRaft, without))} of ${Math.round(median(without))} requests/s without raftbeat`,
    );
  }
  await stop([plain]);
}

async function measureFailover(clients: number, trial: number): Promise<number> {
  const services = await startCluster(`failover-${clients}-${trial}`);
  const leader = await leaderOf(services);
  const followers = services.filter((service) => service !== leader);
  const load = startLoad(`http://${followers[trial % 2]!.address}/block`, clients);
  await delay(8_000 + (Math.random() * TIMEOUT_MS) / 5);
  leader.process.kill();
  const killedAt = performance.now();
  await leaderOf(followers);
  const timeouts = (performance.now() - killedAt) / TIMEOUT_MS;
  await load.stop();
  await stop(services);
  return timeouts;
}

async function startCluster(name: string): Promise<readonly Service[]> {
  const members = await freeAddresses(3);
  const services = await Promise.all(
    members.map((ip, at) => startService({ ip, members, preset, path: join(directory, `${name}-${at}`) })),
  );
  await leaderOf(services);
  return services;
}

async function startService(options: ServiceOptions | null): Promise<Service> {
  const process = new Worker<ServiceCalls>(PROGRAM, []);
  return { process, address: await process.ask('start', options) };
}

function leaderOf(services: readonly Service[]): Promise<Service> {
  return Promise.any(services.map((service) => service.process.ask('elected').then(() => service)));
}

async function stop(services: readonly Service[]): Promise<void> {
  await Promise.all(services.map(({ process }) => process.killed()));
}
