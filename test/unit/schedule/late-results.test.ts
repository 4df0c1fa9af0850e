import { describe, expect, test } from 'vitest';
import { forbidUnhandledRejections } from '../../support/promises.ts';
import { kindsOr } from '../../support/schedules/kinds.ts';
import { EVERY_MINUTE, elected } from '../../support/schedules/service.ts';

forbidUnhandledRejections();

describe.each(kindsOr('replicas'))(
  "on %s, while a former leader's attempt overlaps with the retry,",
  (kind) => {
    async function overlapping(history: 'full' | 'none' = 'full') {
      const service = await elected(kind);
      const calls: { returns(value: unknown): void; throws(error: Error): void }[] = [];
      service.add(
        { ...EVERY_MINUTE, history, runLeaseMs: 0 },
        () => new Promise((returns, throws) => calls.push({ returns, throws })),
      );
      await service.finish(service.leader.control.runNow());
      await service.runTo(6);
      await service.finish<unknown>(service.leader.raft.resign());
      await service.runTo(10);
      expect(service.messages('SLOW_JOB')).toEqual([expect.stringContaining('use a run lease')]);
      expect(service.messages('JOB_NOT_RUNNING')).toEqual([expect.stringContaining('use a run lease')]);
      service.problems.length = 0;
      /** By default, the next step comes before any instance polls the record. */
      const end = async (attempt: number, how: 'returns' | 'throws', waitMs = 50) => {
        calls[attempt - 1]?.[how](new Error(`error ${attempt}`));
        await service.world.advance(waitMs);
      };
      return { service, end };
    }

    test.each([
      [1, 2],
      [2, 1],
    ])('both successes are stored if attempt %i returns before attempt %i', async (first, second) => {
      const { service, end } = await overlapping();
      await end(first, 'returns');
      await end(second, 'returns', 2_000);
      expect(service.leader.status.lastRun).toMatchObject({ attempt: 2, result: 'succeeded' });
      expect(service.leader.attempts).toMatchObject([
        { attempt: 1, result: 'succeeded', wasAborted: true, isSuperseded: true },
        { attempt: 2, result: 'succeeded' },
      ]);
      expect(service.messages('SCHEDULE_INTERRUPTED')).toEqual([
        expect.stringMatching(/overlapped.*runLeaseMs/),
      ]);
    });

    test('a failure after a late success is stored, and announces no retry', async () => {
      const { service, end } = await overlapping();
      await end(1, 'returns');
      await end(2, 'throws', 5_000);
      expect(service.leader.attempts).toMatchObject([
        { result: 'succeeded' },
        { result: 'failed', error: 'error 2' },
      ]);
      expect(service.messages('JOB_FAILED')).toEqual([
        expect.stringContaining('attempt 1 has succeeded; it failed: error 2'),
      ]);
      expect([service.starts.length, service.leader.faults]).toEqual([2, []]);
    });

    test('a late failure is stored, and announces no retry', async () => {
      const { service, end } = await overlapping();
      await end(1, 'throws', 2_000);
      expect(service.leader.attempts).toMatchObject([{ error: 'error 1' }, { result: 'running' }]);
      expect(service.messages('SCHEDULE_INTERRUPTED')).toEqual([
        expect.stringContaining('another leader has taken over'),
      ]);
    });

    test('a late failure does not give the retry its instance or error', async () => {
      const { service, end } = await overlapping();
      await end(1, 'throws', 2_000);
      expect(service.leader.attempts.map(({ instance, error }) => [instance, error])).toEqual([
        [service.starts[0]?.instance.ip, 'error 1'],
        [service.leader.ip, undefined],
      ]);
    });

    test('a late failure is not said to be made up for by the success of another run', async () => {
      const { service, end } = await overlapping();
      await end(2, 'returns');
      await service.finish(service.leader.control.runNow());
      await service.runTo(11);
      await end(3, 'returns');
      await end(1, 'throws', 2_000);
      expect(service.messages('SCHEDULE_INTERRUPTED')).toEqual([
        expect.stringContaining('another leader has taken over'),
      ]);
    });

    test('a late success warns of the overlap even without a history', async () => {
      const { service, end } = await overlapping('none');
      await end(1, 'returns', 2_000);
      expect(service.messages('SCHEDULE_INTERRUPTED')).toEqual([
        expect.stringContaining('may have overlapped'),
      ]);
    });

    test('the retry is shown as running after a late success, until its leader dies', async () => {
      const { service, end } = await overlapping();
      await end(1, 'returns', 2_000);
      expect(service.followers[0].attempts).toMatchObject([{ result: 'succeeded' }, { result: 'running' }]);
      service.kill(service.leader);
      await service.runTo(17);
      expect(service.leader.attempts).toMatchObject([{ result: 'succeeded' }, { result: 'unknown' }]);
    });
  },
);
