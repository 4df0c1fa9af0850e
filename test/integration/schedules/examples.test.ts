import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { STEADY_TIMEOUT_MS } from '../../support/patience.ts';
import { freeAddresses } from '../../support/ports.ts';
import { Run, runExample } from '../../support/runs.ts';
import { Fleet, gapsIn } from './fleet.ts';

const ENV = {
  REPORT_CRON: '* * * * * *',
  // A NestJS run has only one attempt, so a lost lease could lose the run.
  RAFTBEAT_TIMEOUT_MS: String(STEADY_TIMEOUT_MS),
  PORT: '0',
};
const NEST_ENV = { ...ENV, TSX_TSCONFIG_PATH: 'examples/nestjs/tsconfig.json' };

const reports = ({ output }: Fleet): string[] => output.match(/report for \S+Z, attempt \d+/g) ?? [];
const ticks = (fleet: Fleet): number[] =>
  reports(fleet).map((line) => Date.parse(line.split(/,? /)[2] ?? ''));
const caughtUp = (fleet: Fleet, now = Date.now()) =>
  fleet.until(() => ticks(fleet).some((tick) => tick > now));

function expectEachTickOnce(fleet: Fleet): void {
  expect(gapsIn(ticks(fleet)), `runs are missing from\n${fleet.output}`).toEqual([]);
  expect(new Set(reports(fleet)).size, `an attempt is repeated in\n${fleet.output}`).toBe(
    reports(fleet).length,
  );
}

test('the NestJS example survives two rolling deploys', async () => {
  const addresses = await freeAddresses(6);
  const [members, apis] = [addresses.slice(0, 3), addresses.slice(3)];
  const fleet = new Fleet(members, (instance, env) =>
    runExample('nestjs/main.ts', [], { ...env, ...NEST_ENV, PORT: apis[instance]?.split(':')[1] }),
  );
  const gate = ['dist/cli/main.js', 'state', '--voters', ...members.map((member) => `http://${member}`)];
  await Promise.all([0, 1, 2].map((instance) => fleet.start(instance).says(/listening/)));
  await caughtUp(fleet);
  for (const instance of [0, 1, 2, 0, 1, 2]) {
    await fleet.until(async () => (await new Run(gate).ends()) === 0);
    fleet.process(instance).signal('SIGTERM');
    await fleet.process(instance).ends();
    await fleet.start(instance).says(/listening/);
  }
  const deployedAt = Date.now();
  await caughtUp(fleet);
  expectEachTickOnce(fleet);
  for (const api of apis) {
    const status = async () =>
      (await (await fetch(`http://${api}/api/schedules`)).json()) as [{ lastSuccessAtMs: number }];
    await fleet.until(async () => (await status())[0].lastSuccessAtMs > deployedAt);
  }
});

test('the node-cron example catches up on runs that became due during a failover', async () => {
  const fleet = new Fleet(await freeAddresses(3), (_, env) =>
    runExample('node-cron.ts', [], { ...env, ...ENV }),
  );
  const runs = [0, 1, 2].map((instance) => fleet.start(instance));
  await caughtUp(fleet);
  await caughtUp(fleet);
  const leader = await fleet.until(() => runs.find(({ output }) => output.includes('report for')));
  leader.signal('SIGKILL');
  await leader.ends();
  await caughtUp(fleet);
  expectEachTickOnce(fleet);
});

test.each([
  ['node-cron.ts', ENV],
  ['nestjs/main.ts', NEST_ENV],
])(
  'after a crash during a run, %s makes up the runs that waited for the run lease',
  async (example, settings) => {
    const fleet: Fleet = new Fleet(await freeAddresses(3), (_, env) =>
      runExample(example, [], {
        ...env,
        ...settings,
        NODE_OPTIONS: `--import ${new URL('crash-in-run.mjs', import.meta.url)}`,
        CRASH_FILE: join(fleet.directory, 'crash'),
      }),
    );
    const runs = [0, 1, 2].map((instance) => fleet.start(instance));
    await caughtUp(fleet);
    writeFileSync(join(fleet.directory, 'crash'), '');
    await Promise.race(runs.map((run) => run.ends()));
    await caughtUp(fleet);
    await caughtUp(fleet);
    expectEachTickOnce(fleet);
  },
);
