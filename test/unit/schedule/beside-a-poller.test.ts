import { describe, expect, test } from 'vitest';
import { forbidUnhandledRejections } from '../../support/promises.ts';
import { kindsOr } from '../../support/schedules/kinds.ts';
import { addPoller } from '../../support/schedules/poller.ts';
import { fail } from '../../support/schedules/schedule-cluster.ts';
import { elected, type Job, type Kind, Service } from '../../support/schedules/service.ts';
import { slowTest } from '../../support/sweeps.ts';

forbidUnhandledRejections();

/** Due once, at 10 seconds of virtual time. A handover interrupts it, because it has no run lease. */
const ONCE = { cron: '30 13 22 * * *', runLeaseMs: 0 };

const lasting =
  (ms: number): Job =>
  ({ signal }, instance) =>
    instance.work(ms, signal);

/** From `seconds` on, the poller fails on the first leader: at once, and again after 2, 6 and 14 seconds. */
async function brokenFrom(kind: Kind, seconds: number, options = {}) {
  const service = await elected(kind);
  const first = service.leader;
  addPoller(service, (instance) => instance === first && service.world.now >= seconds * 1_000, options);
  return { service, first, stays: (until: number) => service.runTo(until).then(() => first.raft.isLeader()) };
}

describe.each(kindsOr('groups'))('on %s, a job with retry that fails during a scheduled run', (kind) => {
  slowTest('backs off on the same leader, so that the run completes', async () => {
    const service = await elected(kind);
    const first = service.leader;
    const errorsAt = [12_000, 20_000];
    addPoller(
      service,
      () => service.world.now >= (errorsAt[0] ?? Infinity) && errorsAt.shift() !== undefined,
    );
    await service.add(ONCE, lasting(15_000)).runTo(26);
    expect(service.messages('JOB_FAILED')).toHaveLength(2);
    expect(service.starts.map(({ instance }) => instance.ip)).toEqual([first.ip]);
    expect(first.status.lastRun).toMatchObject({ result: 'succeeded' });
    expect(service.leader).toBe(first);
  });

  test('hands over at its third failure in a row', async () => {
    const { service, stays } = await brokenFrom(kind, 12);
    service.add(ONCE, lasting(60_000));
    expect([await stays(17.9), await stays(18.1)]).toEqual([true, false]);
  });

  slowTest('waits for an only attempt, and is listed as retrying meanwhile', async () => {
    const { service, first, stays } = await brokenFrom(kind, 12);
    service.add({ ...ONCE, maxAttempts: 1 }, lasting(20_000));
    expect(await stays(29.9)).toBe(true);
    expect(first.faults).toMatchObject([{ state: 'retrying', message: expect.stringContaining('503') }]);
    expect(await stays(30.5)).toBe(false);
    expect(first.status.lastRun).toMatchObject({ result: 'succeeded' });
  });
});

describe('a job that fails on the leader', () => {
  slowTest('waits for an attempt that is a retry', async () => {
    const { service, stays } = await brokenFrom('replicas', 12);
    service.add(ONCE, (context, instance) =>
      context.attempt === 1 ? fail() : lasting(19_000)(context, instance),
    );
    expect([await stays(29.9), await stays(30.5)]).toEqual([true, false]);
  });

  slowTest('does not wait for an attempt that began after its third failure', async () => {
    const { service, stays } = await brokenFrom('replicas', 12);
    service.add({ ...ONCE, maxAttempts: 1 }, lasting(20_000));
    service.add({ name: 'later', cron: '40 13 22 * * *', maxAttempts: 1, runLeaseMs: 0 }, lasting(60_000));
    expect([await stays(29.9), await stays(30.5)]).toEqual([true, false]);
  });

  test('does not wait for an attempt that has timed out', async () => {
    const { service, stays } = await brokenFrom('replicas', 12);
    service.add({ ...ONCE, maxAttempts: 1, timeoutMs: 3_000 }, (_, instance) => instance.work(60_000));
    expect([await stays(12.9), await stays(14.5)]).toEqual([true, false]);
  });

  test('hands over at once if no attempt is in progress', async () => {
    const { service, stays } = await brokenFrom('replicas', 12);
    service.add(ONCE, lasting(1_000));
    expect([await stays(11.9), await stays(12.1)]).toEqual([true, false]);
  });

  test('hands over at once if it has retry: false', async () => {
    const { service, stays } = await brokenFrom('replicas', 12, { retry: false });
    service.add({ ...ONCE, maxAttempts: 1 }, lasting(60_000));
    expect([await stays(11.9), await stays(12.1)]).toEqual([true, false]);
  });

  slowTest('starts counting again after it has run well', async () => {
    const service = await elected('replicas');
    const first = service.leader;
    const errorsAt = [12_000, 14_000, 45_000];
    addPoller(
      service,
      () => service.world.now >= (errorsAt[0] ?? Infinity) && errorsAt.shift() !== undefined,
    );
    await service.add(ONCE, lasting(60_000)).runTo(50);
    expect([service.messages('JOB_FAILED').length, service.leader]).toEqual([3, first]);
  });

  slowTest('hands over at its third failure, even if another job has failed only once', async () => {
    const { service, stays } = await brokenFrom('replicas', 12);
    addPoller(service, () => service.world.now >= 17_000);
    service.add(ONCE, lasting(60_000));
    expect([await stays(17.9), await stays(18.1)]).toEqual([true, false]);
  });

  slowTest('waits for at most one hour', async () => {
    const service = new Service('replicas', { leaderTimeoutMs: 60_000 });
    await service.runTo(150);
    const first = service.leader;
    // The run is due at 160 s. The failures are at 210, 330 and 570 s.
    addPoller(service, (instance) => instance === first && service.world.now >= 200_000, {
      intervalMs: 60_000,
    });
    await service
      .add({ cron: '16 22 * * *', maxAttempts: 1, runLeaseMs: 0 }, lasting(10 * 3_600_000))
      .runTo(570 + 3_590);
    expect(first.raft.isLeader()).toBe(true);
    await service.runTo(570 + 3_630);
    expect(first.raft.isLeader()).toBe(false);
  });
});
