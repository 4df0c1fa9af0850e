import { describe, expect, test } from 'vitest';
import { forbidUnhandledRejections } from '../../support/promises.ts';
import { fail, hang, iso, wallMs } from '../../support/schedules/schedule-cluster.ts';
import { EVERY_MINUTE, elected, fault, KINDS } from '../../support/schedules/service.ts';
import { ScheduleRecord, singleNode, storedRun } from '../../support/schedules/stored-state.ts';

forbidUnhandledRejections();

const ADVICE = 'The job may have done its work, so check that before you repeat the run';

describe.each(KINDS)('on %s, if a run has no recorded result,', (kind) => {
  async function afterCrash(options: object) {
    const service = await elected(kind);
    await service.add({ ...EVERY_MINUTE, runLeaseMs: 0, ...options }, hang).runTo(41);
    service.kill(service.leader);
    await service.runTo(50);
    return service;
  }

  test.each(['full', 'none'])(
    'JOB_FAILED and the health of every instance advise checking its work (history: %s)',
    async (history) => {
      const service = await afterCrash({ maxAttempts: 1, history });
      expect(service.messages('JOB_FAILED')).toEqual([expect.stringContaining(ADVICE)]);
      for (const { faults } of service.instances) expect(faults).toMatchObject(fault('failed', ADVICE));
      await service.runTo(102);
      expect(service.ticks, 'the next run is in progress').toEqual([40, 100]);
      for (const { faults } of service.instances) expect(faults).toMatchObject(fault('failed', ADVICE));
    },
  );

  test('the announcement of a retry does not give that advice', async () => {
    const service = await afterCrash({ maxAttempts: 2 });
    expect(service.messages('SCHEDULE_INTERRUPTED')).toEqual([expect.not.stringContaining(ADVICE)]);
  });
});

test.each(['full', 'none'] as const)(
  'a run whose job has failed by itself gets no such advice (history: %s)',
  async (history) => {
    const { cluster } = singleNode({ maxAttempts: 1, history }, fail);
    await cluster.runTo(12);
    expect(cluster.errorMessages).toEqual([expect.stringMatching(/gave up .* \(after \d+ ms\)$/)]);
    expect(cluster.faults()).toMatchObject(fault('failed', 'to make up for a run. Attempt 1 failed'));
  },
);

test.each([
  [-30, false],
  [-20, true],
  [-10, true],
  [0, false],
])(
  'for the lost runs from -20 s to -10 s, an interruption at %d s gets the advice: %s',
  async (at, isAdvised) => {
    const loss = {
      cause: 'failed',
      firstMs: wallMs(-20),
      lastMs: wallMs(-10),
      clearedFromMs: wallMs(-10),
    } as const;
    const runs = [storedRun(-15, { result: 'failed' }), storedRun(at, { result: 'interrupted' })];
    const recent = runs.map((run) => ({ ...run, instance: 'b' }));
    const { cluster } = singleNode({}, undefined, new ScheduleRecord().edit({ loss, recent }));
    await cluster.runTo(1);
    expect(cluster.faults()).toMatchObject(fault('failed', `gave up on the runs from ${iso(-20)}`));
    expect(cluster.faults()[0]?.message.includes(ADVICE)).toBe(isAdvised);
  },
);
