import { describe, expect, test } from 'vitest';
import { forbidUnhandledRejections } from '../../support/promises.js';
import { hang, iso, START } from '../../support/schedules/schedule-cluster.js';
import { EVERY_MINUTE, elected, type Job, KINDS } from '../../support/schedules/service.js';

forbidUnhandledRejections();

describe.each(KINDS)('on %s,', (kind) => {
  describe('during a rolling deploy,', () => {
    /** Replaces the leader `count` times, four seconds apart, during a run of ten seconds. */
    async function deploy(count: number, options = {}, obeysSignal = true, serviceOptions = {}) {
      const service = await elected(kind, serviceOptions);
      const job: Job = ({ signal }, instance) => instance.work(10_000, obeysSignal ? signal : undefined);
      service.add({ ...EVERY_MINUTE, ...options }, job);
      await service.runTo(41);
      for (let step = 0; step < count; step++) {
        const { leader } = service;
        await service.stop(leader);
        void service.launch(leader.ip).add({ ...EVERY_MINUTE, ...options }, job);
        await service.runTo(45 + 4 * step);
      }
      await service.world.advance(12_000);
      const attempts = service.starts
        .filter((_, at) => service.ticks[at] === 40)
        .map(({ attempt }) => attempt);
      return { service, attempts };
    }

    test.each([true, false])(
      'handovers use up no attempts (the job obeys its signal: %s)',
      async (obeysSignal) => {
        const { service, attempts } = await deploy(5, {}, obeysSignal);
        expect(attempts).toEqual([1, 2, 3, 4, 5, 6]);
        expect(service.leader.status.lastRun).toEqual({
          scheduledAtMs: START + 40_000,
          attempt: 6,
          result: 'succeeded',
          startedAtMs: expect.any(Number),
          finishedAtMs: expect.any(Number),
          retryAtMs: null,
        });
      },
    );

    test.each([0, 1])('handovers use up no attempts with handoverMs %d', async (handoverMs) => {
      expect((await deploy(5, {}, true, { handoverMs })).attempts).toEqual([1, 2, 3, 4, 5, 6]);
    });

    test('a lost lease is not a handover, and uses up an attempt', async () => {
      const service = await elected(kind);
      service.add(EVERY_MINUTE, ({ signal }, instance) => instance.work(30_000, signal));
      await service.runTo(41);
      const { leader } = service;
      leader.clock.stall();
      await service.runTo(42.1);
      leader.clock.resume();
      await service.runTo(48);
      const messages = service.messages('SCHEDULE_INTERRUPTED');
      expect(new Set(messages.map((message) => /attempt \d of \d/.exec(message)?.[0]))).toEqual(
        new Set(['attempt 1 of 3']),
      );
    });

    test('handovers count toward an explicit maxAttempts', async () => {
      const { service, attempts } = await deploy(5, { maxAttempts: 3 });
      expect(attempts).toEqual([1, 2, 3]);
      expect(service.messages('JOB_FAILED')).toEqual([expect.stringContaining('gave up')]);
    });

    test('handovers use up attempts once the next run is due', async () => {
      const { service, attempts } = await deploy(17);
      expect(attempts).toHaveLength(16);
      expect(service.messages('JOB_FAILED')).toEqual([
        expect.stringContaining(`gave up on the run for ${iso(40)}`),
      ]);
      expect(service.ticks).toContain(100);
    });

    test('crashes use up attempts', async () => {
      const service = await elected(kind);
      service.add(EVERY_MINUTE, hang);
      for (const seconds of [41, 49, 57]) {
        await service.runTo(seconds);
        const { leader } = service;
        service.kill(leader);
        void service.launch(leader.ip).add(EVERY_MINUTE, hang);
      }
      await service.runTo(70);
      expect([service.ticks, service.messages('JOB_FAILED').length]).toEqual([[40, 40, 40], 1]);
    });
  });
});
