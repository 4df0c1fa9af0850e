import { describe, expect, test } from 'vitest';
import { giveJobs } from '../../support/jobs/clusters.ts';
import { forbidUnhandledRejections } from '../../support/promises.ts';
import { hang, iso, wallMs } from '../../support/schedules/schedule-cluster.ts';
import { EVERY_MINUTE, elected, FAILOVER_MS, KINDS } from '../../support/schedules/service.ts';
import { ScheduleRecord, singleNode, storedRun } from '../../support/schedules/stored-state.ts';

forbidUnhandledRejections();

describe.each(KINDS)('on %s, if an instance is killed during a leased run,', (kind) => {
  test.each([{ cron: '0 */2 * * * *' }, { timeZone: 'Europe/Paris' }])(
    'a leader with %o retries it after one run lease',
    async (change) => {
      const options = { ...EVERY_MINUTE, runLeaseMs: 20_000 };
      const service = await elected(kind, { usesRecord: true });
      const { leader, followers } = service;
      service.add(options, hang, [leader]).add({ ...options, ...change }, undefined, followers);
      await service.runTo(41);
      service.kill(leader);
      await service.runTo(61);
      expect(service.ticks).toEqual([40]);
      await service.world.advance(FAILOVER_MS);
      expect(service.starts).toMatchObject([{ attempt: 1 }, { attempt: 2 }]);
      expect(service.messages('SCHEDULE_INTERRUPTED')).toHaveLength(1);
    },
  );
});

test.each(KINDS)(
  'on %s, a new expression reports its skipped runs if a restore shows a finished run as running',
  async (kind) => {
    const service = await elected(kind, { usesRecord: true });
    giveJobs(service.instances.map(({ raft }) => raft));
    const { leader, followers, record } = service;
    const removal = new AbortController();
    await service.add({ signal: removal.signal }, () => leader.work(1_000), [leader]).runTo(10.5);
    const backup = record.value;
    await service.runTo(12);
    removal.abort();
    await service.runTo(35);
    await service.add({ cron: '0 0 * * *' }, undefined, followers).runTo(37);
    record.value = backup;
    await service.finish<unknown>(leader.raft.resign());
    await service.runTo(45);
    expect([service.ticks, service.leader.status.lastRun?.result]).toEqual([[10], 'succeeded']);
    expect(service.messages('SCHEDULE_SKIPPED')).toEqual([
      expect.stringContaining(`runs from ${iso(20)} through ${iso(30)}; the schedule has changed`),
    ]);
  },
);

describe('a leader that finds a crashed attempt under another expression', () => {
  const OLD = { id: '*/20 * * * * * UTC', firstSeenAtMs: wallMs(-50), replacedAtMs: null };
  const OWN = { id: '*/10 * * * * * UTC', firstSeenAtMs: wallMs(-100), replacedAtMs: wallMs(-50) };

  /** The run for -40 s is in its third attempt, which began a handover and was then killed. */
  function afterCrash(definitions: ScheduleRecord['state']['definitions'], options = {}) {
    const run = storedRun(-40, { result: 'running', attempt: 3, handovers: 1, finishedAtMs: null });
    const record = new ScheduleRecord().edit({ definitions, cursorMs: wallMs(-40), run });
    const { cluster } = singleNode({ ...options, runLeaseMs: 0 }, undefined, record);
    return { cluster, record };
  }

  test('retries it, and skips the runs that were due under that expression', async () => {
    const { cluster } = afterCrash([OLD]);
    await cluster.runTo(9);
    expect(cluster.attempts).toMatchObject([{ scheduledAt: new Date(iso(-40)), attempt: 4 }]);
    expect(cluster.warned('SCHEDULE_SKIPPED')).toEqual([
      expect.stringContaining(`runs from ${iso(-20)} through ${iso(0)}; the schedule has changed`),
    ]);
  });

  test('counts the handover as an attempt if a rollback has made the next run due', async () => {
    const { cluster } = afterCrash([OLD, OWN], { catchUp: 10 });
    await cluster.runTo(9);
    expect(cluster.errorMessages).toEqual([expect.stringContaining(`gave up on the run for ${iso(-40)}`)]);
    expect([cluster.ticks(), cluster.warned('SCHEDULE_SKIPPED')]).toEqual([[-30, -20, -10, 0], []]);
  });

  test('reports both the skipped runs and the run that has no attempt left', async () => {
    const { cluster, record } = afterCrash([OLD], { maxAttempts: 3 });
    await cluster.runTo(9);
    expect([cluster.ticks(), cluster.errorCodes]).toEqual([[], ['JOB_FAILED']]);
    expect(cluster.warned('SCHEDULE_SKIPPED')).toHaveLength(1);
    expect(record.state.loss).toMatchObject({ cause: 'mixed', firstMs: wallMs(-40), lastMs: wallMs(0) });
  });
});
