// Starts the processes that each deployment file describes, with NODE_ENV unset. Only their addresses and the
// root of their absolute paths differ from the file.
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { parse, parseAllDocuments } from 'yaml';
import { ROOT } from '../../docs/documents.ts';
import { freeAddresses } from '../../support/ports.ts';
import { Run, runExample, until } from '../../support/runs.ts';

const FOLDER = join(ROOT, 'examples/deployment');
const SECRET = 'a secret of some length';
const ADDRESS = /[\w.-]+:700\d/g;

type Environment = Readonly<Record<string, string>>;

interface Process {
  readonly env: Environment;
  /** The command line of a witness. Otherwise the process runs `service.ts`. */
  readonly witness?: string;
}

const read = (name: string): string => readFileSync(join(FOLDER, name), 'utf8');

/** Host names are not resolvable here, so this names the address that the process would find by itself. */
const at = (RAFTBEAT_ADDRESS: string, env: Environment): Process => ({ env: { ...env, RAFTBEAT_ADDRESS } });

function compose(): Process[] {
  const { services } = parse(read('compose.yaml').replaceAll(/\$\{RAFTBEAT_SECRET:.*\}/g, SECRET), {
    merge: true,
  });
  return [
    ...['billing-0', 'billing-1'].map((name) => at(`${name}:7001`, services[name].environment)),
    { env: services.witness.environment, witness: services.witness.command },
  ];
}

function statefulSet(): Process[] {
  const { spec } = parseAllDocuments(read('kubernetes.yaml'))
    .map((document) => document.toJS())
    .find(({ kind }) => kind === 'StatefulSet');
  const variables: readonly { name: string; value?: string }[] = spec.template.spec.containers[0].env;
  const env = Object.fromEntries(variables.map(({ name, value = SECRET }) => [name, value]));
  return [0, 1, 2].map((pod) => at(`billing-${pod}.billing:7001`, env));
}

function pm2(): Process[] {
  const [{ env, instances }] = createRequire(import.meta.url)(join(FOLDER, 'ecosystem.config.cjs')).apps;
  return Array.from({ length: instances }, (_, worker) => ({
    env: { ...env, NODE_APP_INSTANCE: String(worker) },
  }));
}

/** Returns the unit's process, and the two servers that its comment describes. */
function witnessUnit(): Process[] {
  const [witness = ''] = /^ExecStart=.*/m.exec(read('raftbeat-witness.service')) ?? [];
  const [ip, ...members] = witness.match(ADDRESS) ?? [];
  const servers = members.filter((member) => member !== ip);
  const env = {
    RAFTBEAT_MEMBERS: JSON.stringify([...servers, { ip, priority: 0 }]),
    RAFTBEAT_SECRET: SECRET,
    RAFTBEAT_DATA_DIR: '/var/lib/billing',
  };
  return [
    ...servers.map((server) => at(server, env)),
    { env: { RAFTBEAT_SECRET: SECRET }, witness: witness.replace('%S', '/var/lib') },
  ];
}

function singleProcess(): Process[] {
  const header = read('service.ts').replace('$(mktemp -d)', '/tmp/data');
  const variables = [...header.matchAll(/(RAFTBEAT_\w+)=(\S+)/g)];
  return [{ env: Object.fromEntries(variables.map(([, name, value]) => [name, value])) }];
}

const DEPLOYMENTS: Readonly<Record<string, () => Process[]>> = {
  'compose.yaml': compose,
  'ecosystem.config.cjs': pm2,
  'kubernetes.yaml': statefulSet,
  'raftbeat-witness.service': witnessUnit,
  'service.ts': singleProcess,
};

/** Starts a process on a machine of its own, for the duration of the test. */
function start({ env, witness }: Process): Run {
  const machine = mkdtempSync(join(tmpdir(), 'raftbeat-'));
  mkdirSync(join(machine, 'etc/billing'), { recursive: true });
  writeFileSync(join(machine, 'etc/billing/secret'), `${SECRET}\n`);
  const onMachine = (value: string): string => (value.startsWith('/') ? join(machine, value) : value);
  const variables = {
    NODE_ENV: undefined,
    ...Object.fromEntries(Object.entries(env).map(([name, value]) => [name, onMachine(value)])),
  };
  const args = witness?.replace('0.0.0.0', '127.0.0.1').split('/raftbeat ')[1]?.split(' ').map(onMachine);
  const run =
    args === undefined
      ? runExample('deployment/service.ts', [], variables)
      : new Run(['dist/cli/main.js', ...args], variables);
  onTestFinished(async () => {
    await run[Symbol.asyncDispose]();
    rmSync(machine, { recursive: true, force: true });
  });
  return run;
}

test.each(Object.entries(DEPLOYMENTS))('%s runs its job without NODE_ENV', async (_, processesOf) => {
  const text = JSON.stringify(processesOf());
  const documented = [...new Set(text.match(ADDRESS))];
  const free = await freeAddresses(documented.length);
  const processes: Process[] = JSON.parse(text.replaceAll(ADDRESS, (ip) => free[documented.indexOf(ip)]!));
  const runs = processes.map(start);
  const output = (): string => runs.map((run) => run.output).join('---\n');
  let hasExited = false;
  for (const run of runs) void run.ends().then(() => (hasExited = true));
  // The first election needs every member.
  await until(() => hasExited || output().includes('running the job'), output);
  expect(hasExited, output()).toBe(false);
});

test('the service exits if it is deployed without its settings', async () => {
  const run = start({ env: {} });
  expect(await run.ends(), run.output).toBe(1);
  expect(run.stderr).toContain('RAFTBEAT_MEMBERS');
});

test('the service for systemd rejects a relative path for its store', async () => {
  await using run = runExample('deployment/service-with-discovery.ts', [], {
    STORE: 'raft',
    NODE_ENV: undefined,
  });
  expect(await run.ends(), run.output).toBe(1);
  expect(run.stderr).toContain('must be an absolute path outside the release folder');
});

test('no deployment file asks for development, or goes untested', () => {
  const files = readdirSync(FOLDER);
  expect(files.filter((name) => /NODE_ENV(?!=production)|unauthenticated/.test(read(name)))).toEqual([]);
  expect(files.filter((name) => !(name in DEPLOYMENTS)).sort()).toEqual([
    '.dockerignore',
    'Dockerfile', // is built in integration/compose
    'alerts.yaml',
    'jobs.mjs', // is the program of one-machine.config.cjs
    'kubernetes-lease.yaml', // is applied in integration/records
    'kubernetes-replicas.yaml', // runs replica.ts
    'one-machine.config.cjs', // runs in integration/operations
    'peers.json',
    'raftbeat@.service', // runs in integration/operations
    'replica.ts', // runs in integration/replicas
    'service-with-discovery.ts', // is the program of raftbeat@.service
  ]);
});
