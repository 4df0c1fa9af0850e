import type { RaftNode } from 'raftbeat';
import type { SharedRecord } from 'raftbeat/replicas';
import type { ScheduleOptions } from 'raftbeat/schedule';
import { describe, expect, test, vi } from 'vitest';
import { forbidUnhandledRejections } from '../../support/promises.ts';
import { fail, hang, wallMs } from '../../support/schedules/schedule-cluster.ts';
import { EVERY_MINUTE, elected, type Job, KINDS, type Kind } from '../../support/schedules/service.ts';
import { ScheduleRecord, singleNode, storedRun } from '../../support/schedules/stored-state.ts';
import { sweepOr } from '../../support/sweeps.ts';

forbidUnhandledRejections();

/** Starts a manual run with a lease of 8 s at 5 s, moves leadership at 6 s, and returns at 8.5 s. */
async function detached(kind: Kind, job: Job = hang, options: Partial<ScheduleOptions> = {}) {
  const service = await elected(kind, { usesRecord: true });
  service.add({ ...EVERY_MINUTE, runLeaseMs: 8_000, ...options }, job);
  const holder = service.leader;
  await service.finish(holder.control.runNow());
  await service.runTo(6);
  await service.finish<unknown>(holder.raft.resign());
  await service.runTo(8.5);
  return { service, holder, signal: service.starts[0]?.signal as AbortSignal };
}

describe.each(sweepOr<readonly Kind[]>(KINDS, ['replicas']))("a former leader's leased run on %s", (kind) => {
  test.each([
    [3, false],
    [20, true],
  ])('after its machine was suspended for %d s, is aborted: %s', async (seconds, isAborted) => {
    const { service, holder, signal } = await detached(kind);
    holder.clock.suspend();
    await service.world.advance(seconds * 1_000);
    holder.clock.resume();
    expect(signal.aborted).toBe(isAborted);
    await service.world.advance(10_000);
    expect([signal.aborted, service.starts.length]).toEqual([isAborted, isAborted ? 2 : 1]);
  });

  test('is aborted after several suspends that only together outlast its lease', async () => {
    const { service, holder, signal } = await detached(kind);
    const aborted: boolean[] = [];
    for (let suspend = 0; suspend < 3; suspend++) {
      holder.clock.suspend();
      await service.world.advance(2_500);
      holder.clock.resume();
      aborted.push(signal.aborted);
    }
    expect(aborted).toEqual([false, false, true]);
  });

  test.each([8.5, 9.9, 19.9])(
    'continues after deleteState() at %d s, without a false report',
    async (second) => {
      const { service, signal } = await detached(kind, (_, instance) => instance.work(15_000));
      await service.runTo(second);
      await service.finish(service.leader.control.deleteState());
      await service.runTo(35);
      expect([signal.aborted, service.starts.length, service.codes]).toEqual([false, 1, []]);
      expect(service.leader.status.lastRun).toMatchObject({ result: 'succeeded', attempt: 1 });
    },
  );

  test('keeps its retry after deleteState()', async () => {
    const { service } = await detached(
      kind,
      ({ attempt }, instance) => attempt === 1 && instance.work(15_000).then(fail),
    );
    await service.finish(service.leader.control.deleteState());
    await service.runTo(35);
    expect(service.leader.status.lastRun).toMatchObject({ result: 'succeeded', attempt: 2 });
  });

  test('is not repeated by a holder that returns after the retry, a later run and deleteState()', async () => {
    let starts = 0;
    const job: Job = (_, instance) => starts++ === 0 && instance.work(10_000).then(fail);
    const { service, holder } = await detached(kind, job);
    await service.runTo(14.9);
    holder.isDisconnected = true;
    await service.runTo(24);
    await service.finish(service.leader.control.runNow());
    await service.runTo(26);
    await service.finish(service.leader.control.deleteState());
    await service.runTo(27);
    holder.isDisconnected = false;
    await service.runTo(39);
    expect(service.starts.map(({ attempt }) => attempt)).toEqual([1, 2, 1]);
  });

  test('holds back a run that became due before deleteState(), and that run is not lost', async () => {
    const { service } = await detached(
      kind,
      ({ scheduledAt }, instance) => scheduledAt.getSeconds() > 0 && instance.work(45_000),
    );
    await service.runTo(42);
    await service.finish(service.leader.control.deleteState());
    await service.runTo(55);
    expect(service.starts.map(({ at }) => at > 50_000)).toEqual([false, true]);
  });

  test('is reported as lost after runLeaseMs if the state is deleted and its holder is dead', async () => {
    const { service, holder } = await detached(kind);
    service.kill(holder);
    await service.finish(service.leader.control.deleteState());
    await service.runTo(20);
    expect([service.starts.length, service.codes]).toEqual([1, ['SCHEDULE_SKIPPED']]);
  });
});

