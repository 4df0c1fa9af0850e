import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { compiled } from '../../support/compiled.ts';
import { freeAddresses } from '../../support/ports.ts';
import { Run } from '../../support/runs.ts';
import { Fleet, gapsIn } from './fleet.ts';
import type { LogEntry } from './instance.ts';

const program = await compiled(new URL('instance.ts', import.meta.url));

/**
 * Puts three instances through restarts, SIGKILL and SIGSTOP. The instances are replicas that use
 * `databaseUrl`. If `databaseUrl` is empty, they are nodes instead.
 */
export async function checkUnderFaults(databaseUrl: string): Promise<void> {
  const fleet: Fleet = new Fleet(
    await freeAddresses(3),
    (instance, env) =>
      new Run([program, fleet.directory, String(instance)], { ...env, DATABASE_URL: databaseUrl }),
  );
  const logged = (event: LogEntry['event']): LogEntry[] =>
    readFileSync(join(fleet.directory, 'log'), { encoding: 'utf8', flag: 'a+' })
      .split('\n')
      .slice(0, -1)
      .map((line): LogEntry => JSON.parse(line))
      .filter((entry) => entry.event === event);
  const caughtUp = (now = Date.now()) => fleet.until(() => logged('recorded').some(({ tick }) => tick > now));

  await Promise.all([0, 1, 2].map((instance) => fleet.start(instance).says(/ready/)));
  await caughtUp();
  for (const instance of [0, 1, 2]) {
    fleet.process(instance).signal('SIGTERM');
    expect(await fleet.process(instance).ends(), fleet.output).toBe(0);
    await fleet.start(instance).says(/ready/);
    await caughtUp();
  }
  for (const fault of ['SIGTERM', 'SIGKILL', 'SIGSTOP'] as const) {
    writeFileSync(join(fleet.directory, fault), '');
    const { instance, tick } = await fleet.until(() => logged(fault)[0]);
    await caughtUp();
    const finisher = logged('finished').find((entry) => entry.tick === tick)?.instance;
    expect(finisher === instance, `the run hit by ${fault} finishes on the same instance`).toBe(
      fault === 'SIGTERM',
    );
    if (fault === 'SIGSTOP') fleet.process(instance).signal('SIGCONT');
    else {
      await fleet.process(instance).ends();
      await fleet.start(instance).says(/ready/);
    }
  }
  await caughtUp(Date.now() + 1_000);

  expect(gapsIn(logged('finished').map(({ tick }) => tick))).toEqual([]);
  const started = logged('started');
  expect(new Set(started.map(({ tick, attempt }) => `${tick} ${attempt}`)).size).toBe(started.length);
  for (const success of logged('recorded'))
    expect(started.filter(({ tick, atMs }) => tick === success.tick && atMs > success.atMs)).toEqual([]);
}
