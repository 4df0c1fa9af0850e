// Copies the shipped examples into a user's project, and runs each with the commands in its header comment.
import { globSync, mkdirSync, readFileSync, symlinkSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { build } from 'esbuild';
import pg from 'pg';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { isInstalled } from '../../support/debian.ts';
import { freeAddresses } from '../../support/ports.ts';
import { until } from '../../support/runs.ts';
import { hasPostgres, startPostgres } from '../../support/servers/postgres.ts';
import { hasRabbitMq, startRabbitMq } from '../../support/servers/rabbitmq.ts';
import { MOSQUITTO, REDIS, Server } from '../../support/servers/server.ts';
import { Project } from './project.ts';

const ROOT = fileURLToPath(new URL('../../../', import.meta.url));
const PACKAGES =
  '@logtape/logtape @nestjs amqplib bullmq close-with-grace croner express fastify ioredis mongodb mqtt mysql2 pg redis tsx';
const SOURCES = '**/*.{ts,mjs}';
/** The ports that the commands name. Each test replaces them with free ones. */
const PORTS = ['3001', '3002', '3003', '7001', '7002', '7003'];
const LEADS = /leads in term \d/;

const SERVERS = {
  redis: { isThere: () => isInstalled('redis-server'), start: () => urlOf('redis', Server.start(REDIS)) },
  mqtt: { isThere: () => isInstalled('mosquitto'), start: () => urlOf('mqtt', Server.start(MOSQUITTO)) },
  amqp: { isThere: hasRabbitMq, start: async () => `amqp://${(await startRabbitMq()).address}` },
  postgres: { isThere: hasPostgres, start: startDatabase },
};

/** What each program prints once it works, and the server that it needs. `null` means that it exits with 0. */
const PROGRAMS: Record<string, [says: RegExp | null, server?: keyof typeof SERVERS]> = {
  'bullmq.ts': [/processed report/, 'redis'],
  'custom-transport.ts': [null],
  'dashboard.ts': [/gave up on the run/],
  'deployment/jobs.mjs': [/sending the report/],
  'deployment/replica.ts': [/sending invoices/, 'postgres'],
  'deployment/service.ts': [/running the job/],
  'express.ts': [/job step/],
  'fastify.ts': [/job step/],
  'fencing.ts': [/wrote line/, 'redis'],
  'ioredis.ts': [LEADS, 'redis'],
  'nestjs/main.ts': [/report for/],
  'node-cron.ts': [/report for/],
  'pubsub/mqtt.ts': [LEADS, 'mqtt'],
  'pubsub/postgres.ts': [LEADS, 'postgres'],
  'pubsub/rabbitmq.ts': [LEADS, 'amqp'],
  'pubsub/redis.ts': [LEADS, 'redis'],
  'recipes/call-leader.ts': [/listening on/],
  'recipes/close-with-grace.ts': [/running the job/],
  'recipes/cluster-workers.ts': [/running the job/],
  'recipes/discovery.ts': [/the leader is/],
  'recipes/due-rows.mjs': [/sending the report/, 'postgres'],
  'recipes/every-process.ts': [/running the cache job/],
  'recipes/linearizability.ts': [null],
  'recipes/membership.ts': [null],
  'recipes/record-contract.ts': [null],
  'recipes/roles.ts': [/polling with token/, 'postgres'],
  'recipes/schedule-per-user.mjs': [/sending the report/],
  'recipes/script/migrate.ts': [null, 'postgres'],
  'recipes/store-contract.ts': [null],
  'recipes/work-at-startup.mjs': [/running the job/, 'postgres'],
  'registry.ts': [null],
  'single.ts': [null],
  'tcp-transport.ts': [null],
};

const project = new Project();
afterAll(() => project.remove());

beforeAll(async () => {
  project.write('package.json', '{ "private": true, "type": "module" }');
  await project.install();
  project.copyExample('', 'examples');
  for (const name of PACKAGES.split(' ')) {
    const link = join(project.root, 'node_modules', name);
    mkdirSync(dirname(link), { recursive: true });
    symlinkSync(join(ROOT, 'node_modules', name), link);
  }
});

test('no example imports a file that is not shipped', async () => {
  const absWorkingDir = join(project.root, 'examples');
  const entryPoints = globSync(SOURCES, { cwd: absWorkingDir });
  const options = { bundle: true, write: false, format: 'esm', packages: 'external', outdir: 'out' } as const;
  const { outputFiles } = await build({ ...options, absWorkingDir, entryPoints, platform: 'node' });
  expect(outputFiles).toHaveLength(entryPoints.length);
});

test('every example that shows a command is run here', () => {
  const examples = globSync(SOURCES, { cwd: join(project.root, 'examples') });
  expect(examples.filter((example) => scriptOf(example) !== null).sort()).toEqual(Object.keys(PROGRAMS));
});

for (const [example, [says, server]] of Object.entries(PROGRAMS))
  test.runIf(server === undefined || (await SERVERS[server].isThere()))(`${example} runs`, async () => {
    const url = server && (await SERVERS[server].start());
    const addresses = await freeAddresses(PORTS.length);
    const runs = instancesOf(scriptOf(example)!).map((script) => {
      const relocated = script
        .replace(/\b[37]00[123]\b/g, (port) => addresses[PORTS.indexOf(port)]!.split(':')[1]!)
        .replace(/\b(?:redis|postgres):\/\/\S+/, url!);
      // `exec` makes Node the process that the test ends.
      return project.start(['sh', '-ec', relocated.replace(/\bnode /, 'exec node ')], {
        BUS_URL: url,
        TMPDIR: project.root,
      });
    });
    const output = (): string => runs.map((run) => run.output).join('---\n');
    if (says === null) expect(await runs[0]!.ends(), output()).toBe(0);
    else expect(await until(() => output().match(says), output)).not.toBeNull();
  });

/** Returns the `export` lines and the first `node` command of an example's header comment. */
function scriptOf(example: string): string | null {
  const [header = ''] = project.read(`examples/${example}`).split(/^import /m);
  const exports = header.match(/\bexport [A-Z].*/g) ?? [];
  const command = /(?:\b[A-Z_]+=.*)?\bnode (?:--import tsx )?examples\/[^[\n]*/.exec(header)?.[0];
  return command === undefined ? null : [...exports, command].join('\n');
}

/** Returns a script for each member, if the header says to start the program once for each of them. */
function instancesOf(script: string): readonly string[] {
  if (script.includes('RAFTBEAT_MEMBERS=a,b,c'))
    return ['a', 'b', 'c'].map((id) => script.replace('RAFTBEAT_ADDRESS=a', `RAFTBEAT_ADDRESS=${id}`));
  if (!/[37]003/.test(script)) return [script];
  return [1, 2, 3].map((n) =>
    script.replace(/.*$/, (command) => command.replace(/\b([37]00)1\b/g, `$1${n}`)),
  );
}

async function urlOf(scheme: string, starting: Promise<Server>): Promise<string> {
  const server = await starting;
  onTestFinished(() => server.end());
  return `${scheme}://${server.address}`;
}

/** Starts PostgreSQL, with the table of `due-rows.mjs`. */
async function startDatabase(): Promise<string> {
  const postgres = await startPostgres();
  onTestFinished(() => postgres.end());
  const client = new pg.Client(postgres.url);
  await client.connect();
  await client.query(readFileSync(join(project.root, 'examples/recipes/due-rows.sql'), 'utf8'));
  await client.end();
  return postgres.url;
}
