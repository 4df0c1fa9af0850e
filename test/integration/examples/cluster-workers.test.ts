// A worker's channel to its primary keeps it alive, so a service that handles signals must end the process itself.
// compat/frameworks runs the real Next.js, and each version of NestJS, as a worker.

import { once } from 'node:events';
import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { request } from 'node:http';
import { tmpdir } from 'node:os';
import { join, sep } from 'node:path';
import { transformSync } from 'esbuild';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { DOCUMENTS, fragmentOf, ROOT, readDocument, recipesOf } from '../../docs/documents.ts';
import { Workspace } from '../../docs/workspace.ts';
import { PRIMARY, stopWorker } from '../../support/cluster-worker.ts';
import { exampleEnv } from '../../support/runs.ts';
import { START, type Started } from '../slow-jobs/servers.ts';

interface Service {
  readonly path: string;
  readonly code: string;
  /** What it prints once its job runs. */
  readonly ready: RegExp;
  readonly needs?: 'postgres' | 'redis';
  /** Whether the signal ends the process after the shutdown. Otherwise the exit code is 0. */
  readonly raisesSignal?: boolean;
}

const example = (name: string) => ({ path: `examples/${name}`, code: readDocument(`examples/${name}`).text });

/** Completes a fragment that uses `raft`, `jobs` or `pool`. */
const around = (path: string, handler: string) => ({
  path,
  ready: /running the job/,
  code: `
    import { fromEnv } from 'raftbeat/env';
    const raft = fromEnv(), jobs = raft, pool = { end: async () => {} };
    await raft.start();
    ${handler}
    await raft.whileLeader(() => console.log('running the job'));`,
});

/** Like AdonisJS, this runs its hooks in reverse on a signal, and never calls `process.exit`. */
const ADONIS_APP = `
  const hooks = [async () => { await new Promise((resolve) => setTimeout(resolve, 100)); console.log('the last hook ran'); }];
  const app = { terminating: (hook) => hooks.unshift(hook), ready: (hook) => hook() };
  for (const signal of ['SIGTERM', 'SIGINT']) process.on(signal, async () => { for (const hook of hooks) await hook(); });`;

const ADONIS: Service = {
  path: 'src/docs/frameworks.md',
  code: fragmentOf('src/docs/frameworks.md', 'app.terminating')
    .replace(/^import app .*/m, ADONIS_APP)
    .replace('0 3 * * *', '* * * * * *'),
  ready: /running the job/,
  needs: 'postgres',
};

const FASTIFY: Service = { ...example('fastify.ts'), ready: /job step/ };

const TUTORIAL: Service = { ...example('postgres/main.mjs'), ready: /polling/, needs: 'postgres' };
const BULLMQ: Service = { ...example('bullmq.ts'), ready: /producing.*processed/s, needs: 'redis' };

/** Like SvelteKit and React Router, this only closes its server on a signal. */
const withClosingServer = (startup: string) => `
  import { createServer } from 'node:http';
  ${fragmentOf('src/docs/frameworks.md', "process.on('SIGINT'")}
  ${startup}
  const server = createServer().listen(3000, '127.0.0.1', () => console.log('listening'));
  process.on('SIGINT', () => server.close());`;

/** Its idle connections would never time out. */
const SCHEDULE_ON_POOL = `
  import pg from 'pg';
  import { startJobs } from 'raftbeat/jobs';
  import { inPostgres } from 'raftbeat/replicas';
  const pool = new pg.Pool({ connectionString: process.env.DATABASE_URL, idleTimeoutMillis: 0, allowExitOnIdle: true });
  const jobs = await startJobs({ record: inPostgres(pool, 'billing', { schema: 'public' }) });
  jobs.schedule({ name: 'report', cron: '* * * * * *' }, async () => {
    console.log('the run began');
    await pool.query('SELECT pg_sleep(1)');
    console.log('the run ended');
  });`;

