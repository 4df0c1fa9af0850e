import type { ScheduleOptions } from 'raftbeat/schedule';
import { describe, expect, test, vi } from 'vitest';
import { forbidUnhandledRejections } from '../../support/promises.ts';
import { kindsOr } from '../../support/schedules/kinds.ts';
import { hang, iso } from '../../support/schedules/schedule-cluster.ts';
import { EVERY_MINUTE, elected, fault, type Instance, type Job } from '../../support/schedules/service.ts';

forbidUnhandledRejections();

const LEASED = { runLeaseMs: 8_000 };

/** Registers the schedule again every three seconds, which is less than the run lease and `FAILOVER_MS`. */
async function keepReloading(instance: Instance, options: Partial<ScheduleOptions>, job: Job, gapMs = 0) {
  for (;;) {
    const controller = new AbortController();
    void instance.add({ ...LEASED, ...options, signal: controller.signal }, job);
    await instance.work(3_000);
    controller.abort();
    if (gapMs > 0) await instance.work(gapMs);
  }
}

describe.each(kindsOr('replicas'))('on %s that keep reloading a schedule,', (kind) => {
  test.each([0, 50])('a crashed run is retried after its run lease (gap: %d ms)', async (gapMs) => {
    const service = await elected(kind, { usesRecord: true });
    const job = () => service.starts.length === 1 && hang();
    for (const instance of service.instances) void keepReloading(instance, EVERY_MINUTE, job, gapMs);
    await service.runTo(42);
    service.kill(service.leader);
    await service.runTo(50);
    expect(service.ticks).toEqual([40]);
    await service.runTo(56);
    expect(service.ticks).toEqual([40, 40]);
  });

  test('a run whose holder is alive is not taken over', async () => {
    const service = await elected(kind, { usesRecord: true });
    for (const instance of service.instances) void keepReloading(instance, EVERY_MINUTE, hang, 50);
    await service.runTo(42);
    await service.finish<unknown>(service.leader.raft.resign());
    await service.runTo(70);
    expect(service.ticks).toEqual([40]);
  });

  test('without a run lease, the leader reports the run that waits for a call that hangs', async () => {
    const service = await elected(kind, { usesRecord: true });
    void keepReloading(service.leader, { runLeaseMs: 0 }, hang);
    await service.runTo(30);
    const overdue = service.messages('SCHEDULE_OVERDUE');
    expect(new Set(overdue)).toEqual(
      new Set([expect.stringContaining(`${iso(20)}; the previous run has not ended`)]),
    );
  });

  test('the leader keeps reporting a run that hangs', async () => {
    const service = await elected(kind, { usesRecord: true });
    void keepReloading(service.leader, {}, hang);
    await service.runTo(25);
    expect(service.codes).toEqual([]);
    for (const seconds of [28, 31, 34]) {
      await service.runTo(seconds);
      expect(service.leader.faults).toMatchObject(
        fault('retrying', `${iso(20)}; the previous run has not ended`),
      );
    }
    expect(service.messages('SCHEDULE_OVERDUE').join()).not.toContain('another process');
  });

  test('a slow run is no longer reported once it has ended', async () => {
    const service = await elected(kind, { usesRecord: true });
    void keepReloading(
      service.leader,
      {},
      (_, instance) => service.starts.length === 1 && instance.work(17_500),
    );
    await service.runTo(27);
    expect(service.leader.faults).toHaveLength(1);
    await service.runTo(28);
    expect([service.ticks, service.leader.faults]).toEqual([[10, 20], []]);
  });
});

test('a reloaded schedule ends with stop(), even if the record does not respond', async () => {
  const service = await elected('replicas');
  const { leader } = service;
  const first = new AbortController();
  void leader.add({ signal: first.signal, runLeaseMs: 0 }, hang);
  await service.runTo(11);
  first.abort();
  const onEnd = vi.fn();
  void leader.add({ runLeaseMs: 0 }).then(onEnd);
  await service.runTo(24);
  leader.replyMs = () => 60_000;
  await service.runTo(27); // The next run has just become overdue.
  await service.stop(leader);
  expect(onEnd).toHaveBeenCalled();
});

test("the overdue warning names the run lease, except on the run's own instance", async () => {
  const service = await elected('replicas');
  const holder = service.leader;
  await service.add(LEASED, hang).runTo(11);
  await service.finish<unknown>(holder.raft.resign());
  await service.runTo(28);
  const warnings = service.problems.filter(({ code }) => code === 'SCHEDULE_OVERDUE');
  expect(warnings).toHaveLength(3);
  for (const { instance, message } of warnings)
    expect(/another process's run lease.* 8000 ms/.test(message), message).toBe(instance !== holder);
});
