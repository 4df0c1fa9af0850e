import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { ROOT, readDocument } from '../../docs/documents.ts';
import { Workspace } from '../../docs/workspace.ts';
import { hasPostgres, startPostgres } from '../../support/servers/postgres.ts';

const FILES = ['jobs.mjs', 'main.mjs', 'jobs.test.mjs'];
const ENV = { NODE_ENV: undefined };
const { text } = readDocument('src/docs/tutorial.md');
const read = (name: string) => readFileSync(join(ROOT, 'examples/postgres', name), 'utf8');

async function withExample(): Promise<Workspace> {
  const workspace = await Workspace.create();
  for (const name of FILES) workspace.write(name, read(name));
  return workspace;
}

test('the tutorial shows the files of its example', () => {
  expect([...text.matchAll(/^```javascript\n(.*?)^```/gms)].map(([, code]) => code)).toEqual(FILES.map(read));
});

test("the tutorial's failover test passes", async () => {
  await using workspace = await withExample();
  workspace.write('vitest.config.js', 'export default { test: { testTimeout: 0 } };');
  const run = workspace.run([join(ROOT, 'node_modules/vitest/vitest.mjs'), 'run']);
  expect(await run.ends(), run.output).toBe(0);
});

test.skipIf(!(await hasPostgres()))(
  "the tutorial's service runs both jobs, hands over and exits",
  async () => {
    const postgres = await startPostgres();
    onTestFinished(() => postgres.end());
    await using workspace = await withExample();
    const token = 'x'.repeat(16);
    workspace.write('.env', `DATABASE_URL=${postgres.url}\nRAFTBEAT_UI_TOKEN=${token}\n`);
    const start = (port: string) =>
      workspace.run(['--env-file=.env', 'main.mjs', workspace.withFreePorts(port)], ENV);
    const first = start('7001');
    await first.says(/polling with token/);
    const second = start('7002');
    await second.says(/next runs at/);

    const url = workspace.withFreePorts('http://127.0.0.1:7002/jobs?action=runNow&schedule=report');
    const response = await fetch(url, {
      method: 'POST',
      headers: { authorization: `Bearer ${token}`, 'x-raftbeat': '1' },
    });
    expect(response.ok, await response.text()).toBe(true);
    await first.says(/sending the report/);
    expect(second.stdout).not.toContain('polling');

    first.signal('SIGTERM');
    expect(await first.ends(), first.output).toBe(0);
    await second.says(/polling with token/);
  },
);

test.skipIf(!(await hasPostgres()))("the tutorial's service frees its port during a report", async () => {
  const postgres = await startPostgres();
  onTestFinished(() => postgres.end());
  await using workspace = await withExample();
  const slow = "const ended = new Promise((resolve) => process.once('SIGHUP', resolve)); $& await ended;";
  workspace.write('main.mjs', read('main.mjs').replace(/console.log\('sending the report.*/, slow));
  workspace.write('jobs.mjs', read('jobs.mjs').replace('0 3 * * *', '* * * * * *'));
  workspace.write('.env', `DATABASE_URL=${postgres.url}\nRAFTBEAT_UI_TOKEN=${'x'.repeat(16)}\n`);
  const port = workspace.withFreePorts('7001');
  const run = workspace.run(['--env-file=.env', 'main.mjs', port], ENV);
  await run.says(/sending the report/);
  run.signal('SIGTERM');
  await run.says(/no longer the leader/);

  await using replacement = createServer().listen(Number(port));
  await once(replacement, 'listening');
  run.signal('SIGHUP');
  expect(await run.ends(), run.output).toBe(0);
});