const SERVICES: readonly Service[] = [
  TUTORIAL,
  { ...example('recipes/roles.ts'), ready: /polling/, needs: 'postgres' },
  BULLMQ,
  { ...example('express.ts'), ready: /job step/ },
  FASTIFY,
  { ...example('nestjs/main.ts'), ready: /(?=.*polling).*listening/s, raisesSignal: true },
  { ...example('recipes/close-with-grace.ts'), ready: /running the job/ },
  { ...example('deployment/service.ts'), ready: /running the job/, raisesSignal: true },
  {
    path: 'src/docs/shutdown.md',
    code: recipesOf('src/docs/shutdown.md')('shutDown').code,
    ready: /the job/,
  },
  ADONIS,
  around(
    'README.md',
    `for (const signal of ['SIGTERM', 'SIGINT']) process.on(signal, async () => { ${fragmentOf('README.md', 'raft.stop()')} });`,
  ),
  around('src/docs/development.md', fragmentOf('src/docs/development.md', 'SIGTERM')),
];

const servers = new Map<string, Started | null>();
beforeAll(async () => {
  for (const name of ['postgres', 'redis'] as const) servers.set(name, await START[name]());
});
afterAll(() => Promise.all([...servers.values()].map((server) => server?.end())));

const stores = mkdtempSync(join(tmpdir(), 'raftbeat-'));
afterAll(() => rmSync(stores, { recursive: true, force: true }));

const lacksServer = ({ needs }: Service) => needs !== undefined && servers.get(needs) === null;

/** Starts `service` as the only instance, and waits for its job. */
async function startWorker(workspace: Workspace, { path, code, ready, needs }: Service) {
  const tsconfigRaw = { compilerOptions: { experimentalDecorators: true } };
  const source = workspace.withFreePorts(code).replaceAll('billing', crypto.randomUUID());
  workspace.write('main.mjs', transformSync(source, { loader: 'ts', tsconfigRaw }).code);
  workspace.write('jobs.mjs', example('postgres/jobs.mjs').code);
  const [port, address] = ['3000', '127.0.0.1:7001'].map((text) => workspace.withFreePorts(text));
  const run = workspace.run([PRIMARY, 'main.mjs', port!], {
    ...(needs && servers.get(needs)?.env),
    NODE_ENV: 'development',
    ...(path.startsWith('examples/') && exampleEnv(path.replace('examples/', ''))),
    PORT: port,
    RAFTBEAT_ADDRESS: address,
    RAFTBEAT_DATA_DIR: mkdtempSync(join(stores, 'data-')),
    RAFTBEAT_MEMBERS: address,
    RAFTBEAT_SECRET: 'x'.repeat(16),
    RAFTBEAT_UI_TOKEN: 'x'.repeat(16),
  });
  await run.says(ready);
  return run;
}

test.concurrent.for(SERVICES)('$path ends as a cluster worker', async (service, { expect, skip }) => {
  skip(lacksServer(service));
  // pm2 sends SIGINT, which the handler for development servers does not catch.
  const signals = service.path.endsWith('development.md')
    ? (['SIGTERM'] as const)
    : (['SIGTERM', 'SIGINT'] as const);
  for (const signal of signals) {
    await using workspace = await Workspace.create();
    const run = await startWorker(workspace, service);
    expect(await stopWorker(run, signal), run.output).toBe(service.raisesSignal ? signal : '0');
  }
});

test.concurrent('the AdonisJS setup lets the other hooks finish', async ({ expect, skip }) => {
  skip(lacksServer(ADONIS));
  await using workspace = await Workspace.create();
  const run = await startWorker(workspace, ADONIS);
  await stopWorker(run, 'SIGINT');
  expect(run.stdout).toContain('the last hook ran');
});

test.concurrent.for([TUTORIAL, BULLMQ])('$path lets other work finish', async (service, { expect, skip }) => {
  skip(lacksServer(service));
  // The work outlasts the handler, whose last step closes the pool or the queue.
  const work = "globalThis.setTimeout(() => console.log('the mail was sent'), 200);";
  const code = service.code.replace(/await (pool\.end|queue\.close)\(\);/, `$& ${work}`);
  await using workspace = await Workspace.create();
  const run = await startWorker(workspace, { ...service, code });
  expect(await stopWorker(run, 'SIGINT')).toBe('0');
  expect(run.stdout).toContain('the mail was sent');
});

