import { expect, test } from 'vitest';
import { freeAddresses } from '../../support/ports.ts';
import { runExample } from '../../support/runs.ts';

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

test('the TCP transport example passes its contract', async () => {
  await using run = runExample('tcp-transport.ts', [(await freeAddresses(3)).join()]);
  expect(await run.ends(), run.output).toBe(0);
  expect(run.stdout).toMatch(/^ok /);
});

test('in the dashboard example, every replica shows the failed run, which succeeds when it is run again', async () => {
  await using run = runExample('dashboard.ts');
  const [, token] = await run.says(/^token: (\w+)$/m);
  const [, time] = await run.says(/gave up on the run for (\S+Z)/);
  const urls = run.output.match(/http:\S+/g) ?? [];
  expect(urls).toHaveLength(3);
  const headers = { authorization: `Bearer ${token}`, 'x-raftbeat': '1' };
  for (const url of urls)
    await expect
      .poll(async () => (await fetch(`${url}?json&schedule=invoices`, { headers })).text())
      .toMatch(/"state":"failed".*421 Service not available/);
  await fetch(`${urls[0]}?action=runNow&schedule=invoices&scheduledAt=${time}`, { method: 'POST', headers });
  await run.says(new RegExp(`sent the invoices for ${time}`));
  run.signal('SIGINT');
  await run.ends();
});
