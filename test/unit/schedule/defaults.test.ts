// A schedule that sets no option but its record.
import { describe, expect, test } from 'vitest';
import { forbidUnhandledRejections, outcome } from '../../support/promises.ts';
import { fail, untilAborted, wallMs } from '../../support/schedules/schedule-cluster.ts';
import { EVERY_MINUTE, elected, fault, type Job, KINDS, Service } from '../../support/schedules/service.ts';

forbidUnhandledRejections();

/** Due once a day, at 10 seconds of virtual time. */
const DAILY = { cron: '30 13 22 * * *' };
/** Due once a day, at 100 seconds, for a service whose long election timeout makes minutes pass quickly. */
const LATER = { cron: '15 22 * * *' };
const SLOW = { leaderTimeoutMs: 20_000 };

const seconds = ({ starts }: Service) => starts.map(({ at }) => Math.round(at / 1_000));
const ignoresSignal: Job = (_, instance) => instance.work(12_000);

describe.each(KINDS)('on %s with a record,', (kind) => {
  async function running(options: object, job: Job) {
    const service = await elected(kind, { usesRecord: true });
    await service.add({ ...DAILY, ...options }, job).runTo(11);
    return { service, holder: service.leader, signal: service.starts[0]?.signal as AbortSignal };
  }

  test('a deploy lets the run finish where it started', async () => {
    const { service, holder, signal } = await running({}, ignoresSignal);
    const stopped = holder.process.stop();
    await service.runTo(21);
    expect(await outcome(stopped)).toBe('pending');
    await service.finish(stopped);
    await service.runTo(26);
    expect([seconds(service), signal.aborted, service.leader.status.lastRun?.result]).toEqual([
      [10],
      false,
      'succeeded',
    ]);
  });

  test('with runLeaseMs: 0, a deploy aborts the run, and the next leader retries it', async () => {
    const { service, holder, signal } = await running({ runLeaseMs: 0 }, untilAborted);
    await service.stop(holder);
    await service.runTo(14);
    expect([service.ticks, signal.aborted]).toEqual([[10, 10], true]);
    expect(service.messages('SUSPICIOUS_VALUE')).toEqual([]);
  });

  test.each([
    [20_000, 60],
    [45_000, 90],
  ])('and an election timeout of %i ms, the run lease lasts %i s', async (leaderTimeoutMs, leaseSeconds) => {
    const service = new Service(kind, { usesRecord: true, leaderTimeoutMs });
    await service.add(LATER, untilAborted).runTo(101);
    const holder = service.leader;
    await service.finish<unknown>(holder.raft.resign());
    await service.runTo(102);
    service.kill(holder);
    await service.runTo(101 + leaseSeconds);
    expect(service.starts).toHaveLength(1);
    await service.runTo(105 + leaseSeconds + leaderTimeoutMs / 1_000);
    expect(service.starts).toHaveLength(2);
  });
});

test('in the registry, runLeaseMs: 0 means no run lease', async () => {
  const service = await elected('nodes');
  await service.add({ ...DAILY, runLeaseMs: 0 }, untilAborted).runTo(11);
  await service.stop(service.leader);
  await service.runTo(14);
  expect(service.ticks).toEqual([10, 10]);
});

describe.each(KINDS)('on %s, a run that fails', (kind) => {
  const failsTwice: Job = ({ attempt }) => attempt < 3 && fail();

  async function waiting(job: Job = failsTwice) {
    const service = new Service(kind, SLOW);
    await service.add(LATER, job).runTo(130);
    return service;
  }

  test('is retried after a second and after ten minutes, and is neither overdue nor lost meanwhile', async () => {
    const service = await waiting(fail);
    await service.runTo(700);
    for (const { faults, status } of service.instances) {
      expect(faults).toMatchObject(fault('retrying', 'will retry'));
      expect(status.lostRuns).toBeUndefined();
    }
    await service.runTo(730);
    expect(seconds(service)).toEqual([100, 101, 701]);
    expect(service.codes).toEqual(['JOB_FAILED', 'JOB_FAILED', 'JOB_FAILED']);
    expect(service.leader.faults).toMatchObject(fault('failed', 'gave up'));
  });

  test('delays no stop() while it waits, and the next leader keeps the time of its retry', async () => {
    const service = await waiting();
    await service.stop(service.leader);
    expect(service.world.now).toBeLessThan(131_000);
    await service.runTo(730);
    expect([seconds(service), service.leader.faults]).toEqual([[100, 101, 701], []]);
  });

  test.each([
    ['that run, which adds no further run', 100, [100, 100, 100]],
    ['another run, which follows it', 50, [100, 100, 100, 50]],
  ])('stops waiting when runNow() asks for %s', async (_, requested, ticks) => {
    const service = await waiting(
      ({ attempt, scheduledAt }) => attempt < 3 && +scheduledAt === wallMs(100) && fail(),
    );
    await service.finish(service.leader.control.runNow({ scheduledAt: new Date(wallMs(requested)) }));
    await service.runTo(155);
    expect(service.ticks).toEqual(ticks);
  });

  test.each(['latest', 'none'] as const)(
    'waits only until the next run is due, and costs no later run with catchUp: %j',
    async (catchUp) => {
      const service = new Service(kind, { leaderTimeoutMs: 10_000 });
      await service.add({ ...EVERY_MINUTE, catchUp }, fail).runTo(170);
      expect(seconds(service)).toEqual([40, 41, 100, 100, 101, 160, 160, 161]);
      expect(service.ticks).toEqual([40, 40, 40, 100, 100, 100, 160, 160]);
      expect(new Set(service.codes)).toEqual(new Set(['JOB_FAILED']));
    },
  );

  test('follows the short backoff if maxAttempts is set', async () => {
    const service = await elected(kind);
    await service.add({ ...DAILY, maxAttempts: 4 }, fail).runTo(20);
    expect(seconds(service)).toEqual([10, 11, 13, 17]);
  });
});

test('a run at startup gets the same waits', async () => {
  const service = new Service('replicas', SLOW);
  await service.add({ cron: '@yearly', firstRun: 'at-startup' }, fail).runTo(700);
  const [first = 0] = seconds(service);
  expect(seconds(service)).toEqual([first, first + 1, first + 601]);
});
