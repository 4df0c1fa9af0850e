// Benchmarks: npm run bench [-- PART [OPTIONS]]
import { spawnSync } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { build } from 'esbuild';
import { areInstalled } from '../support/debian.ts';
import { findKubernetes } from '../support/servers/kubernetes.ts';
import { findMongo } from '../support/servers/mongo.ts';
import { findMysql } from '../support/servers/mysql.ts';
import { ignoreShellSettings } from '../support/shell-settings.ts';

ignoreShellSettings();
// Many benchmarks leave out the secret or the store, so as to measure the rest.
process.env['NODE_ENV'] = 'development';

interface Part {
  /** The programs to build: the benchmark, then its child processes. */
  readonly programs: readonly string[];
  readonly needs: readonly (readonly [program: string, packageName?: string])[];
  /** Whether the benchmark also needs Kubernetes, MongoDB and MySQL. */
  readonly needsRecordServers?: true;
  /** Arguments for a quick smoke run. */
  readonly short: readonly string[];
}

const HERE = fileURLToPath(new URL('.', import.meta.url));
const BUILT = fileURLToPath(new URL('../../node_modules/.cache/raftbeat/bench/', import.meta.url));
const MEMBERS = readdirSync(`${HERE}failover`)
  .filter((name) => name.endsWith('-member.ts'))
  .map((name) => `failover/${name.replace('.ts', '')}`);
const ETCD = ['etcd', 'etcd-server'] as const;
const POSTGRES = ['pg_lsclusters', 'postgresql'] as const;

const PARTS: Readonly<Record<string, Part>> = {
  hot: { programs: ['hot-path'], needs: [], short: [] },
  busy: {
    programs: ['busy', 'busy/service'],
    needs: [],
    short: ['--seconds', '6', '--clients', '25', '--kills', '1', '--rounds', '4'],
  },
  handover: { programs: ['handover'], needs: [], short: ['--rounds', '10'] },
  'replica-handover': { programs: ['replica-handover'], needs: [], short: ['--trials', '20'] },
  import: { programs: ['import'], needs: [], short: ['--runs', '10'] },
  keys: { programs: ['keys', 'keys/open'], needs: [], short: ['--stored', '50000', '--rounds', '1'] },
  rest: {
    programs: ['rest', ...MEMBERS],
    needs: [ETCD, ['ss', 'iproute2']],
    short: ['--seconds', '4', '--warm-up', '2', '--sizes', '3'],
  },
  idle: { programs: ['idle'], needs: [], short: ['--clusters', '1', '--warm-up', '1', '--seconds', '2'] },
  large: {
    programs: ['large', 'large/peers'],
    needs: [],
    short: ['--seconds', '10', '--observers', '50'],
  },
  groups: {
    programs: ['groups', 'groups/member'],
    needs: [],
    short: ['--groups', '500', '--settle', '5', '--seconds', '2', '--kills', '1'],
  },
  registry: {
    programs: ['registry', 'registry/raftbeat-peer', 'registry/etcd-side'],
    needs: [ETCD],
    short: ['--seconds', '9'],
  },
  'registry-memory': { programs: ['registry-memory'], needs: [], short: ['--bytes', '1000'] },
  signing: { programs: ['signing', 'signing/member'], needs: [['redis-server']], short: ['--rounds', '2'] },
  schedules: {
    programs: ['schedules', 'schedules/member'],
    needs: [['pg_lsclusters', 'postgresql']],
    short: ['--rounds', '5', '--ticks', '3'],
  },
  burst: { programs: ['burst', 'burst/member'], needs: [], short: ['--schedules', '1000', '--rounds', '1'] },
  'schedule-scaling': {
    programs: ['schedule-scaling'],
    needs: [],
    short: ['--schedules', '10', '--rounds', '1'],
  },
  history: { programs: ['history'], needs: [], short: ['--schedules', '1000'] },
  'record-writes': { programs: ['record-writes'], needs: [], short: ['--schedules', '25'] },
  overhead: {
    programs: ['overhead', 'overhead/service'],
    needs: [],
    short: ['--processes', '1', '--warm-up', '5', '--rounds', '5'],
  },
  replicas: {
    programs: ['replicas'],
    needs: [POSTGRES],
    needsRecordServers: true,
    short: ['--seconds', '2'],
  },
  database: {
    programs: ['database', 'database/service'],
    needs: [POSTGRES],
    needsRecordServers: true,
    short: ['--minutes', '1'],
  },
  steps: {
    programs: ['steps', 'steps/job', 'steps/successor'],
    needs: [POSTGRES],
    needsRecordServers: true,
    short: ['--seconds', '3', '--steps', '500'],
  },
  'thread-pool': {
    programs: ['thread-pool', 'thread-pool/service'],
    needs: [POSTGRES],
    needsRecordServers: true,
    short: ['--waits', '250', '--seconds', '6', '--trials', '1'],
  },
  failover: {
    programs: ['failover', ...MEMBERS],
    needs: [ETCD, POSTGRES, ['redis-server']],
    needsRecordServers: true,
    short: ['--trials', '1', '--pauses', '1'],
  },
};

const [name, ...options] = process.argv.slice(2);
if (name === undefined) await runAll();
else if (PARTS[name] !== undefined) process.exitCode = await run(PARTS[name], options);
else {
  console.error(`unknown benchmark '${name}'; choose from ${Object.keys(PARTS).join(', ')}`);
  process.exitCode = 2;
}

async function runAll(): Promise<void> {
  for (const [each, part] of Object.entries(PARTS)) {
    console.log(`\n${each}`);
    if ((await run(part, part.short)) !== 0) process.exitCode = 1;
  }
  console.log(
    `\nThese were short runs. For reliable figures, run one full benchmark on an idle machine:\n  npm run bench -- ${Object.keys(PARTS).join('|')} [OPTIONS]`,
  );
}

/** Builds and runs a benchmark, and returns its exit code. */
async function run({ programs, needs, needsRecordServers }: Part, args: readonly string[]): Promise<number> {
  if (!(await areInstalled(needs))) return 0;
  if (needsRecordServers && !((await findKubernetes()) && (await findMongo()) && (await findMysql())))
    return 0;
  await build({
    entryPoints: programs.map((program) => `${HERE}${program}.ts`),
    outdir: BUILT,
    outbase: HERE,
    outExtension: { '.js': '.mjs' },
    bundle: true,
    packages: 'external',
    platform: 'node',
    format: 'esm',
    target: 'node26',
    logLevel: 'warning',
  });
  const file = `${BUILT}${programs[0]}.mjs`;
  return spawnSync(process.execPath, ['--expose-gc', file, ...args], { stdio: 'inherit' }).status ?? 1;
}
