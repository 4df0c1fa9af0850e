import { expect, test } from 'vitest';
import { Workspace } from '../../docs/workspace.ts';

/** Runs `statements` on line 5 of a program, and returns how that program ends. */
async function runWith(statements: string) {
  await using workspace = await Workspace.create();
  workspace.write(
    'main.mjs',
    `import { startJobs } from 'raftbeat/jobs';
    import { MemoryRecord } from 'raftbeat/testing';
    let random = Math.random;
    const jobs = await startJobs({ record: new MemoryRecord(), leaderTimeoutMs: 500, random: () => random() });
    ${statements}`,
  );
  const run = workspace.run(['main.mjs']);
  return { code: await run.ends(), stderr: run.stderr };
}

test("the stack trace of a bad expression has the caller's line", async () => {
  const ending = await runWith("jobs.schedule({ name: 'report', cron: '0 25 * * *' }, () => {});");
  expect(ending).toEqual({ code: 1, stderr: expect.stringMatching(/cannot parse.*main\.mjs:5:/s) });
});

test('a fatal error of the replica ends the process, even with an error listener', async () => {
  const ending = await runWith(`
    jobs.on('error', () => {}).schedule({ name: 'report', cron: '@daily' }, () => {});
    random = () => { throw new Error('broken'); };`);
  expect(ending).toEqual({ code: 1, stderr: expect.stringContaining('internal error: Error: broken') });
});
