import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { freeAddresses } from '../../support/ports.ts';
import { until } from '../../support/runs.ts';
import { Project } from './project.ts';

const project = new Project();
afterAll(() => project.remove());

test("a Koa service's winston log shows each leader change and its cause", async () => {
  project.write('package.json', '{ "private": true }');
  project.write('main.mjs', readFileSync(new URL('koa-service.mjs', import.meta.url), 'utf8'));
  await project.install('koa@4', 'winston@3', 'close-with-grace@2');
  const members = await freeAddresses(3);
  const env = { RAFTBEAT_MEMBERS: members.join(), RAFTBEAT_DATA_DIR: join(project.root, 'data') };
  const start = (ip: string) =>
    project.start([process.execPath, 'main.mjs'], { ...env, RAFTBEAT_ADDRESS: ip });
  const runs = new Map(members.map((ip) => [ip, start(ip)]));

  /** Waits until every instance has logged the same leader, in a term above `after`. */
  const nextLeader = (after: number) =>
    until(
      () => {
        const latest = [...runs.values()].map(({ lines }) =>
          lines.findLast((line) => line.includes('is now the leader')),
        );
        const [, term, ip = ''] = /^info \[(\d+)] (\S+)/.exec(latest[0] ?? '') ?? [];
        return (
          new Set(latest).size === 1 && Number(term) > after && { ip, term: Number(term), run: runs.get(ip)! }
        );
      },
      () => `a leader in\n${[...runs.values()].map(({ output }) => output).join('---\n')}`,
    );

  const deployed = await nextLeader(0);
  deployed.run.signal('SIGTERM');
  expect(await deployed.run.ends()).toBe(0);
  expect(deployed.run.stdout).toContain(
    `${deployed.ip} is no longer the leader, because it is shutting down\n`,
  );
  runs.set(deployed.ip, start(deployed.ip));

  const crashed = await nextLeader(deployed.term);
  await fetch(`http://${crashed.ip}/crash`);
  expect(await crashed.run.ends()).toBe(1);
  expect(crashed.run.stdout).toContain('because it is shutting down after an uncaught error');
  runs.set(crashed.ip, start(crashed.ip));

  const killed = await nextLeader(crashed.term);
  killed.run.signal('SIGKILL');
  runs.delete(killed.ip);
  const { run } = await nextLeader(killed.term);
  expect(run.stdout).toContain(
    `[${killed.term}] ${killed.ip} is no longer the leader, because this node no longer hears from it`,
  );
  expect(run.stderr).toBe('');
});
