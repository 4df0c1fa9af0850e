// Measures how much raftbeat slows down a service that embeds it, by comparing the CPU time per request of a fast
// HTTP handler with and without raftbeat. Identical processes differ in speed for as long as they live, so each
// sample comes from a new process. More rounds in the same process would narrow the interval around a wrong value.
import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { condaPrograms } from '../support/conda.ts';
import { hasPostgres, startPostgres } from '../support/servers/postgres.ts';
import { limitRun } from './bounds.ts';
import { measureTogether, type Variant } from './overhead/measure.ts';
import { Machine } from './report.ts';
import { describe, median, ratioOf } from './statistics.ts';

const BASELINE: Variant = { about: 'no raftbeat' };
const VARIANTS: Readonly<Record<string, Variant>> = {
  control: { about: 'no raftbeat, as a control' },
  leader: { about: 'a leader without a job', work: 'none' },
  job: { about: 'a leader with a running job', work: 'job' },
  replica: { about: 'a leading replica on PostgreSQL', work: 'none', isReplica: true },
  schedules: { about: 'a leader with 100 idle schedules', work: 'schedules' },
  afterRun: { about: 'a leader with 100 idle schedules, after one run', work: 'afterRun' },
};
const PROCESSES_AT_ONCE = 12;
const OWN_NODE = String(Number.parseInt(process.versions.node, 10));

const { values } = parseArgs({
  options: {
    node: { type: 'string', default: OWN_NODE },
    bare: { type: 'boolean', default: false },
    express: { type: 'boolean', default: false },
    processes: { type: 'string', default: '6' },
    'warm-up': { type: 'string', default: '50' },
    rounds: { type: 'string', default: '30' },
    only: { type: 'string' },
    json: { type: 'string', default: join(tmpdir(), 'raftbeat-bench-overhead.json') },
  },
});
const [processes, warmUpRounds, rounds] = [count('processes'), count('warm-up'), count('rounds')];
const names = values.only ?? 'control,leader,job,replica';
const variants = [BASELINE, ...names.split(',').map(variantNamed)];
const execPath = await findNode();
const needsPostgres = values.express || variants.some(({ isReplica }) => isReplica);
if (execPath === null || (needsPostgres && !(await hasPostgres()))) process.exit();
const postgres = needsPostgres ? await startPostgres('max_connections=200') : undefined;
limitRun(processes * (120_000 + variants.length * (warmUpRounds + rounds) * 1_000));

// Child processes inherit the core, so whatever slows it down affects them all.
if (spawnSync('taskset', ['--all-tasks', '--cpu-list', '--pid', '0', String(process.pid)]).status !== 0)
  console.error('taskset could not pin the processes to one core, so expect wider intervals');

const plan = {
  execPath,
  warmUpRounds,
  rounds,
  usesExpress: values.express,
  databaseUrl: postgres?.url,
  upstreamPort: values.bare ? undefined : await startUpstream(),
};
const machine = new Machine();
/** The µs per request, by set, variant and round. A set has one process of each variant. */
const samples: number[][][] = [];
try {
  while (samples.length < processes) {
    const length = Math.min(Math.round(PROCESSES_AT_ONCE / variants.length), processes - samples.length);
    const costs = await measureTogether(Array.from({ length }, () => variants).flat(), plan);
    while (costs.length > 0) samples.push(costs.splice(0, variants.length));
  }
} finally {
  await postgres?.end();
}
const rows = variants.map(({ about }, at) => ({
  'the process has': about,
  'µs per request': Number(median(samples.flatMap((set) => set[at] ?? [])).toFixed(1)),
  'requests per CPU second, relative': at === 0 ? '' : relativeThroughput(at),
}));
const handler = values.express ? 'Express with one query' : 'a fast handler';
console.log(
  `Node ${values.node}, ${handler}, in a service ${values.bare ? 'without' : 'with'} outgoing calls`,
);
console.table(rows);
machine.report(values.json, { options: values, rows, samples });

/** Each process contributes one sample: its median ratio to its set's baseline in the same round. */
function relativeThroughput(variant: number): string {
  const ratios = samples.map(({ 0: baseline = [], [variant]: costs = [] }) =>
    median(costs.map((cost, round) => (baseline[round] as number) / cost)),
  );
  const ones = ratios.map(() => 1);
  return describe(ratioOf(ratios, ones));
}

function count(option: 'node' | 'processes' | 'warm-up' | 'rounds'): number {
  const text = values[option];
  if (!/^[1-9]\d*$/.test(text)) throw new Error(`--${option} must be a positive integer, got '${text}'`);
  return Number(text);
}

function variantNamed(name: string): Variant {
  const variant = VARIANTS[name];
  if (variant === undefined)
    throw new Error(`unknown variant '${name}'; choose from ${Object.keys(VARIANTS)}`);
  return variant;
}

async function findNode(): Promise<string | null> {
  if (values.node === OWN_NODE) return process.execPath;
  const major = count('node');
  const programs = await condaPrograms(`node-${major}`, `nodejs=${major}`);
  return programs === null ? null : join(programs, 'node');
}

/** Starts the server that the services call, and returns its port. */
async function startUpstream(): Promise<number> {
  const server = createServer({ keepAliveTimeout: 3_600_000 }, (_request, response) => response.end('{}'));
  await once(server.unref().listen(0, '127.0.0.1'), 'listening');
  return (server.address() as AddressInfo).port;
}
