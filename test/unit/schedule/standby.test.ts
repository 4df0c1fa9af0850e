// For schedules, a switch must have the effect of stopping one stack and starting the other at that moment.

import type { ScheduleOptions } from 'raftbeat/schedule';
import { expect, test } from 'vitest';
import { giveJobs } from '../../support/jobs/clusters.ts';
import { type Instance, Service } from '../../support/schedules/service.ts';
import { sweep, sweepOr } from '../../support/sweeps.ts';

/** A stack's version of the schedule, or null if the stack lacks it. */
type Version = Partial<ScheduleOptions> | null;

const EARLY = { cron: '10 * * * * *' };
const LATE = { cron: '20 * * * * *' };
const AT_STARTUP = { ...EARLY, firstRun: 'at-startup' } as const;

function emptyService(): Service {
  const service = new Service('replicas', { usesMayLead: true });
  for (const instance of service.instances) service.kill(instance);
  return service;
}

function launch(service: Service, color: string, version: Version, mayLead: boolean): Instance[] {
  const stack = [1, 2].map((number) => service.launch(`${color}-${number}`));
  allow(stack, mayLead);
  if (version !== null) service.add(version, undefined, stack);
  return stack;
}

function allow(stack: readonly Instance[], mayLead: boolean): void {
  for (const instance of stack) instance.mayLead = mayLead;
}

/** Goes from blue to green after `seconds`, and back 70 s later. */
async function outcomeOf(
  method: 'switch' | 'deploy',
  versions: Record<'blue' | 'green', Version>,
  seconds: number,
) {
  const service = emptyService();
  let live = launch(service, 'blue', versions.blue, true);
  let idle = method === 'switch' ? launch(service, 'green', versions.green, false) : [];
  await service.runTo(seconds);
  for (const color of ['green', 'blue'] as const) {
    if (method === 'switch') {
      [live, idle] = [idle, live];
      allow(live, true);
      allow(idle, false);
    } else {
      for (const { process } of live) void process.stop();
      live = launch(service, color, versions[color], true);
    }
    await service.world.advance(70_000);
  }
  const runs = service.starts.map(({ instance, scheduledAt }) => {
    const isRegular = scheduledAt.getMilliseconds() === 0;
    return `${instance.ip.split('-')[0]} ${isRegular ? scheduledAt.toISOString() : 'at startup'}`;
  });
  return { runs, codes: service.codes };
}

const CHANGES: readonly [string, Version, Version][] = [
  ['a later time', EARLY, LATE],
  ['the same schedule', EARLY, EARLY],
  ['an earlier time', LATE, EARLY],
  ['a new schedule', null, EARLY],
  ['a removed schedule', { cron: '*/10 * * * * *' }, null],
  ['a run at startup', AT_STARTUP, AT_STARTUP],
];

test.each(sweep(CHANGES))(
  'with %s, a switch gives the runs and warnings of a deploy',
  async (_, blue, green) => {
    for (const seconds of sweepOr([55, 75], [75])) {
      const deployed = await outcomeOf('deploy', { blue, green }, seconds);
      expect(deployed.runs).not.toEqual([]);
      expect(await outcomeOf('switch', { blue, green }, seconds)).toEqual(deployed);
    }
  },
);

test("a run that is due while no stack may lead starts even with catchUp: 'none'", async () => {
  const service = emptyService();
  const version = { cron: '* * * * * *', catchUp: 'none' } as const;
  const [blue, green] = [launch(service, 'blue', version, true), launch(service, 'green', version, false)];
  await service.runTo(4.5);
  allow(blue, false);
  await service.runTo(7.5);
  allow(green, true);
  await service.runTo(9.5);
  expect(service.ticks).toEqual([1, 2, 3, 4, 5, 6, 7, 8, 9]);
  expect(service.codes).toEqual([]);
});

