// Runs the recipes that migration.md lists, in the situations that they are meant for.
import { beforeAll, describe, test } from 'vitest';
import { readDocument, recipesOf } from '../../docs/documents.ts';
import { Workspace } from '../../docs/workspace.ts';
import { hasPostgres, startPostgres } from '../../support/servers/postgres.ts';

const jobs = recipesOf('src/docs/jobs.md');
const replicas = recipesOf('src/docs/replicas.md');

test('a consumer is stopped if leadership ends while it starts', async ({ expect }) => {
  await using workspace = await Workspace.create();
  const slowStart = jobs('await start();', "await Promise.all([start(), once(signal, 'abort')]);");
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
    const file = workspace.add(replicas('isWeb'));
    const web = workspace.run([file], { ...env, ROLE: 'web' });
    const [, time] = await web.says(/requested .*?(\d{4}-\S+Z)/);
    const secondWeb = workspace.run([file], { ...env, ROLE: 'web' });
    await secondWeb.says(/already has a manual run/);
    await workspace.run([file], env).says(new RegExp(`report for .*${time}`));
    expect(web.stdout).not.toContain('sending');
    secondWeb.signal('SIGTERM');
    expect([0, null], secondWeb.output).toContain(await secondWeb.ends());
  });

  test('each role has a leader of its own', async ({ expect }) => {
    await using workspace = await Workspace.create();
    const file = workspace.add(replicas("'mailer'"));
    const [mailer, indexer] = ['mailer', 'indexer'].map((ROLE) => workspace.run([file], { ...env, ROLE }));
    await Promise.all([
      mailer?.says(/(job of the mailer\n.*){3}/),
      indexer?.says(/(job of the indexer\n.*){3}/),
    ]);
    expect(`${mailer?.stderr}${indexer?.stderr}`).not.toContain('SCHEDULE_CONFLICT');
  });

  test('work at startup is done once, while the old release is the leader', async ({ expect }) => {
    await using workspace = await Workspace.create();
    await workspace.run([workspace.add(replicas('isWeb'), 'old.mjs')], env).says(/sending the report/);
    const file = 'main.mjs';
    workspace.write(file, readDocument('examples/recipes/work-at-startup.mjs').text);
    const runs = [workspace.run([file], env), workspace.run([file], env)];
    await Promise.all(runs.map((run) => run.says(/ready for requests/)));
    expect(runs.filter(({ stdout }) => stdout.includes('importing'))).toHaveLength(1);
  });
});
