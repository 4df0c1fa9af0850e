// A 20-minute run without a run lease and a poller share the leader, on virtual time with the default election timeout.
import { describe, expect, test } from 'vitest';
import { addPoller } from '../../support/schedules/poller.ts';
import { type Instance, KINDS, type Kind, Service } from '../../support/schedules/service.ts';

const MINUTE = 60_000;
const DUE_MS = 40_000;

async function night(kind: Kind, isBroken: (service: Service, instance: Instance) => boolean) {
  const service = new Service(kind, { leaderTimeoutMs: 5_000 });
  await service.runTo(30);
  addPoller(service, (instance) => isBroken(service, instance), { intervalMs: 5_000 });
  service.add({ cron: '14 22 * * *', runLeaseMs: 0 }, ({ signal }, instance) =>
    instance.work(20 * MINUTE, signal),
  );
  return service;
}

describe.each(KINDS)('on %s,', (kind) => {
  test('one poller error every 15 minutes does not restart the run', async () => {
    let errorAt = 2 * MINUTE;
    const service = await night(kind, ({ world }) => {
      if (world.now < errorAt) return false;
      errorAt += 15 * MINUTE;
      return true;
    });
    await service.runTo(22 * 60);
    expect(service.messages('JOB_FAILED')).toHaveLength(2);
    expect(service.leader.status.lastRun).toMatchObject({ attempt: 1, result: 'succeeded' });
  });

  test('a two-minute outage every 15 minutes restarts the run once', async () => {
    const service = await night(kind, ({ world }) => (world.now + 10 * MINUTE) % (15 * MINUTE) < 2 * MINUTE);
    await service.runTo(28 * 60);
    expect(service.leader.status.lastRun).toMatchObject({ attempt: 2, result: 'succeeded' });
  });

  test('a poller that is broken on one instance moves after 30 s', async () => {
    const isBroken = ({ world, starts }: Service, instance: Instance) =>
      world.now >= MINUTE && instance === starts[0]?.instance;
    const service = await night(kind, isBroken);
    await service.runTo(100);
    expect(service.starts.map(({ at }) => Math.round((at - DUE_MS) / 10_000))).toEqual([0, 5]);
    expect(service.leader).not.toBe(service.starts[0]?.instance);
  });
});
