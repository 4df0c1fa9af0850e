import { describe, expect, test } from 'vitest';
import { forbidUnhandledRejections } from '../../support/promises.js';
import { fail, iso } from '../../support/schedules/schedule-cluster.js';
import {
  EVERY_MINUTE,
  elected,
  type Instance,
  type Job,
  KINDS,
  type Service,
} from '../../support/schedules/service.js';

forbidUnhandledRejections();

describe.each(KINDS)('on %s,', (kind) => {
  describe('deleting the state', () => {
    test('neither repeats nor loses a run while the leader stays up', async () => {
      const service = await elected(kind);
      service.add({ catchUp: 99 });
      for (const seconds of [10.1, 29.9]) {
        await service.runTo(seconds);
        await service.eraseState();
      }
      await service.runTo(41);
      expect([service.ticks, service.codes]).toEqual([[10, 20, 30, 40], []]);
    });

    const replace = async (service: Service, instance: Instance, options: object, job?: Job) => {
      await service.stop(instance);
      void service.launch(instance.ip).add(options, job);
      await service.world.advance(1_500);
    };

    test('reports a run that was waiting for a retry as skipped', async () => {
      const service = await elected(kind);
      service.add(EVERY_MINUTE, (_, instance) => instance.work(3_000).then(fail));
      await service.runTo(43.5);
      await service.finish(service.leader.control.deleteState());
      await service.runTo(60);
      expect(service.messages('SCHEDULE_SKIPPED')).toEqual([
        expect.stringContaining(`run for ${iso(40)}; its state`),
      ]);
      expect([service.ticks, service.leader.faults.length]).toEqual([[40], 1]);
    });

    test('of an aborted schedule reports its last run as lost if that run then fails', async () => {
      const service = await elected(kind);
      const cancel = new AbortController();
      service.add({ ...EVERY_MINUTE, signal: cancel.signal }, (_, instance) =>
        instance.work(3_000).then(fail),
      );
      await service.runTo(41);
      const { control } = service.leader;
      cancel.abort();
      await service.finish(control.deleteState());
      await service.runTo(50);
      expect(service.messages('JOB_FAILED')).toEqual([expect.stringMatching(/gave up.*state was deleted/)]);
    });

    test.each(['stop', 'kill'] as const)(
      'during a run still lets a restarted node retry the run after a %s of the leader',
      async (end) => {
        const service = await elected(kind);
        const job: Job = ({ signal }, instance) => instance.work(12_000, signal);
        service.add(EVERY_MINUTE, job);
        await service.runTo(41);
        await service.eraseState();
        for (const follower of service.followers) await replace(service, follower, EVERY_MINUTE, job);
        await service[end](service.leader);
        await service.runTo(70);
        expect(service.ticks).toEqual([40, 40]);
        expect(service.leader.status.lastRun).toMatchObject({ attempt: 2, result: 'succeeded' });
      },
    );

    test('ends a pause and catches up as resume does, even if every process has restarted since', async () => {
      const service = await elected(kind);
      service.add();
      await service.runTo(11);
      await service.finish(service.leader.control.pause());
      await service.runTo(31);
      for (const instance of [...service.instances]) await replace(service, instance, {});
      await service.finish(service.leader.control.deleteState());
      await service.runTo(39);
      expect([service.ticks, service.leader.faults]).toEqual([[10, 30], []]);
      expect(service.messages('SCHEDULE_SKIPPED')).toEqual([
        expect.stringMatching(`${iso(20)}; the schedule was paused`),
      ]);
    });

    test('repeats nothing if the leader then dies before the followers have seen its last run', async () => {
      const service = await elected(kind);
      service.add({ catchUp: 99 });
      await service.runTo(20.02);
      const { leader } = service;
      await service.eraseState();
      service.kill(leader);
      await service.runTo(31);
      expect(service.ticks).toEqual([10, 20, 30]);
    });
  });
});
