// Runs the recipe that "Scripts" in postgres.md links to, and a script that ignores that advice.
import { readFileSync } from 'node:fs';
import { describe, expect, test } from 'vitest';
import { ROOT } from '../../docs/documents.ts';
import { Workspace } from '../../docs/workspace.ts';
import { hasPostgres, startPostgres } from '../../support/servers/postgres.ts';

const recipe = (name: string): string => readFileSync(`${ROOT}examples/recipes/script/${name}`, 'utf8');
const app = recipe('app.ts');
const script = recipe('migrate.ts');

describe.skipIf(!(await hasPostgres()))("a script that imports the service's module", () => {
  test('exits without leading if it follows the manual', async ({ onTestFinished }) => {
    const postgres = await startPostgres();
    onTestFinished(() => postgres.end());
    await using workspace = await Workspace.create();
    workspace.write('app.ts', app);
    workspace.write('migrate.ts', script);
    const run = workspace.run(['migrate.ts'], { DATABASE_URL: postgres.url, ROLE: 'script' });
    expect(await run.ends(), run.output).toBe(0);
    expect(run.output).not.toMatch(/is the leader|Error|JOB_NOT_RUNNING/);
  });

  test('warns and yields to the service if it only ends the pool', async ({ onTestFinished }) => {
    const postgres = await startPostgres();
    onTestFinished(() => postgres.end());
    await using workspace = await Workspace.create();
    workspace.write('app.ts', app.replace('0 3 * * *', '* * * * * *'));
    workspace.write('migrate.ts', script.replace('jobs.stop()', 'jobs.elect()'));
    const env = { DATABASE_URL: postgres.url };
    await workspace.run(['migrate.ts'], env).says(/pool has ended/);
    const service = workspace.run(['app.ts'], env);
    await service.says(/sending the report/);
    expect(service.output).not.toContain('pool has ended');
  });
});
