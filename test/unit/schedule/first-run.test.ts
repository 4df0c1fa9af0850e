import { startJobs } from 'raftbeat/jobs';
import { MemoryRecord } from 'raftbeat/testing';
import { describe, expect, test, vi } from 'vitest';
import { fail } from '../../support/schedules/schedule-cluster.ts';
import { EVERY_MINUTE, elected, KINDS, type Service } from '../../support/schedules/service.ts';
import { seeds } from '../../support/sweeps.ts';
import { World } from '../../support/virtual/time.ts';

const NIGHTLY = { cron: '0 3 * * *', firstRun: 'at-startup' } as const;

const settle = (service: Service) => service.world.advance(8_000);

/** Stops every instance, and starts new ones without a schedule after `downMs`. */
async function restart(service: Service, downMs = 1_000): Promise<void> {
  const old = [...service.followers, service.leader];
  for (const instance of old) service.kill(instance);
  await service.world.advance(downMs);
  for (const { ip } of old) service.launch(ip);
}

describe.each(KINDS)("firstRun: 'at-startup' on %s", (kind) => {
  test('makes one manual run, and leaves the regular runs alone', async () => {
    const service = (await elected(kind)).add({ ...NIGHTLY, ...EVERY_MINUTE });
    await service.runTo(45);
    expect(service.ticks.map(Math.floor)).toEqual([5, 40]);
    expect(service.ticks[0], 'a whole second could be the key of a regular run').not.toBe(5);
    expect(service.leader.attempts.map(({ isManual }) => isManual === true)).toEqual([true, false]);
    expect(service.codes).toEqual([]);
  });

  test('makes another run after a restart, but not after a failover', async () => {
    const service = (await elected(kind)).add(NIGHTLY);
    await settle(service);
    await restart(service);
    await settle(service.add(NIGHTLY));
    expect(service.starts).toHaveLength(2);
    service.kill(service.leader);
    await settle(service);
    expect(service.leader).toBeDefined();
    expect(service.starts).toHaveLength(2);
  });

  test('makes its run when an instance that registered after the last attempt first leads', async () => {
    const service = await elected(kind);
    await settle(service.add(NIGHTLY, undefined, [service.leader]));
    await settle(service.add(NIGHTLY, undefined, service.followers));
    expect(service.starts).toHaveLength(1);
    await service.stop(service.leader);
    await settle(service);
    expect(service.starts).toHaveLength(2);
  });

  test.each([
    ['latest', false],
    ['none', true],
  ] as const)('makes one run after downtime with catchUp: %s', async (catchUp, isManual) => {
    const service = (await elected(kind)).add(EVERY_MINUTE);
    await settle(service);
    await restart(service, 45_000);
    await settle(service.add({ ...NIGHTLY, ...EVERY_MINUTE, catchUp }));
    expect(service.ticks.map((tick) => tick !== 40)).toEqual([isManual]);
  });

  test.each(['resume', 'deleteState'] as const)('makes no run in a pause, or after %s()', async (end) => {
    const service = (await elected(kind)).add({ cron: NIGHTLY.cron });
    await service.finish(service.leader.control.pause());
    await restart(service);
    await settle(service.add(NIGHTLY));
    await service.finish(service.leader.control[end]());
    await settle(service);
    await service.stop(service.leader);
    await settle(service);
    expect(service.starts).toEqual([]);
    await settle(service.add({ ...NIGHTLY, name: 'other' }));
    expect(service.starts).toHaveLength(1);
  });

  test('makes its run if a pause ended before the start', async () => {
    const service = (await elected(kind)).add({ cron: NIGHTLY.cron });
    await service.finish(service.leader.control.pause());
    await service.finish(service.leader.control.resume());
    await restart(service);
    await settle(service.add(NIGHTLY));
    expect(service.starts).toHaveLength(1);
  });

  test('makes no extra run while a failed run waits for its retry, or afterwards', async () => {
    const options = { ...NIGHTLY, retryDelaysMs: [30_000] };
    const service = (await elected(kind)).add(options, fail);
    await settle(service);
    await restart(service);
    await settle(service.add(options));
    expect(service.starts).toHaveLength(1);
    await service.runTo(45);
    expect(service.starts.map(({ attempt }) => attempt)).toEqual([1, 2]);
  });

  test('makes no second run on an instance whose clock was ahead when it registered', async () => {
    const service = await elected(kind);
    for (const instance of service.followers) {
      instance.clock.stepWall(60_000);
      void instance.add(NIGHTLY);
      instance.clock.stepWall(-60_000);
    }
    await settle(service.add(NIGHTLY, undefined, [service.leader]));
    await service.stop(service.leader);
    await settle(service);
    expect(service.leader).toBeDefined();
    expect(service.starts).toHaveLength(1);
  });

  test('retries a failing run like any other, and then gives up', async () => {
    const service = (await elected(kind)).add({ ...NIGHTLY, maxAttempts: 3 }, fail);
    await service.runTo(30);
    expect(service.starts.map(({ attempt }) => attempt)).toEqual([1, 2, 3]);
    expect(new Set(service.ticks).size).toBe(1);
  });

  test.each(seeds(10))('makes one run through reloads, resets and handovers, seed %i', async (seed) => {
    const service = await elected(kind, { seed });
    let controller = new AbortController();
    const reload = (): void => {
      controller.abort();
      controller = new AbortController();
      service.add({ ...NIGHTLY, signal: controller.signal });
    };
    const actions = [
      reload,
      () => service.finish(service.leader.control.deleteState()),
      () => service.finish<unknown>(service.leader.raft.resign()),
    ];
    reload();
    await service.world.advance(seed - 1);
    reload();
    await settle(service);
    for (let step = 0; step < 8; step++) {
      await actions[Math.floor(service.random.next() * actions.length)]?.();
      await settle(service);
    }
    expect(service.starts).toHaveLength(1);
  });
});

test.each([0, 1, 2, 3, 4, 5, 6, 7, 8])('an outage %i ms after the start only delays the run', async (ms) => {
  const service = (await elected('replicas')).add(NIGHTLY);
  await service.world.advance(ms);
  service.isRecordDown = true;
  await service.runTo(7);
  service.isRecordDown = false;
  await settle(service);
  expect(service.starts).toHaveLength(1);
});

test.each([
  ['at-startup', 1],
  ['when-due', 0],
  [undefined, 0],
])('jobs.schedule with firstRun: %s makes %i runs', async (firstRun, runs) => {
  const world = new World();
  const jobs = await startJobs({ record: new MemoryRecord(), clock: world.host(), stopOnSignals: false });
  const job = vi.fn();
  jobs.schedule({ name: 'sync', cron: NIGHTLY.cron, firstRun: firstRun as never }, job);
  await world.advance(20_000);
  expect(job).toHaveBeenCalledTimes(runs);
});
