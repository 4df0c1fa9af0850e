import { describe, expect, test } from 'vitest';
import { forbidUnhandledRejections, gate } from '../../support/promises.js';
import { hang, iso } from '../../support/schedules/schedule-cluster.js';
import { EVERY_MINUTE, elected, fault, KINDS } from '../../support/schedules/service.js';

forbidUnhandledRejections();

describe.each(KINDS)('on %s,', (kind) => {
  describe('an attempt that does not end', () => {
    test('is listed as hung after its timeout, and causes a warning every minute', async () => {
      const service = await elected(kind);
      const stuck = gate();
      service.add({ ...EVERY_MINUTE, timeoutMs: 500 }, () => service.starts.length === 1 && stuck.shut);
      await service.runTo(41);
      expect(service.messages('JOB_FAILED')).toEqual([expect.stringContaining('once the job has returned')]);
      expect(service.leader.faults).toEqual([]);
      await service.runTo(42);
      expect(service.leader.faults).toMatchObject(fault('hung', iso(40)));
      await service.runTo(110);
      expect(service.messages('JOB_NOT_RUNNING')).toHaveLength(2);
      stuck.open();
      await service.runTo(112);
      expect([service.ticks, service.instances.flatMap(({ faults }) => faults)]).toEqual([[40, 40, 100], []]);
    });

    test.each(['resigns', 'aborts the schedule'])(
      'remains a health fault and keeps causing warnings after its node %s',
      async (how) => {
        const service = await elected(kind);
        const { leader } = service;
        const cancel = new AbortController();
        service.add(
          { ...EVERY_MINUTE, signal: cancel.signal },
          (_, instance) => instance === leader && hang(),
        );
        await service.runTo(41);
        if (how === 'resigns') await service.finish<unknown>(leader.raft.resign());
        else cancel.abort();
        await service.runTo(170);
        expect(leader.faults).toMatchObject(fault('hung', 'has not ended'));
        expect(service.messages('JOB_NOT_RUNNING')).toEqual(Array(3).fill(expect.stringContaining(iso(40))));
      },
    );

    test('is reported by the leader once the next run is overdue, even without a timeout', async () => {
      const service = await elected(kind);
      service.add({}, hang);
      await service.runTo(24);
      expect(service.codes).toEqual([]);
      await service.runTo(60);
      expect(service.messages('SCHEDULE_OVERDUE')).toEqual([
        expect.stringContaining(`${iso(20)}; the previous run has not ended`),
      ]);
      expect(service.leader.faults).toMatchObject(fault('retrying', iso(20)));
    });

    test('is reported by a follower after a failover to a leader that lacks the schedule', async () => {
      const service = await elected(kind);
      const { leader } = service;
      void leader.add(EVERY_MINUTE, hang);
      await service.runTo(41);
      service.kill(leader);
      await service.runTo(45);
      void service.followers[0].add(EVERY_MINUTE);
      await service.runTo(60);
      expect(service.messages('SCHEDULE_OVERDUE')).toEqual([expect.stringContaining(iso(40))]);
    });
  });
});
