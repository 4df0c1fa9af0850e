// Runs the documented programs that are too slow for `npm test`.
import { join } from 'node:path';
import pg from 'pg';
import { type ExpectStatic, test } from 'vitest';
import {
  environmentOf,
  exportedBy,
  ROOT,
  readDocument,
  type Snippet,
  setupOf,
  snippetsOfKind,
} from '../../docs/documents.ts';
import { Workspace } from '../../docs/workspace.ts';
import { until } from '../../support/runs.ts';
import { hasPostgres, startPostgres } from '../../support/servers/postgres.ts';
import { makeDirectory } from '../../support/temp-directory.ts';

/** Runs a snippet until its job has printed, and checks that it shuts down cleanly on SIGTERM. */
async function checkService(
  expect: ExpectStatic,
  snippet: Snippet,
  env: NodeJS.ProcessEnv = {},
): Promise<void> {
  await using workspace = await Workspace.create();
  const run = workspace.run([workspace.add(snippet)], { ...environmentOf(snippet), ...env });
  await until(
    () => /\b(job|report)\b/.test(run.stdout),
    () => `the job in\n${run.output}`,
  );
  run.signal('SIGTERM');
  // `stopOnSignals` raises the signal again after the shutdown, so the exit code may be null.
  expect([0, null], run.output).toContain(await run.ends());
  expect(run.stderr).not.toMatch(/Error|_FAILED|EXIT_DURING_HANDOVER/);
}

test.concurrent.for(snippetsOfKind('cluster'))(
  '$name runs its job in one of three processes, and hands over on Ctrl+C',
  async (snippet, { expect }) => {
    await using workspace = await Workspace.create();
    const page = workspace.withFreePorts(snippet.page);
    const file = workspace.add(snippet);
    const runs = [...page.matchAll(/^RAFTBEAT_ADDRESS=(\S+) node /gm)].map(([, RAFTBEAT_ADDRESS]) =>
      workspace.run([file], { NODE_ENV: undefined, ...exportedBy(page), RAFTBEAT_ADDRESS }),
    );
    expect(runs).toHaveLength(3);
    const output = (): string => runs.map((run) => run.output).join('\n');
    const workers = (): typeof runs => runs.filter(({ stdout }) => stdout.includes('running the job'));

    await Promise.all(runs.map((run) => run.says(/is the leader in term/)));
    const leader = await until(() => workers()[0] ?? null, output);
    leader.signal('SIGINT');
    await leader.ends();
    await until(() => workers().length > 1, output);
    const tokens = output().match(/token \d+/g) ?? [];
    expect(tokens.length).toBeGreaterThan(1);
    expect(new Set(tokens).size).toBe(tokens.length);
  },
);

test.skipIf(!(await hasPostgres())).concurrent.for(snippetsOfKind('postgres'))(
  '$name runs its job with PostgreSQL and shuts down cleanly',
  async (snippet, { expect, onTestFinished }) => {
    const postgres = await startPostgres();
    onTestFinished(() => postgres.end());
    const pool = new pg.Pool({ connectionString: postgres.url });
    await pool.query(setupOf(snippet)).finally(() => pool.end());
    await checkService(expect, snippet, { DATABASE_URL: postgres.url, COLOR: 'blue' });
  },
);

test
  .skipIf(!(await hasPostgres()))
  .concurrent(
    'the blue-green program leaves no connection waiting for a locked table',
    async ({ expect, onTestFinished }) => {
      const snippet = snippetsOfKind('postgres').find(({ code }) => code.includes('live_stack')) as Snippet;
      const postgres = await startPostgres();
      onTestFinished(() => postgres.end());
      const admin = new pg.Client(postgres.url).on('error', () => {});
      await admin.connect();
      await admin.query(setupOf(snippet));
      await admin.query('BEGIN; LOCK live_stack');
      await using workspace = await Workspace.create();
      const run = workspace.run([workspace.add(snippet)], { DATABASE_URL: postgres.url, COLOR: 'blue' });
      await until(
        () => run.stderr.split('keeping the last color').length > 2,
        () => `two failed reads in\n${run.output}`,
      );
      const { rowCount } = await admin.query('SELECT FROM pg_locks WHERE NOT granted');
      await admin.end();
      expect(rowCount, 'only the next read may be waiting').toBeLessThanOrEqual(1);
    },
  );

test.concurrent.for(snippetsOfKind('service', 'cluster'))(
  '$name runs its job as a single node and shuts down cleanly',
  (snippet, { expect }) => checkService(expect, snippet),
);

test.concurrent('the first program of start.md runs alone in production with the variables that the page names', async ({
  expect,
  onTestFinished,
}) => {
  const [snippet] = readDocument('src/docs/start.md').snippets as [Snippet];
  const [, RAFTBEAT_MEMBERS] = /a single node, set `RAFTBEAT_MEMBERS=(\w+)`/.exec(snippet.page) ?? [];
  const [RAFTBEAT_DATA_DIR, remove] = await makeDirectory();
  onTestFinished(remove);
  await checkService(expect, snippet, { NODE_ENV: undefined, RAFTBEAT_MEMBERS, RAFTBEAT_DATA_DIR });
});

test.concurrent("without NODE_ENV, the README's program fails with an error that names it", async ({
  expect,
}) => {
  const [snippet] = readDocument('README.md').snippets as [Snippet];
  await using workspace = await Workspace.create();
  const run = workspace.run([workspace.add(snippet)], { NODE_ENV: undefined });
  expect(await run.ends(), run.output).toBe(1);
  expect(run.stderr).toContain('NODE_ENV=development');
});

test.concurrent.for(snippetsOfKind('vitest'))('$name passes under Vitest', async (snippet, { expect }) => {
  await using workspace = await Workspace.create();
  workspace.add(snippet, 'main.test.js');
  workspace.write('vitest.config.js', 'export default { test: { testTimeout: 0 } };');
  const run = workspace.run([join(ROOT, 'node_modules/vitest/vitest.mjs'), 'run'], { NODE_ENV: undefined });
  expect(await run.ends(), run.output).toBe(0);
});
