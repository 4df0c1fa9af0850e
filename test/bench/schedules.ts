// Compares the idle CPU usage of clusters with 1 and with 1,000 schedules. Also compares how late runs start
// in raftbeat and in plain croner.
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { freeAddresses } from '../support/ports.js';
import { startPostgres } from '../support/servers/postgres.js';
import { directoryOfRun, limitRun } from './bounds.js';
import { median } from './registry/load.js';
import { Machine } from './report.js';
import type { Command, Setup } from './schedules/member.js';

const { values } = parseArgs({
  options: {
    // The warm-up is long because V8 performs a one-time heap compaction up to two minutes after a process
    // goes idle. That startup cost must not count as idle cost.
    'warm-up': { type: 'string', default: '130' },
    seconds: { type: 'string', default: '60' },
    ticks: { type: 'string', default: '10' },
    json: { type: 'string', default: join(tmpdir(), 'raftbeat-bench-schedules.json') },
  },
});
const warmUpMs = Number(values['warm-up']) * 1_000;
const idleMs = Number(values.seconds) * 1_000;
const tickingMs = Number(values.ticks) * 2_000;
limitRun(warmUpMs + idleMs + tickingMs + 120_000);

const machine = new Machine();
const directory = directoryOfRun();
const addresses = [...(await freeAddresses(12))];
const children: ChildProcess[] = [];
const postgres = await startPostgres();
try {
  // All clusters run at the same time, so that other load on the machine affects them alike.
  const [registry, postgresql] = await Promise.all([compare(undefined), compare(postgres.url)]);
  console.table({ registry: registry.idle, postgresql: postgresql.idle });
  console.table({ registry: registry.lateness, postgresql: postgresql.lateness });
  machine.report(values.json, { registry, postgresql });
} finally {
  for (const child of children) child.kill('SIGKILL');
  await postgres.end();
}

async function compare(databaseUrl: string | undefined) {
  const [small, large] = await Promise.all([
    startCluster({ idleSchedules: 1, databaseUrl }),
    startCluster({ idleSchedules: 1_000, databaseUrl }),
  ]);
  await sleep(warmUpMs);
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
      'CPU ms, 1 schedule': one,
      'CPU ms, 1,000 schedules': thousand,
      'ratio (target 1.2)': Number((thousand / one).toFixed(2)),
    },
    lateness: Object.fromEntries(lateness),
  };
}

async function startCluster(setup: Setup): Promise<ChildProcess[]> {
  const members = addresses.splice(0, 3);
  const cluster = members.map((address) =>
    fork(new URL('schedules/member.mjs', import.meta.url), [JSON.stringify(setup)], {
      env: {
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

async function cpuMsOf(cluster: readonly ChildProcess[]): Promise<number> {
  const perNode = await ask<number>(cluster, { measure: 'cpuMs', ms: idleMs });
  return Math.round(perNode.reduce((sum, ms) => sum + ms));
}

function ask<T>(cluster: readonly ChildProcess[], command: Command): Promise<T[]> {
  for (const child of cluster) child.send(command);
  return Promise.all(cluster.map(async (child) => (await once(child, 'message'))[0]));
}
