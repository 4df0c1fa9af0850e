import { expect, test } from 'vitest';
import { fragmentOf, recipesOf } from '../../docs/documents.ts';
import { Workspace } from '../../docs/workspace.ts';

test("the README's signal handler closes the pool after the job has ended, and exits", async () => {
  const service = `
    await raft.start();
    const pool = { end: async () => console.log('pool closed') };
    process.on('SIGTERM', async () => { ${fragmentOf('README.md', 'raft.stop()')} });
    raft.whileLeader(async ({ signal }) => {
      console.log('job started');
      await new Promise((resolve) => signal.addEventListener('abort', () => setTimeout(resolve, 100)));
      console.log('job ended');
    });`;
  await using workspace = await Workspace.create();
  const run = workspace.run([workspace.add(recipesOf('README.md')('await raft.start();', service))]);
  await run.says(/job started/);
  run.signal('SIGTERM');
  expect(await run.ends(), run.output).toBe(0);
  expect(run.stdout).toMatch(/job ended\npool closed\n$/);
});
