// Runs the recipes of migration.md in the situations that they are meant for.
import { beforeAll, describe, test } from 'vitest';
import { recipesOf } from '../../docs/documents.js';
import { Workspace } from '../../docs/workspace.js';
import { hasPostgres, startPostgres } from '../../support/servers/postgres.js';

const recipe = recipesOf('src/docs/migration.md');

test('a consumer is stopped if leadership ends while it starts', async ({ expect }) => {
  await using workspace = await Workspace.create();
  const slowStart = recipe('await start();', "await Promise.all([start(), once(signal, 'abort')]);");
  const run = workspace.run([workspace.add(slowStart)]);
  await run.says(/starting the job/);
  run.signal('SIGTERM');
  await run.ends();
  expect(run.stdout).toContain('stopping the job');
});

describe.runIf(await hasPostgres())('with PostgreSQL', () => {
  const env = { DATABASE_URL: '' };
  beforeAll(async () => {
    const postgres = await startPostgres();
    env.DATABASE_URL = postgres.url;
    return () => postgres.end();
  });

  test('a run that the web process requests starts on a later worker', async ({ expect }) => {
    await using workspace = await Workspace.create();
    const file = workspace.add(recipe('isWeb'));
    const web = workspace.run([file], { ...env, ROLE: 'web' });
    const [, time] = await web.says(/requested .*?(\d{4}-\S+Z)/);
    const secondWeb = workspace.run([file], { ...env, ROLE: 'web' });
    await secondWeb.says(/already has a manual run/);
    await workspace.run([file], env).says(new RegExp(`report for .*${time}`));
    expect(web.stdout).not.toContain('sending');
    secondWeb.signal('SIGTERM');
    expect([0, null], secondWeb.output).toContain(await secondWeb.ends());
  });

  test('work at startup is done once, while the old release is the leader', async ({ expect }) => {
    await using workspace = await Workspace.create();
    await workspace.run([workspace.add(recipe('isWeb'), 'old.mjs')], env).says(/sending the report/);
    const file = workspace.add(recipe('billing-startup'));
    const runs = [workspace.run([file], env), workspace.run([file], env)];
    await Promise.all(runs.map((run) => run.says(/ready for requests/)));
    expect(runs.filter(({ stdout }) => stdout.includes('importing'))).toHaveLength(1);
  });
});
