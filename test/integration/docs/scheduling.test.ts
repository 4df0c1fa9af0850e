// Runs the programs of the two pages on schedules in the situations that they are meant for.
import pg from 'pg';
import { describe, onTestFinished, test } from 'vitest';
import { readDocument, recipesOf } from '../../docs/documents.ts';
import { Workspace } from '../../docs/workspace.ts';
import { until } from '../../support/runs.ts';
import { hasPostgres, startPostgres } from '../../support/servers/postgres.ts';

const recipe = recipesOf('src/docs/scheduling.md');
const operating = recipesOf('src/docs/operating-schedules.md');
const dueRows = { ...recipe('startJobs'), code: readDocument('examples/recipes/due-rows.mjs').text };

describe.runIf(await hasPostgres())('with PostgreSQL', () => {
  async function emptyDatabase() {
    const postgres = await startPostgres();
    onTestFinished(() => postgres.end());
    return { DATABASE_URL: postgres.url };
  }

  /** Creates the table of due-rows.mjs, in which alice is due, and then runs `sql`. */
  async function withSubscriptions(sql = '') {
    const env = await emptyDatabase();
    const pool = new pg.Pool({ connectionString: env.DATABASE_URL });
    onTestFinished(() => pool.end());
    await pool.query(readDocument('examples/recipes/due-rows.sql').text + sql);
    return { env, pool };
  }

  test('the admin route starts a manual run, and answers a request too many with an error', async ({
    expect,
  }) => {
    await using workspace = await Workspace.create();
    const { code, ...snippet } = operating('runNow(');
    // The manual run never ends, so the second request has to wait.
    const slow = code.replace(
      "for', scheduledAt);",
      '$& if (scheduledAt.getFullYear() === 2025) return new Promise(() => {});',
    );
    const run = workspace.run([workspace.add({ ...snippet, code: slow })], await emptyDatabase());
    const redo = () => fetch(workspace.withFreePorts('http://127.0.0.1:3000/redo'), { method: 'POST' });
    await run.says(/sending the report/);
    expect((await redo()).status).toBe(202);
    await run.says(/2025-01-15T03:00/);
    expect([(await redo()).status, (await redo()).status]).toEqual([202, 409]);
  });

  test.for(['SIGINT', 'SIGTERM'] as const)('a long run finishes after %s', async (signal, { expect }) => {
    await using workspace = await Workspace.create();
    const file = workspace.add(recipe('// stands for minutes of work', "console.log('finished');"));
    const run = workspace.run([file], await emptyDatabase());
    await run.says(/building the report/);
    run.signal(signal);
    await run.ends();
    expect(run.stdout).toMatch(/finished\n$/);
  });

  test('the check of an instance moves the runs away from a leader whose queries fail', async ({
    expect,
  }) => {
    await using workspace = await Workspace.create();
    // Only the application's queries fail. raftbeat does not use `pool.query()`.
    const broken =
      "process.on('SIGUSR2', () => { pool.query = () => Promise.reject(new Error('pool is dead')); });";
    const file = workspace.add(operating('async function checkPool', `${broken}\nasync function checkPool`));
    const env = await emptyDatabase();
    const first = workspace.run([file], env);
    await first.says(/sending the report/);
    const second = workspace.run([file], env);
    first.signal('SIGUSR2');
    await second.says(/sending the report/);
    expect(first.stderr).toMatch(/checkPool.*pool is dead/);
  });

  test('the check of an instance moves a hung run away from a leader whose pool is exhausted', async ({
    expect,
  }) => {
    await using workspace = await Workspace.create();
    const { code, ...snippet } = operating('timeoutMs: 600_000', 'timeoutMs: 5_000');
    const leak = "process.on('SIGUSR2', () => { for (let i = 0; i < 10; i++) pool.connect(); });";
    // Without the pool's own timeout, queries hang as they do on a silent connection.
    const file = workspace.add({ ...snippet, code: leak + code.replace(/connectionTimeoutMillis: \w+/, '') });
    const env = await emptyDatabase();
    const first = workspace.run([file], env);
    await first.says(/sending the report/);
    const second = workspace.run([file], env);
    first.signal('SIGUSR2');
    await second.says(/sending the report/);
    expect(first.stderr).toMatch(/checkPool.*did not answer/);
  });

  test("a user's schedule is due once in the hour that daylight saving repeats", async ({ expect }) => {
    await using workspace = await Workspace.create();
    const row = JSON.stringify({ id: 'bob', cron: '30 2,14 * * *', time_zone: 'Europe/Berlin' });
    const call = `console.log('next', (await send(${row}, new Date('2027-10-31T02:30+02:00'))).toISOString());`;
    const file = workspace.add({ ...dueRows, code: dueRows.code.replace('const record', `${call} $&`) });
    const [, next] = await workspace.run([file], await emptyDatabase()).says(/^next (.+)\n/m);
    expect(next).toBe('2027-10-31T13:30:00.000Z');
  });

  test('a due row is sent once, beside a row that fails and one that is not due', async ({ expect }) => {
    await using workspace = await Workspace.create();
    const { env, pool } = await withSubscriptions(
      "INSERT INTO subscriptions VALUES ('bob', 'often', 'UTC', now()), ('carol', '* * * * *', 'UTC', NULL)",
    );
    const run = workspace.run([workspace.add(dueRows)], env);
    await run.says(/JOB_FAILED.*bob: /);

    await pool.query("UPDATE subscriptions SET cron = '@yearly' WHERE id = 'bob'");
    await run.says(/report to bob/);
    expect(run.stdout.match(/(?<=report to )\w+/g)).toEqual(['alice', 'bob']);
    const { rows } = await pool.query(`
      SELECT to_char(due AT TIME ZONE time_zone, 'Dy HH24:MI') AS next FROM subscriptions
      WHERE id = 'alice' AND due > now()`);
    expect(rows).toEqual([{ next: 'Mon 08:00' }]);
  });

  test('no further row is sent while a sent row cannot be marked', async ({ expect }) => {
    await using workspace = await Workspace.create();
    const { env, pool } = await withSubscriptions(`
      INSERT INTO subscriptions VALUES ('bob', '@yearly', 'UTC', now());
      ALTER TABLE subscriptions ADD CONSTRAINT refuses_writes CHECK (false) NOT VALID`);
    const run = workspace.run([workspace.add(dueRows)], env);
    await run.says(/JOB_FAILED.*refuses_writes/);

    await pool.query('ALTER TABLE subscriptions DROP CONSTRAINT refuses_writes');
    const isMarked = async () =>
      (await pool.query('SELECT FROM subscriptions WHERE due > now()')).rowCount === 2;
    await until(isMarked, () => run.output);
    await run.says(/report to bob/);
    expect(run.stdout.match(/report to bob/g)).toHaveLength(1);
  });

  test("a row's error keeps its cause, and shows no argument of a command", async ({ expect }) => {
    await using workspace = await Workspace.create();
    const { env } = await withSubscriptions();
    const fails = `const { execSync } = await import('node:child_process');
      try { execSync('false --key hunter2'); } catch (cause) { throw new Error('no mail', { cause }); }`;
    const code = dueRows.code.replace("console.log('sending", `${fails} $&`);
    const run = workspace.run([workspace.add({ ...dueRows, code })], env);
    const [failure] = await run.says(/JOB_FAILED.*\n/);
    expect(failure).toContain('alice: no mail: Command failed: false ***');
    expect(run.output).not.toContain('hunter2');
  });

  test('the run at startup does not wait for the interval', async ({ expect }) => {
    await using workspace = await Workspace.create();
    // `add` would shorten the interval.
    workspace.write('main.mjs', recipe('firstRun').code);
    const run = workspace.run(['main.mjs'], await emptyDatabase());
    await run.says(/running the job/);
    expect(run.stderr).not.toContain('UNKNOWN_OPTION');
  });

  test('three instances of the idempotent job start together', async ({ expect }) => {
    await using workspace = await Workspace.create();
    const file = workspace.add(recipe('ON CONFLICT'));
    const env = await emptyDatabase();
    const runs = [1, 2, 3].map(() => workspace.run([file], env));
    const output = () => runs.map((run) => run.output).join('\n');
    await until(() => output().includes('saved the report'), output);
    for (const run of runs) run.signal('SIGTERM');
    for (const run of runs) expect([0, null], run.output).toContain(await run.ends());
  });
});
