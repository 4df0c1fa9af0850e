// Follows "Stop a harmful run" in operating-schedules.md, with a real process and PostgreSQL.
import pg from 'pg';
import { startJobs } from 'raftbeat/jobs';
import { inPostgres } from 'raftbeat/replicas';
import { cancelRun, controlSchedule } from 'raftbeat/schedule';
import { describe, expect, test, vi } from 'vitest';
import { cancelStateOf } from '../../../src/wire/attempts.ts';
import { readDocument } from '../../docs/documents.ts';
import { cleanups } from '../../support/cleanups.ts';
import { isAlive, Run } from '../../support/runs.ts';
import { attemptsOn } from '../../support/schedules/schedule-cluster.ts';
import { hasPostgres, startPostgres } from '../../support/servers/postgres.ts';

const { text } = readDocument('src/docs/operating-schedules.md');
const [, FIND = '', END = ''] = /\| PostgreSQL \| `(.+?)` \| `(.+?)` \|/.exec(text) ?? [];

/** Starts the harmful run, pauses its schedule, and cancels it from a second instance. */
async function afterCancel() {
  const { url, end } = await startPostgres();
  const [admin, pool] = [new pg.Client(url), new pg.Pool({ connectionString: url })];
  cleanups.push(end, () => Promise.all([admin.end(), pool.end()]));
  await admin.connect();
  await admin.query('CREATE TABLE orders AS SELECT generate_series(1, 100); SELECT pg_advisory_lock(7)');
  const worker = new Run(['test/integration/schedules/harmful-run.ts', url]);
  let mayLead = false;
  const jobs = await startJobs({
    record: inPostgres(pool, 'shop', { schema: 'public' }),
    leaderTimeoutMs: 2_000,
    mayLead: () => mayLead,
  });
  cleanups.push(() => Promise.all([jobs.stop(), worker[Symbol.asyncDispose]()]));
  const retry = vi.fn();
  jobs.schedule({ name: 'purge', cron: '0 3 29 2 *', runLeaseMs: 8_000 }, retry);
  const control = controlSchedule(jobs, 'purge');
  const scheduledAt = await control.runNow();
  const child = Number((await worker.says(/started child (\d+)\./))[1]);
  cleanups.push(() => isAlive(child) && process.kill(child));
  mayLead = true;

  const statements = async () => (await admin.query(FIND)).rows.filter(({ query }) => /^DELETE/.test(query));
  await expect.poll(statements).toHaveLength(1);
  await control.pause();
  await cancelRun(jobs, 'purge', scheduledAt);

  const shown = () => attemptsOn(jobs).map(cancelStateOf);
  const rowsLeft = async () => {
    await admin.query('SELECT pg_advisory_unlock(7)');
    await expect.poll(statements).toEqual([]);
    return (await admin.query('SELECT FROM orders')).rowCount;
  };
  return { admin, worker, child, retry, statements, shown, rowsLeft };
}

describe.runIf(await hasPostgres())('if a canceled job ignores its signal', () => {
  test("the manual's steps save the rows, and the run is not retried", async () => {
    const { admin, worker, child, retry, statements, shown, rowsLeft } = await afterCancel();
    await worker.says(/JOB_NOT_RUNNING.*first end its child processes and database statements/);
    process.kill(child);
    await expect.poll(() => isAlive(child)).toBe(false);
    for (const { pid } of await statements()) await admin.query(END.replace('123', pid));
    worker.signal('SIGKILL');
    await worker.ends();
    expect(shown()).toEqual(['canceling']);
    await expect.poll(shown).toEqual(['canceled']);
    expect(await rowsLeft()).toBe(100);
    expect(retry).not.toHaveBeenCalled();
  });

  test('SIGKILL alone ends neither its statement nor its child process', async () => {
    const { worker, child, shown, rowsLeft } = await afterCancel();
    worker.signal('SIGKILL');
    await expect.poll(shown).toEqual(['canceled']);
    expect(isAlive(child)).toBe(true);
    expect(await rowsLeft()).toBe(0);
  });
});
