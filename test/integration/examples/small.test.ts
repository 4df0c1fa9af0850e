import { expect, test } from 'vitest';
import { runExample } from '../../support/runs.js';

test('the node in the single-node example becomes the leader, runs its job and stops', async () => {
  await using run = runExample('single.ts');
  expect(await run.ends()).toBe(0);
  expect(run.lines).toEqual([
    'me is the leader in term 1',
    'running the job with fencing token 1',
    'stopped',
  ]);
});

test('the custom transport example elects a leader and fails over', async () => {
  await using run = runExample('custom-transport.ts');
  expect(await run.ends(), run.output).toBe(0);
  const [, first, second] = await run.says(/^parent: killed (\w+), failed over to (\w+)$/m);
  expect(second).not.toBe(first);
  expect(run.output).toMatch(new RegExp(`^${first}: elected in term \\d+$`, 'm'));
  expect(run.output).toMatch(new RegExp(`^${second}: elected in term \\d+$`, 'm'));
});
