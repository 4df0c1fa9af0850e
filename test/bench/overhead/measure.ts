import { fileURLToPath } from 'node:url';
import { freeAddresses } from '../../support/ports.ts';
import { Worker } from '../../support/worker.ts';
import { Client, CONNECTIONS } from './client.ts';
import type { ServiceCalls, Work } from './service.ts';

export interface Variant {
  readonly about: string;
  /** What the leader does. If omitted, the process does not use raftbeat. */
  readonly work?: Work;
  readonly isReplica?: true;
}

export interface Plan {
  readonly execPath: string;
  readonly warmUpRounds: number;
  readonly rounds: number;
  /** Whether the handler is an Express route that queries the database. */
  readonly usesExpress: boolean;
  readonly databaseUrl: string | undefined;
  /** The target of the services' outgoing calls, if they make any. */
  readonly upstreamPort: number | undefined;
}

interface Service {
  readonly worker: Worker<ServiceCalls>;
  readonly client: Client;
}

/** The path is relative to the bundle of `overhead.ts`. */
const PROGRAM = fileURLToPath(new URL('overhead/service.mjs', import.meta.url));
const BATCHES_PER_ROUND = 10;

/**
 * Starts a process for each variant, and returns its µs per request in each round. All processes are under
 * load at the same time, so that a change in the machine's speed cancels out.
 */
export async function measureTogether(variants: readonly Variant[], plan: Plan): Promise<number[][]> {
  const followers = new Worker<ServiceCalls>(PROGRAM, []);
  const services = await Promise.all(variants.map((variant) => start(variant, followers, plan)));
  const workers = [followers, ...services.map(({ worker }) => worker)];
  const runRound = (): Promise<number[]> => Promise.all(services.map(cpuPerRequest));

  await runRound();
  // Force a full garbage collection, which every long-lived service has been through. Otherwise, some of
  // these short-lived processes would have had one by chance and others would not.
  await Promise.all(services.map(({ worker }) => worker.ask('collect')));
  for (let round = 1; round < plan.warmUpRounds; round++) await runRound();

  await Promise.all(workers.map((worker) => worker.ask('freeze')));
  const rounds: number[][] = [];
  while (rounds.length < plan.rounds) rounds.push(await runRound());

  for (const { client } of services) client.close();
  await Promise.all(workers.map((worker) => worker.killed()));
  return services.map((_, at) => rounds.map((costs) => costs[at] as number));
}

async function start(
  { work, isReplica }: Variant,
  followers: Worker<ServiceCalls>,
  { execPath, usesExpress, databaseUrl, upstreamPort }: Plan,
): Promise<Service> {
  // V8 would otherwise shrink the heap at a moment that depends on how long the process has waited.
  const worker = new Worker<ServiceCalls>(PROGRAM, [], ['--no-memory-reducer'], { execPath });
  if (usesExpress) await worker.ask('useExpress', databaseUrl);
  if (upstreamPort !== undefined) await worker.ask('callOut', upstreamPort);
  if (isReplica) await worker.ask('leadAsReplica', databaseUrl);
  else if (work !== undefined) {
    const registry = work === 'schedules' || work === 'afterRun';
    const cluster = { members: await freeAddresses(3), registry };
    await followers.ask('follow', cluster);
    await worker.ask('lead', cluster);
  }
  if (work !== undefined) await worker.ask('startWork', work);
  const client = new Client(await worker.ask('listen'));
  // The server would close connections that stay unused.
  await client.sendBatch();
  return { worker, client };
}

async function cpuPerRequest({ worker, client }: Service): Promise<number> {
  const before = await worker.ask('cpuMicroseconds');
  for (let batch = 0; batch < BATCHES_PER_ROUND; batch++) await client.sendBatch();
  return ((await worker.ask('cpuMicroseconds')) - before) / (BATCHES_PER_ROUND * CONNECTIONS);
}
