import { expect, test } from 'vitest';
import { until } from '../../support/runs.js';
import { type Instance, instanceThatPrints, startInstances } from './instances.js';

/** Waits until all instances agree on which of them is the leader. */
function agreedLeader(instances: readonly Instance[]): Promise<Instance> {
  const ask = async ({ url }: Instance) => ((await (await fetch(url)).json()) as { leader: string }).leader;
  return until(
    async () => {
      const named = await Promise.all(instances.map(ask)).catch(() => [null]);
      return instances.find(({ ip }) => named.every((leader) => leader === ip)) ?? null;
    },
    () => `a leader in\n${instances.map(({ run }) => run.output).join('---\n')}`,
  );
}

test('the Express example runs its job on one instance, and moves the job to another instance on SIGTERM', async () => {
  const instances = await startInstances('express.ts', 3);
  const first = await agreedLeader(instances);
  const rest = instances.filter((instance) => instance !== first);
  await first.run.says(/job step 1/);
  for (const { run } of rest) expect(run.output).not.toContain('job step');
  first.run.signal('SIGTERM');
  expect(await first.run.ends(), first.run.output).toBe(0);
  expect(await instanceThatPrints(rest, /job step 1 with fencing token \d+/)).toBe(await agreedLeader(rest));
  for (const { run } of rest) run.signal('SIGINT');
  for (const { run } of rest) expect(await run.ends(), run.output).toBe(0);
});

test('in the Fastify example, a leader-only route moves to the new leader after SIGTERM', async () => {
  const instances = await startInstances('fastify.ts', 3);
  const post = ({ url }: Instance) => fetch(`${url}/jobs`, { method: 'POST' });
  const first = await agreedLeader(instances);
  const rest = instances.filter((instance) => instance !== first);
  expect(await (await post(first)).json()).toEqual({ doneBy: first.ip, fencingToken: expect.any(Number) });
  for (const follower of rest) expect((await post(follower)).status).toBe(503);
  first.run.signal('SIGTERM');
  expect(await first.run.ends(), first.run.output).toBe(0);
  expect(first.run.stdout).toContain(`"event":"makeLeader","leader":"${first.ip}"`);
  expect((await post(await agreedLeader(rest))).status).toBe(200);
});