test.concurrent.for<Service & { name: string; last: string }>([
  {
    name: 'finishes its run',
    path: 'src/docs/frameworks.md',
    code: withClosingServer(SCHEDULE_ON_POOL),
    ready: /the run began/,
    needs: 'postgres',
    last: 'the run ended',
  },
  {
    name: 'skips raftbeat',
    path: 'src/docs/frameworks.md',
    code: withClosingServer(''),
    ready: /listening/,
    last: 'listening',
  },
])(
  'with the line for SvelteKit and React Router, a worker that $name exits',
  async (service, { expect, skip }) => {
    skip(lacksServer(service));
    await using workspace = await Workspace.create();
    const run = await startWorker(workspace, service);
    await stopWorker(run, 'SIGINT');
    expect(run.lines.slice(-2)).toEqual([service.last, 'the worker ended with 0']);
  },
);

test.concurrent('the line for SvelteKit and React Router lets Ctrl+C end a development server', async ({
  expect,
}) => {
  await using workspace = await Workspace.create();
  const line = fragmentOf('src/docs/frameworks.md', "process.on('SIGINT'");
  const run = workspace.run(['-e', `${line} setInterval(() => console.log('serving'), 100);`]);
  await run.says(/serving/);
  run.signal('SIGINT');
  expect(await run.ends()).toBeNull();
});

/** Gives `localhost` two addresses, as IPv6 does. Fastify then opens a second server, which `app.close()` does not await. */
const TWO_ADDRESSES = `
  import dns from 'node:dns';
  const { lookup } = dns;
  const all = ['127.0.0.1', '127.0.0.2'].map((address) => ({ address, family: 4 }));
  dns.lookup = (name, options, done) =>
    name === 'localhost' && options.all ? process.nextTick(done, null, all) : lookup(name.replace('localhost', '127.0.0.1'), options, done);`;

test.concurrent.for(['127.0.0.1', '127.0.0.2'])(
  'the Fastify example finishes a request to %s and its hooks, despite a second signal',
  async (host, { expect }) => {
    const hook = `app.addHook('onClose', () => sleep(200).then(() => console.log('the hook ran')));`;
    const code = (TWO_ADDRESSES + FASTIFY.code)
      .replace("HOST = '127.0.0.1'", "HOST = 'localhost'")
      .replace("app.get('/'", `${hook} $&`)
      .replace('await raft.stop();', "$& console.log('stopped');");
    await using workspace = await Workspace.create();
    const run = await startWorker(workspace, { ...FASTIFY, code });
    const upload = request(workspace.withFreePorts(`http://${host}:3000/jobs`), {
      method: 'POST',
      headers: { expect: '100-continue', 'content-type': 'text/plain' },
      agent: false,
    });
    await once(upload, 'continue');
    for (const pattern of [/^stopped$/m, /^stopped$.*^stopped$/ms]) {
      run.signal('SIGINT');
      await run.says(pattern);
    }
    const responded = once(upload, 'response');
    // Only the first server delays the hooks.
    if (host === '127.0.0.2') await run.says(/the hook ran/);
    upload.end('text');
    const [response] = await responded;
    expect(response.resume().statusCode).toBe(503);
    await run.says(/the worker ended/);
    expect(run.stdout).toMatch(/the hook ran\n.*the worker ended with 0/s);
  },
);

test('every example and page that handles SIGTERM is tested as a worker', () => {
  const examples = readdirSync(join(ROOT, 'examples'), { recursive: true, encoding: 'utf8' })
    .filter((name) => /\.(ts|mjs)$/.test(name))
    .map((name) => readDocument(`examples/${name.replaceAll(sep, '/')}`));
  const handlers = /(on\(|of \[.*)'SIGTERM'|^app\.enableShutdownHooks|^closeWithGrace/m;
  const untested = [...examples, ...DOCUMENTS]
    .filter(({ path, text }) => handlers.test(text) && !SERVICES.some((service) => service.path === path))
    .map(({ path }) => path);
  expect(untested.sort()).toEqual([
    'examples/nextjs/raft.ts', // runs in compat/frameworks
    'examples/recipes/cluster-workers.ts', // is a primary
    'examples/registry.ts', // is a demo that starts its own processes
    'src/docs/tutorial.md', // shows examples/postgres
  ]);
});
