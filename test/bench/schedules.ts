// Compares the idle CPU usage of clusters with 1 and with 1,000 schedules. Also compares how late runs start
// in raftbeat and in plain croner.
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { freeAddresses } from '../support/ports.ts';
import { startPostgres } from '../support/servers/postgres.ts';
import { directoryOfRun, limitRun } from './bounds.ts';
import { Machine } from './report.ts';
import type { Command, Setup } from './schedules/member.ts';
import { describe, median, ratioOf, sum } from './statistics.ts';

/** A whole number of heartbeat intervals, so that every round includes the same work. */
const ROUND_MS = 2_000;
const WARM_UP_MS = 5_000;

const { values } = parseArgs({
  options: {
    rounds: { type: 'string', default: '30' },
    ticks: { type: 'string', default: '10' },
    json: { type: 'string', default: join(tmpdir(), 'raftbeat-bench-schedules.json') },
  },
});
const rounds = Number(values.rounds);
const tickingMs = Number(values.ticks) * 2_000;
limitRun(rounds * ROUND_MS + tickingMs + 180_000);

const machine = new Machine();
const directory = directoryOfRun();
const addresses = [...(await freeAddresses(12))];
const children: ChildProcess[] = [];
const postgres = await startPostgres();
try {
  // All clusters run at the same time, so that other load on the machine affects them alike.
  const pairs = await Promise.all([startPair(undefined), startPair(postgres.url)]);
  await sleep(WARM_UP_MS);
  const [registry, postgresql] = await Promise.all([compare(...pairs[0]), compare(...pairs[1])]);
  console.table({ registry: registry.idle, postgresql: postgresql.idle });
  console.table({ registry: registry.lateness, postgresql: postgresql.lateness });
  machine.report(values.json, { registry, postgresql });
} finally {
  for (const child of children) child.kill('SIGKILL');
  await postgres.end();
}

function startPair(databaseUrl: string | undefined): Promise<[ChildProcess[], ChildProcess[]]> {
  return Promise.all([
    startCluster({ idleSchedules: 1, databaseUrl }),
    startCluster({ idleSchedules: 1_000, databaseUrl }),
  ]);
}

async function compare(small: readonly ChildProcess[], large: readonly ChildProcess[]) {
  const [one, thousand] = await Promise.all([cpuMsOf(small), cpuMsOf(large)]);
  const samples = await ask<Record<string, number[]>>(small, { measure: 'latenessMs', ms: tickingMs });
  const lateness = ['raftbeat', 'croner'].flatMap((side) => {
    const all = samples.flatMap((node) => node[side] ?? []);
    return [
      [`${side} median ms late`, median(all)],
      [`${side} max`, Math.max(...all)],
    ];
  });
  return {
    idle: {
      'CPU ms, 1 schedule': Math.round(sum(one)),
      'CPU ms, 1,000 schedules': Math.round(sum(thousand)),
      ratio: describe(ratioOf(thousand, one)),
    },
    lateness: Object.fromEntries(lateness),
  };
}

async function startCluster(setup: Setup): Promise<ChildProcess[]> {
  const members = addresses.splice(0, 3);
  const cluster = members.map((address) =>
    fork(new URL('schedules/member.mjs', import.meta.url), [JSON.stringify(setup)], {
      // V8 compacts the heap once, up to two minutes after a process goes idle, which would dwarf the idle
      // cost. The members collect their garbage during the warm-up instead.
      execArgv: ['--expose-gc', '--no-memory-reducer'],
      env: {
        ...process.env,
        RAFTBEAT_ADDRESS: address,
        RAFTBEAT_MEMBERS: members.join(),
        RAFTBEAT_DATA_DIR: join(directory, encodeURIComponent(address)),
      },
    }),
  );
  children.push(...cluster);
  await Promise.all(cluster.map((child) => once(child, 'message')));
  return cluster;
}

/** Returns the CPU time of the whole cluster in each round. */
async function cpuMsOf(cluster: readonly ChildProcess[]): Promise<number[]> {
  const samples: number[] = [];
  while (samples.length < rounds)
    samples.push(sum(await ask<number>(cluster, { measure: 'cpuMs', ms: ROUND_MS })));
  return samples;
}

function ask<T>(cluster: readonly ChildProcess[], command: Command): Promise<T[]> {
  for (const child of cluster) child.send(command);
  return Promise.all(cluster.map(async (child) => (await once(child, 'message'))[0]));
}
