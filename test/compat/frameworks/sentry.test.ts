import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { fragmentOf, recipesOf } from '../../docs/documents.ts';
import { Project } from './project.ts';

const project = new Project();
beforeAll(async () => {
  project.write('package.json', '{ "private": true }');
  await project.install('croner', 'sentry10@npm:@sentry/node@10', 'sentry11@npm:@sentry/node@11');
});
afterAll(() => project.remove());

describe.each([10, 11])('with Sentry %d', (major) => {
  /** Starts a program whose Sentry client prints each exception, and never opens a connection. */
  function start(code: string) {
    project.write(
      'main.mjs',
      `import * as Sentry from 'sentry${major}';
      import { startJobs } from 'raftbeat/jobs';
      import { MemoryRecord } from 'raftbeat/testing';

      async function send([, items]) {
        for (const [, { exception }] of items)
          for (const { type, value } of exception?.values ?? []) console.log('tracked', type, value);
        return {};
      }
      Sentry.init({ dsn: 'http://key@127.0.0.1/1', transport: () => ({ send, flush: async () => true }) });
      const raft = await startJobs({ record: new MemoryRecord(), leaderTimeoutMs: 1_000, logger: console });
      ${fragmentOf('src/docs/monitoring.md', 'Sentry.captureException')}
      ${code}`,
    );
    return project.start([process.execPath, 'main.mjs']);
  }

  test("the manual's listener forwards the errors that jobs throw", async () => {
    const run = start(
      `raft.schedule({ name: 'report', cron: '* * * * * *', record: new MemoryRecord() }, () => {
        throw new TypeError('the report failed');
      });
      raft.once('error', () => raft.whileLeader(() => Promise.reject(new RangeError('the poll failed')), { retry: false }));`,
    );
    await expect.poll(() => run.stdout).toContain('tracked TypeError the report failed');
    await expect.poll(() => run.stdout).toContain('tracked RangeError the poll failed');
    expect(run.stderr).toContain('JOB_FAILED');
  });

  test('an unhandled rejection ends the process only with the crash handler', async () => {
    const reject = "Promise.reject(new Error('fatal'));";
    const survivor = start(`${reject} setTimeout(console.log, 100, 'still running');`);
    await survivor.says(/still running/);

    const { code } = recipesOf('src/docs/shutdown.md')('function crash(');
    const handler = code.slice(code.indexOf('let hasCrashed'), code.indexOf('await raft.start()'));
    const run = start(handler + reject);
    expect(await run.ends(), run.output).toBe(1);
    expect(run.stderr).toContain('Error: fatal');
  });
});
