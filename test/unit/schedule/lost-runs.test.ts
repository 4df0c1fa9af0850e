import { describe, expect, test } from 'vitest';
import { forbidUnhandledRejections } from '../../support/promises.js';
import { fail, iso, START } from '../../support/schedules/schedule-cluster.js';
import { EVERY_MINUTE, elected, fault, KINDS, Service } from '../../support/schedules/service.js';

forbidUnhandledRejections();

describe.each(KINDS)('on %s,', (kind) => {
  describe('a run that fails', () => {
    test('is a health fault on every node until a later run succeeds, even after a failover', async () => {
      const service = await elected(kind);
      service.add(EVERY_MINUTE, ({ scheduledAt }) => scheduledAt.getTime() === START + 40_000 && fail());
      await service.runTo(42);
      expect(service.leader.faults).toEqual([]);
      await service.runTo(50);
      await service.stop(service.leader);
      await service.runTo(99);
      for (const { faults } of service.instances)
        expect(faults).toMatchObject(fault('failed', `gave up on the run for ${iso(40)}`));
      expect(service.codes).toEqual(Array(3).fill('JOB_FAILED'));
      await service.runTo(102);
      expect(service.instances.flatMap(({ faults }) => faults)).toEqual([]);
    });
  });
});

describe.each(['groups', 'replicas'] as const)('on %s with a record,', (kind) => {
  test('a schedule registered during a database outage catches up from the time of its registration', async () => {
    const service = new Service(kind);
    service.isRecordDown = true;
    await service.add({ catchUp: 9 }).runTo(35);
    expect(service.leader.faults).toMatchObject(fault('retrying', 'ECONNREFUSED'));
    service.isRecordDown = false;
    await service.runTo(42);
    expect([service.ticks, service.instances.flatMap(({ faults }) => faults)]).toEqual([
      [10, 20, 30, 40],
      [],
    ]);
  });

  test('restoring the record from a backup repeats nothing', async () => {
    const service = new Service(kind).add({ catchUp: 9 });
    await service.runTo(10.003);
    const backup = service.record.value;
    await service.runTo(31);
    service.record.value = backup;
    await service.runTo(41);
    expect([service.ticks, service.codes]).toEqual([[10, 20, 30, 40], []]);
  });

  test.each([0, 3_000])(
    'a service reports the runs that it loses to another service using the same record (a run takes %i ms)',
    async (ms) => {
      const billing = new Service(kind);
      const shipping = new Service(kind, { seed: 2, world: billing.world, record: billing.record });
      for (const service of [billing, shipping]) service.add({}, (_, instance) => instance.work(ms));
      await billing.runTo(39);
      const reporter = [billing, shipping].find(({ codes }) => codes.includes('SCHEDULE_CONFLICT'));
      expect(reporter?.messages('SCHEDULE_CONFLICT').at(-1)).toContain('give each service its own record');
      expect([billing, shipping].flatMap(({ leader }) => leader.faults)).not.toEqual([]);
    },
  );
});