test('a leased run finishes on the replica that has begun to stand by', async () => {
  const service = new Service('replicas', { usesMayLead: true });
  service.add({ ...EARLY, runLeaseMs: 3_000 }, ({ signal }, instance) => instance.work(20_000, signal));
  await service.runTo(52);
  const old = service.leader;
  old.mayLead = false;
  await service.runTo(53);
  expect(service.followers).toContain(old);
  await service.runTo(75);
  expect(service.leader.attempts).toMatchObject([{ instance: old.ip, result: 'succeeded' }]);
  expect(service.codes).toEqual([]);
});

test('a follower reports a schedule that the leader lacks only while it may lead', async () => {
  const service = emptyService();
  launch(service, 'blue', null, true);
  giveJobs(service.instances.map(({ raft }) => raft));
  const [green] = launch(service, 'green', EARLY, false) as [Instance];
  await service.runTo(70);
  expect(green.status.nextRunAtMs).toBe(green.clock.wallNow() + 40_000);
  green.mayLead = true;
  await service.runTo(109);
  expect(service.codes).toEqual([]);
  await service.runTo(118);
  expect(service.codes).toEqual(['SCHEDULE_OVERDUE']);
  green.mayLead = false;
  await service.runTo(118.3);
  expect(green.faults).toEqual([]);
});

test.each([
  ['is made', '*/10 * * * * *', 10.5, [10], []],
  ['is made, without the earlier runs of the new expression', '9,10 * * * * *', 10.5, [10], []],
  [
    'is reported as skipped after a gap longer than a failover',
    '10,11 * * * * *',
    50,
    [],
    ['SCHEDULE_SKIPPED'],
  ],
])(
  'a run that both expressions contain, and that is due during a switch, %s',
  async (_, cron, seconds, ticks, codes) => {
    const service = emptyService();
    const [blue, green] = [launch(service, 'blue', EARLY, true), launch(service, 'green', { cron }, false)];
    // The test begins 20 s into a minute.
    const minute = 40;
    await service.runTo(minute + 8);
    allow(blue, false);
    await service.runTo(minute + seconds);
    allow(green, true);
    await service.runTo(minute + seconds + 2);
    expect(service.ticks.map((tick) => tick - minute)).toEqual(ticks);
    expect(service.codes.filter((code) => code !== 'NO_LEADER')).toEqual(codes);
  },
);

test("a run that both expressions contain waits for the old stack's leased run", async () => {
  const service = emptyService();
  const blue = launch(service, 'blue', null, true);
  const green = launch(service, 'green', { cron: '12 * * * * *', runLeaseMs: 3_000 }, false);
  service.add(
    { cron: '10,12 * * * * *', runLeaseMs: 3_000 },
    ({ signal }, instance) => instance.work(20_000, signal),
    blue,
  );
  await service.runTo(53);
  allow(blue, false);
  allow(green, true);
  await service.runTo(75);
  expect({ ticks: service.ticks, codes: service.codes }).toEqual({ ticks: [50, 52], codes: [] });
});

test("a follower does not report the old stack's last run as skipped", async () => {
  const service = emptyService();
  const blue = launch(service, 'blue', EARLY, true);
  const [early, late] = launch(service, 'green', { cron: '10,40 * * * * *' }, false) as [Instance, Instance];
  await service.runTo(48);
  early.mayLead = true;
  await service.runTo(49.5);
  // It reads the state again only after the run and the switch.
  early.clock.stall();
  await service.runTo(50.2);
  allow(blue, false);
  late.mayLead = true;
  await service.runTo(52);
  early.clock.resume();
  await service.runTo(60);
  expect({ ticks: service.ticks, codes: service.codes }).toEqual({ ticks: [50], codes: [] });
});

test('a standby reports no skipped run when the live stack gets its expression', async () => {
  const service = emptyService();
  const reload = new AbortController();
  const blue = launch(service, 'blue', { ...LATE, signal: reload.signal }, true);
  launch(service, 'green', EARLY, false);
  await service.runTo(75);
  reload.abort();
  await service.add(EARLY, undefined, blue).runTo(115);
  expect([service.ticks, service.codes]).toEqual([[60, 110], []]);
});
