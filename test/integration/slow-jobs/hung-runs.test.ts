// Gives the documented programs a job whose query waits behind a lock, and so holds a connection of their pool.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import pg from 'pg';
import { describe, test } from 'vitest';
import { ROOT, recipesOf } from '../../docs/documents.ts';
import { Workspace } from '../../docs/workspace.ts';
import { until } from '../../support/runs.ts';
import { hasPostgres, startPostgres } from '../../support/servers/postgres.ts';

const read = (name: string): string => readFileSync(join(ROOT, 'examples/postgres', name), 'utf8');

const QUERY = "await pool.query('SELECT * FROM invoices'); console.log('completed');";
const OTHER_QUERIES = "setInterval(() => pool.query('SELECT 1').then(() => console.log('served')), 100);";

const PROGRAMS: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  'src/docs/tutorial.md with maxAbandoned': {
    'main.mjs': read('main.mjs').replace(/console.log\('sending the report.*/, QUERY),
    'jobs.mjs': read('jobs.mjs').replace('timeZone:', 'maxAbandoned: 3, $&'),
  },
  'src/docs/scheduling.md': {
    'main.mjs': recipesOf('src/docs/scheduling.md')('maxAbandoned').code.replace(/await pool.query.*/, QUERY),
  },
};

function install(workspace: Workspace, files: Readonly<Record<string, string>>): void {
  for (const [name, code] of Object.entries(files))
    workspace.write(
      name,
      code
        .replace(/cron: '.*?'/, "cron: '* * * * * *'")
        .replace(/timeoutMs: [\d_]+/, 'timeoutMs: 500')
        .replace(/^const pool = .*/m, `$&\n${OTHER_QUERIES}`),
    );
}

describe.runIf(await hasPostgres())('behind a lock,', () => {
  test.concurrent.for(Object.entries(PROGRAMS))(
    '%s keeps serving, and resumes its runs without a restart',
    async ([name, files], { expect, onTestFinished }) => {
      const postgres = await startPostgres();
      const client = new pg.Client({ connectionString: postgres.url });
      onTestFinished(() => client.end().then(() => postgres.end()));
      await client.connect();
      await client.query('CREATE TABLE invoices ()');
      await using workspace = await Workspace.create();
      install(workspace, files);
      const env = { DATABASE_URL: postgres.url, RAFTBEAT_UI_TOKEN: 'x'.repeat(16) };
      const instances = [1, 2].map(() => workspace.run(['main.mjs', '0'], env));
      const output = (): string => instances.map((instance) => instance.output).join('---\n');
      const completed = (): number => output().split('completed\n').length - 1;
      const served = (): number[] => instances.map(({ stdout }) => stdout.split('served\n').length - 1);
      await until(() => completed() > 0, output);

      await client.query('BEGIN; LOCK TABLE invoices');
      await until(() => output().includes('fewer than maxAbandoned'), output);
      const before = served();
      await sleep(3_000);
      const queries = served().map((count, index) => count - (before[index] ?? 0));
      const { rowCount } = await client.query(
        "SELECT FROM pg_locks WHERE relation = 'invoices'::regclass AND NOT granted",
      );
      expect(rowCount, output()).toBe(4);
      expect(Math.min(...queries), output()).toBeGreaterThan(5);

      const target = completed() + 4 + 1;
      await client.query('COMMIT');
      const releasedAt = Date.now();
      await until(() => completed() >= target, output);
      console.log(
        `${name}: ${rowCount} calls waited, and the instances served ${queries.join(' and ')} queries in 3 s. A new call completed ${Date.now() - releasedAt} ms after the lock`,
      );
      await until(() => completed() >= target + 3, output);
    },
  );
});