test('a leased run is stored again in a fresh state from a leader that never saw it', async () => {
  const { service, signal } = await detached('replicas', (_, instance) => instance.work(15_000));
  const document = JSON.parse(service.record.value ?? '');
  const cursorMs = wallMs(1);
  Object.assign(document.schedules.report, { run: null, writeId: 'fresh', cursorMs });
  service.record.value = JSON.stringify(document);
  await service.runTo(25);
  expect([signal.aborted, service.leader.status.lastRun?.result]).toEqual([false, 'succeeded']);
  expect(JSON.parse(service.record.value).schedules.report.cursorMs).toBe(cursorMs);
});

test('a leased run keeps its retry if it times out just after the state is deleted', async () => {
  const job: Job = ({ attempt, signal }, instance) => attempt === 1 && instance.work(60_000, signal);
  const { service } = await detached('replicas', job, { timeoutMs: 3_600 });
  await service.eraseState();
  await service.runTo(13);
  expect(service.leader.status.lastRun).toMatchObject({ result: 'succeeded', attempt: 2 });
});

describe('after another instance has completed a leased run and a later run, deleteState() repeats neither', () => {
  /** Starts a manual run at 5 s whose first attempt fails at 15 s, and moves leadership at 6 s. */
  async function overtaken(holderOptions: Partial<ScheduleOptions>) {
    const service = await elected('nodes', { usesRecord: true });
    const holder = service.leader;
    const options = { ...EVERY_MINUTE, runLeaseMs: 30_000, ...holderOptions };
    service.add(options, () => service.starts.length === 1 && holder.work(10_000).then(fail), [holder]);
    service.add({ ...EVERY_MINUTE, runLeaseMs: 0 }, undefined, service.followers);
    await service.finish(holder.control.runNow());
    await service.runTo(6);
    await service.finish<unknown>(holder.raft.resign());
    await service.runTo(11);
    await service.finish(holder.control.runNow());
    await service.runTo(14);
    return { service, holder };
  }

  test('if the holder has lost its run lease', async () => {
    const { service } = await overtaken({});
    expect(service.starts[0]?.signal.reason).toMatchObject({
      code: 'NOT_LEADER',
      message: expect.stringContaining('another attempt has taken its place'),
    });
    await service.runTo(14.9);
    await service.finish(service.leader.control.deleteState());
    await service.runTo(20);
    expect(service.starts.map(({ attempt }) => attempt)).toEqual([1, 2, 1]);
    expect(service.messages('JOB_FAILED')).toEqual([]);
  });

  test('if the holder has timed out, and is the leader again', async () => {
    const { service, holder } = await overtaken({ timeoutMs: 1_500 });
    await service.finish((service.leader.raft as RaftNode).resign(holder.ip));
    await service.runTo(14.5);
    await service.finish(holder.control.deleteState());
    await service.runTo(20);
    expect([service.leader.ip, service.starts.map(({ attempt }) => attempt)]).toEqual([holder.ip, [1, 2, 1]]);
  });
});

test('a leased run is taken over even if the cluster has restarted with lower terms', async () => {
  const run = storedRun(0, { result: 'running', finishedAtMs: null, term: 99 });
  const { cluster } = singleNode({ runLeaseMs: 3_000 }, undefined, new ScheduleRecord().edit({ run }));
  await cluster.runTo(9);
  expect(cluster.attempts).toMatchObject([{ attempt: 2, at: 4_000 }]);
});

test('a run lease counts from when its renewal was sent, not from the reply', async () => {
  const { service, holder, signal } = await detached('replicas');
  const record = holder.record as SharedRecord;
  const { swap } = record;
  let sentAt = 0;
  vi.spyOn(record, 'swap').mockImplementationOnce(async (...args) => {
    sentAt = service.world.now;
    const isStored = await swap(...args);
    holder.isDisconnected = true;
    await holder.work(1_200);
    return isStored;
  });
  await service.world.until(() => signal.aborted, 20_000);
  expect(service.world.now - sentAt).toBeGreaterThan(7_000);
  expect(service.world.now - sentAt).toBeLessThanOrEqual(8_000);
});

describe('the reason for a lost run lease', () => {
  const job: Job = (_, instance) => instance.work(20_000);

  test.each([1, 4, 15])('names an event loop that was blocked %d times', async (steps) => {
    const { service, holder, signal } = await detached('replicas', job);
    holder.isDisconnected = steps > 1;
    for (let step = 0; step < steps; step++) {
      holder.clock.stall();
      await service.world.advance(9_000 / steps);
      holder.clock.resume();
      if (steps > 1) await service.world.advance(1);
    }
    expect([signal.aborted, signal.reason.message]).toEqual([
      true,
      expect.stringMatching(/event loop was blocked.* \d{4} ms/),
    ]);
    holder.isDisconnected = false;
    await service.runTo(27);
    expect(service.messages('SCHEDULE_INTERRUPTED').join()).toContain('worker thread');
  });

  test('does not blame a block that a renewal has followed', async () => {
    const { service, holder, signal } = await detached('replicas');
    holder.clock.stall();
    await service.runTo(12);
    holder.clock.resume();
    await service.runTo(13);
    holder.isDisconnected = true;
    await service.runTo(22);
    expect(signal.reason.message).toMatch(/within runLeaseMs$/);
  });
});
