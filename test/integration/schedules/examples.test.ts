import { expect, test } from 'vitest';
import { STEADY_TIMEOUT_MS } from '../../support/patience.js';
import { freeAddresses } from '../../support/ports.js';
import { Run, runExample } from '../../support/runs.js';
import { Fleet, gapsIn } from './fleet.js';

const ENV = { REPORT_CRON: '* * * * * *', RAFTBEAT_TIMEOUT_MS: '2000' };

const reports = ({ output }: Fleet): string[] => output.match(/report for \S+Z, attempt \d+/g) ?? [];
const ticks = (fleet: Fleet): number[] =>
  reports(fleet).map((line) => Date.parse(line.split(/,? /)[2] ?? ''));
const caughtUp = (fleet: Fleet, now = Date.now()) =>
  fleet.until(() => ticks(fleet).some((tick) => tick > now));

function expectEachTickOnce(fleet: Fleet): void {
  expect(gapsIn(ticks(fleet)), fleet.output).toEqual([]);
  expect(new Set(reports(fleet)).size, fleet.output).toBe(reports(fleet).length);
}

test('the NestJS example survives two rolling deploys', async () => {
  const addresses = await freeAddresses(6);
  const [members, apis] = [addresses.slice(0, 3), addresses.slice(3)];
  const fleet = new Fleet(members, (instance, env) =>
    runExample('nestjs/main.ts', [], {
      ...env,
      ...ENV,
      // A run has only one attempt here, so a lost lease could lose the run.
      RAFTBEAT_TIMEOUT_MS: String(STEADY_TIMEOUT_MS),
      PORT: apis[instance]?.split(':')[1],
      TSX_TSCONFIG_PATH: 'examples/nestjs/tsconfig.json',
    }),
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
