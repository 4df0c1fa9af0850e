// Checks "Reports of lost runs" in protocol.md: where a loss shows if its event or its health entry is missing.
import { Registry } from 'prom-client';
import { exportToPrometheus } from 'raftbeat/prometheus';
import type { ScheduleOptions } from 'raftbeat/schedule';
import { describe, expect, test } from 'vitest';
import { L } from '../../support/constants.ts';
import { isInstalled } from '../../support/debian.ts';
import { fail, iso, START } from '../../support/schedules/schedule-cluster.ts';
import {
  EVERY_MINUTE,
  elected,
  fault,
  type Instance,
  KINDS,
  type Kind,
  type Service,
} from '../../support/schedules/service.ts';
import { Scrapes } from './scrapes.ts';

const hasPromtool = await isInstalled('promtool', 'prometheus');

function exported({ process }: Instance): Registry {
  const registry = new Registry();
  exportToPrometheus(process, registry);
  return registry;
}

async function lostRunOf(registry: Registry): Promise<number | undefined> {
  const metric = await registry.getSingleMetric('raftbeat_schedule_lost_run')?.get();
  return metric?.values[0]?.value;
}

type Interruption = 'crashes' | 'is disconnected';

/** Keeps the reply to the next write of a loss from its writer. Returns the other instances, 5 s after `healAt`. */
async function interruptWriter(service: Service, how: Interruption, healAt: number): Promise<Instance[]> {
  await service.world.until(() => service.record.value?.includes('"loss"') === true, 10 * L);
  const writer = service.leader;
  const others = service.followers;
  if (how === 'crashes') service.kill(writer);
  else writer.isDisconnected = true;
  const heal = service.network.isolate(writer.ip);
  await service.runTo(healAt);
  heal();
  writer.isDisconnected = false;
  await service.runTo(healAt + 5);
  return others;
}

/** Returns a service at 135 s, whose leader has stored a skip of the run for 40 s, but never learned that. */
async function withUnconfirmedSkip(kind: Kind, how: Interruption, options: Partial<ScheduleOptions> = {}) {
  const service = await elected(kind, { usesRecord: true });
  await service.add({ ...EVERY_MINUTE, ...options }).runTo(10);
  service.isRecordDown = true;
  await service.runTo(110);
  service.isRecordDown = false;
  return { service, others: await interruptWriter(service, how, 130) };
}

describe.each(KINDS)('on %s,', (kind) => {
  test.each(['crashes', 'is disconnected'] as const)(
    'without a run lease, a skip whose writer %s has no warning, but shows until the next success, and as a recent loss',
    async (how) => {
      const { service, others } = await withUnconfirmedSkip(kind, how, { runLeaseMs: 0 });
      const registries = others.map(exported);
      const lostRuns = () => Promise.all(registries.map(lostRunOf));
      for (const { faults } of others)
        expect(faults).toMatchObject(fault('failed', `skipped the run for ${iso(40)}`));
      expect(await lostRuns()).toEqual([1, 1]);

      await service.runTo(165);
      expect(await lostRuns()).toEqual([0, 0]);
      for (const { faults, status, attempts } of others) {
        expect(faults).toEqual([]);
        expect(status.recentlyLostRuns).toEqual({ firstMs: START + 40_000, lastMs: START + 40_000 });
        expect(new Set(attempts.map(({ scheduledAtMs }) => scheduledAtMs - START))).toEqual(
          new Set([100_000, 160_000]),
        );
      }
      expect(service.messages('SCHEDULE_SKIPPED')).toEqual([]);
    },
  );

  test('with a run lease, a skip whose writer crashes has no warning, but shows until the next success', async () => {
    const { service, others } = await withUnconfirmedSkip(kind, 'crashes');
    const registries = others.map(exported);
    const lostRuns = () => Promise.all(registries.map(lostRunOf));
    await service.runTo(165);
    expect(await lostRuns()).toEqual([1, 1]);
    await service.runTo(225);
    expect(await lostRuns()).toEqual([0, 0]);
    expect(service.messages('SCHEDULE_SKIPPED')).toEqual([]);
  });

  test('with a run lease, a disconnected writer reports its skip once it reaches the record again', async () => {
    const { service } = await withUnconfirmedSkip(kind, 'is disconnected');
    await service.runTo(165);
    expect(service.messages('SCHEDULE_SKIPPED')).toEqual([expect.stringContaining(iso(40))]);
  });

  test('a leader that gives up on an interrupted run and crashes emits no event, but the loss shows', async () => {
    const service = await elected(kind, { usesRecord: true });
    service.add({ ...EVERY_MINUTE, maxAttempts: 1, runLeaseMs: 0 }, ({ scheduledAt }, instance) =>
      instance.work(scheduledAt.toISOString() === iso(40) ? 5_000 : 0),
    );
    await service.runTo(41);
    const { leader } = service;
    service.kill(leader);
    void service.launch(leader.ip).add({ ...EVERY_MINUTE, maxAttempts: 1, runLeaseMs: 0 });
    const others = await interruptWriter(service, 'crashes', 70);
    const registries = others.map(exported);
    const lostRuns = () => Promise.all(registries.map(lostRunOf));
    for (const { faults } of others)
      expect(faults).toMatchObject(fault('failed', `gave up on the run for ${iso(40)}`));
    expect(await lostRuns()).toEqual([1, 1]);

    await service.runTo(105);
    expect(await lostRuns()).toEqual([0, 0]);
    for (const { faults, status, attempts } of others) {
      expect(faults).toEqual([]);
      expect(status.recentlyLostRuns).toEqual({ firstMs: START + 40_000, lastMs: START + 40_000 });
      expect(attempts).toContainEqual(
        expect.objectContaining({ scheduledAtMs: START + 40_000, result: 'interrupted' }),
      );
    }
    expect(service.messages('JOB_FAILED')).toEqual([]);
  });

  test.runIf(hasPromtool)('a skip without a warning fires ScheduleLostRun', async () => {
    const { service, others } = await withUnconfirmedSkip(kind, 'crashes');
    const registries = others.map(exported);
    const scrapes = new Scrapes(15);
    for (const seconds of [135, 150, 165]) {
      await service.runTo(seconds);
      await scrapes.add(...registries);
    }
    const name = kind === 'groups' ? 'jobs/report' : 'report';
    await scrapes.expectAlerts([`alertname="ScheduleLostRun",schedule="${name}"`]);
  });

  test('a run that is lost while the record hangs is reported at once, and only a host lists it late', async () => {
    const service = await elected(kind, { usesRecord: true });
    const { leader } = service;
    const registry = exported(leader);
    service.add({ ...EVERY_MINUTE, maxAttempts: 1 }, () => {
      service.holdsRequests = service.isRecordDown = true;
      return fail();
    });
    await service.runTo(41);
    expect(service.messages('JOB_FAILED')).toEqual([expect.stringContaining('gave up on')]);
    expect(await lostRunOf(registry)).toBe(1);
    expect(leader.faults).toMatchObject(kind === 'groups' ? [] : fault('failed', 'gave up on'));

    service.isRecordDown = false;
    await service.runTo(45);
    expect(leader.faults).toMatchObject(fault('failed', 'gave up on'));
  });
});
