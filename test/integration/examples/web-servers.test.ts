import { setTimeout as delay } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { readDocument } from '../../docs/documents.ts';
import { Workspace } from '../../docs/workspace.ts';
import { freeAddresses } from '../../support/ports.ts';
import { exampleEnv, until } from '../../support/runs.ts';
import { type Instance, instanceThatPrints, startInstances } from './instances.ts';

/** Waits until all instances agree on which of them is the leader. */
function agreedLeader<T extends Omit<Instance, 'directory'>>(instances: readonly T[]): Promise<T> {
  const ask = async ({ url }: T) => ((await (await fetch(url)).json()) as { leader: string }).leader;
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

test.each(['express.ts', 'fastify.ts'])(
  '%s keeps serving if its job fails everywhere for 2 s, and the job resumes',
  async (example) => {
    await using workspace = await Workspace.create();
    const step = `$&
    const database = process.getBuiltinModule('fs').readFileSync('database', 'utf8');
    console.log('the database is', database);
    if (database === 'down') throw new Error('ECONNREFUSED');`;
    const code = readDocument(`examples/${example}`).text.replace('while (!signal.aborted) {', step);
    const main = workspace.add({ name: example, code, language: 'ts', kind: 'service', page: '' });
    workspace.write('database', 'up');
    const addresses = await freeAddresses(6);
    const members = addresses.splice(3);
    const instances = members.map((ip, at) => {
      const url = `http://${addresses[at]}`;
      const env = { PORT: new URL(url).port, RAFTBEAT_MEMBERS: members.join(), RAFTBEAT_ADDRESS: ip };
      return { ip, url, run: workspace.run([main], { ...exampleEnv(example), ...env }) };
    });
    const { run } = await agreedLeader(instances);
    workspace.write('database', 'down');
    await run.says(/the database is down/);
    await delay(2_000);
    workspace.write('database', 'back');
    for (const { url } of instances) expect((await fetch(url)).status).toBe(200);
    await expect.poll(() => instances.map(({ run }) => run.output).join()).toContain('the database is back');
    await agreedLeader(instances);
  },
);
