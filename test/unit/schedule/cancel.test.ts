import { cancelRun, type ScheduleOptions } from 'raftbeat/schedule';
import { describe, expect, test, vi } from 'vitest';
import { cancelStateOf } from '../../../src/wire/attempts.ts';
import { A } from '../../support/constants.ts';
import { forbidUnhandledRejections } from '../../support/promises.ts';
import { kindsOr } from '../../support/schedules/kinds.ts';
import { fail, hang, iso, untilAborted, wallMs } from '../../support/schedules/schedule-cluster.ts';
import {
  elected,
  fault,
  type Instance,
  type Job,
  type Kind,
  type Service,
} from '../../support/schedules/service.ts';
import { ScheduleRecord, singleNode, storedRun } from '../../support/schedules/stored-state.ts';

forbidUnhandledRejections();

const LEASED = { runLeaseMs: 4_000 };
const at = (seconds: number) => new Date(wallMs(seconds));
const CANCELING = `is canceling the run for ${iso(10)} at an operator's request`;
const ENDED = `will not retry the run for ${iso(10)}, because it was canceled; attempt 1`;

/** Returns a service at 10.5 s, whose first call is `first`. Later calls succeed. */
async function duringRun(kind: Kind, first: Job, options: Partial<ScheduleOptions> = {}) {
  const record = new ScheduleRecord();
  const job = vi.fn<Job>().mockImplementationOnce(first);
  const usesRecord = kind !== 'nodes' || Boolean(options.runLeaseMs);
  const service = (await elected(kind, { record, usesRecord })).add(options, job);
  await service.runTo(10.5);
  const [follower] = service.followers;
  const cancel = (seconds = 10) => service.finish(cancelRun(follower.raft, 'report', at(seconds)));
  const request = (seconds: number) => service.finish(follower.control.runNow({ scheduledAt: at(seconds) }));
  const warnings = () =>
    service.messages('SCHEDULE_INTERRUPTED').map((text) => text.replace(/^\S+ \S+ /, ''));
  const { instance: holder, signal } = service.starts[0]!;
  return { service, record, job, follower, holder, signal, cancel, request, warnings };
}

/** Returns what `on` has said about retrying a run. */
function retryNewsOf({ problems }: Service, on: Instance): string[] {
  const messages = problems.filter(({ instance }) => instance === on).map(({ message }) => message);
  return messages.filter((message) => /will (not )?retry/.test(message));
}

describe.each(kindsOr('nodes'))('on %s, a cancel from a follower', (kind) => {
  test('aborts the job within an election timeout, and the run is neither retried nor lost', async () => {
    const { service, signal, cancel, warnings } = await duringRun(kind, untilAborted);
    await cancel();
    await service.runTo(11.6);
    expect(signal.reason).toMatchObject({ name: 'RaftError', code: 'ABORTED' });
    await cancel();
    await service.runTo(15);
    for (const { faults, status, attempts } of service.instances) {
      expect(faults).toEqual([]);
      expect(status.hasRecentLoss).toBeUndefined();
      expect(attempts).toMatchObject([{ result: 'interrupted', wasCanceled: true }]);
    }
    await service.runTo(21);
    expect(service.ticks).toEqual([10, 20]);
    expect(service.leader.attempts.map(({ wasCanceled }) => wasCanceled)).toEqual([true, undefined]);
    expect(service.codes).toHaveLength(2);
    expect(warnings().sort()).toEqual([
      CANCELING,
      expect.stringContaining(`${ENDED} ended: an operator canceled the run`),
    ]);
  });

  test('drops a waiting retry, and keeps its error', async () => {
    const { service, follower, cancel } = await duringRun(kind, fail, { retryDelaysMs: [3_000] });
    await cancel();
    await service.runTo(15);
    expect(service.ticks).toEqual([10]);
    expect(follower.attempts).toMatchObject([
      { result: 'failed', error: 'mail server is down', wasCanceled: true },
    ]);
    expect(service.leader.faults).toEqual([]);
  });

  test.each([
    ['failed', fail, {}],
    ['timed out', hang, { timeoutMs: 100 }],
  ])('corrects the announced retry of an attempt that has %s, once', async (ending, job, options) => {
    const { service, holder, cancel } = await duringRun(kind, job, { ...options, retryDelaysMs: [5_000] });
    await service.runTo(12);
    expect(service.codes).not.toContain('SCHEDULE_INTERRUPTED');
    await cancel();
    await service.runTo(19);
    expect(retryNewsOf(service, holder)).toEqual([
      expect.stringContaining('will retry'),
      expect.stringContaining(`${ENDED} ${ending}`),
    ]);
  });

  test('corrects the announced retry of a job that fails before its instance reads the cancel', async () => {
    const job: Job = (_, on) => on.work(700).then(fail);
    const { service, holder, signal, cancel } = await duringRun(kind, job, LEASED);
    await cancel();
    await service.runTo(19);
    expect(signal.aborted).toBe(false);
    expect(service.ticks).toEqual([10]);
    expect(retryNewsOf(service, holder)).toEqual([
      expect.stringContaining('will retry'),
      expect.stringContaining(`${ENDED} failed`),
    ]);
  });

  test('corrects the retry that a former leader announced', async () => {
    const { service, holder, cancel } = await duringRun(kind, fail, { retryDelaysMs: [8_000] });
    await service.finish<unknown>(holder.raft.resign());
    await service.runTo(13);
    await cancel();
    await service.runTo(19);
    expect(retryNewsOf(service, holder).at(-1)).toContain(`${ENDED} failed`);
  });

  test('aborts the job even if a manual request has the same time', async () => {
    const { service, follower, signal, cancel, request } = await duringRun(kind, untilAborted);
    await request(10);
    await cancel();
    await service.runTo(15);
    expect(signal.reason).toMatchObject({ code: 'ABORTED' });
    expect(follower.attempts).toMatchObject([{ result: 'interrupted', wasCanceled: true }]);
  });

  test('without a run lease, shows "canceled" after a change of leader, while the job runs on', async () => {
    const { service, follower, holder, cancel } = await duringRun(kind, hang, { runLeaseMs: 0 });
    await cancel();
    await service.finish<unknown>(holder.raft.resign());
    await service.runTo(18);
    expect(follower.attempts.map(cancelStateOf)).toEqual(['canceled']);
    expect(holder.faults).toMatchObject(fault('hung', 'was canceled, but its job has not ended'));
  });

  test('withdraws a waiting request, and leaves the run in progress alone', async () => {
    const { service, follower, signal, cancel, request } = await duringRun(kind, (_, on) => on.work(3_000));
    await request(1);
    await cancel(1);
    await service.runTo(15);
    expect(signal.aborted).toBe(false);
    expect(follower.attempts).toMatchObject([{ scheduledAtMs: wallMs(10), result: 'succeeded' }]);
  });

  test('keeps the run lease and the wait in stop(), and a kill then causes no retry', async () => {
    const { service, follower, holder, signal, cancel, warnings } = await duringRun(kind, hang, LEASED);
    const stopped = vi.fn();
    void holder.process.stop().then(stopped);
    await service.runTo(13);
    await cancel();
    await service.runTo(14.1);
    expect(signal.reason).toMatchObject({ code: 'ABORTED' });
    await service.runTo(22);
    expect(service.ticks).toEqual([10]);
    expect(stopped).not.toHaveBeenCalled();
    service.kill(holder);
    await service.runTo(29);
    expect(service.ticks).toEqual([10, 20]);
    expect(follower.attempts[0]).toMatchObject({ result: 'interrupted', wasCanceled: true });
    expect(warnings()).toEqual([CANCELING, `${ENDED} has no recorded result`]);
  });
});

test.each([
  [1, [10, 1]],
  [10, [10]],
])('a cancel affects a request for %d s only if that is its time', async (seconds, ticks) => {
  const { service, cancel, request } = await duringRun('replicas', untilAborted);
  await request(seconds);
  await cancel();
  await service.runTo(15);
  expect(service.ticks).toEqual(ticks);
});

test('a canceled run that is requested again gets its usual retries', async () => {
  const { service, record, job, cancel, request } = await duringRun('replicas', untilAborted);
  const { writeId } = record.state;
  await cancel();
  expect(record.state.writeId, 'a cancel renews no run lease').toBe(writeId);
  job.mockImplementationOnce(fail);
  await request(10);
  await service.runTo(15);
  expect(service.starts.map(({ attempt }) => attempt)).toEqual([1, 1, 2]);
  expect(record.state).not.toHaveProperty('canceled');
});

test('a job that ignores a cancel is reported as hung, and succeeds when it returns', async () => {
  const { service, holder, cancel } = await duringRun('replicas', (_, on) => on.work(5_000));
  await cancel();
  await service.runTo(11.5);
  expect(holder.faults).toEqual([]);
  await service.runTo(14);
  expect(holder.faults).toEqual(
    fault(
      'hung',
      'If the job cannot be left to finish, first end its child processes and database statements',
    ),
  );
  expect(service.codes).toContain('JOB_NOT_RUNNING');
  await service.runTo(16);
  expect(holder.faults).toEqual([]);
  expect(holder.attempts).toMatchObject([{ result: 'succeeded', wasAborted: true }]);
  expect(service.messages('SCHEDULE_INTERRUPTED').at(-1)).toContain('The run was canceled');
});

test('the timeout of a canceled job still ends the wait in stop()', async () => {
  const { service, record, holder, cancel } = await duringRun('replicas', hang, {
    ...LEASED,
    timeoutMs: 4_000,
  });
  await cancel();
  await service.finish(holder.process.stop());
  expect(record.state.run).toMatchObject({ result: 'timedOut', retryAtMs: null });
  expect(service.codes).not.toContain('JOB_FAILED');
});

test('a job that has timed out is not shown as canceled, because it may still be running', async () => {
  const { service, follower, cancel } = await duringRun('replicas', hang, { timeoutMs: 3_000 });
  await cancel();
  expect(follower.attempts.map(cancelStateOf)).toEqual(['canceling']);
  await service.runTo(15);
  expect(follower.attempts.map(cancelStateOf)).toEqual([null]);
});

test('a cancel after the last attempt has timed out says that the job may still be running', async () => {
  const { service, cancel } = await duringRun('replicas', hang, { timeoutMs: 1_000, maxAttempts: 1 });
  await service.runTo(13);
  await expect(cancel()).rejects.toThrow('has timed out, but its job may still be running');
});

test.each([
  ['succeeded', 3, () => {}],
  ['failed', 3, fail],
  ['failed', 1, fail],
])(
  'a job that has %s before it hears of the cancel keeps its result (maxAttempts: %d)',
  async (result, maxAttempts, end) => {
    const job: Job = (_, on) => on.work(700).then(end);
    const { service, holder, signal, cancel } = await duringRun('replicas', job, { maxAttempts });
    await cancel();
    await service.runTo(15);
    expect(signal.aborted).toBe(false);
    expect(holder.attempts).toMatchObject([{ result, wasCanceled: true }]);
    expect(holder.faults).toEqual([]);
  },
);

test('a last attempt that fails before it hears of the cancel has no retry to correct', async () => {
  const job: Job = (_, on) => on.work(700).then(fail);
  const { service, cancel, warnings } = await duringRun('replicas', job, { maxAttempts: 1 });
  await cancel();
  await service.runTo(15);
  expect(warnings()).toEqual([CANCELING]);
});

test.each(['deletion', 'restore'])(
  'a cancel that has reached its job outlasts a %s of the state',
  async (event) => {
    const { service, record, cancel } = await duringRun(
      'replicas',
      (_, on) => on.work(4_000).then(fail),
      LEASED,
    );
    const backup = record.value;
    await cancel();
    await service.runTo(12.5);
    record.value = event === 'restore' ? backup : null;
    await service.runTo(18);
    expect(service.ticks).toEqual([10]);
    expect(service.leader.faults).toEqual([]);
  },
);

test('an instance that reads the cancel of its claim does not call the job', async () => {
  const job = vi.fn();
  const { cluster, record } = singleNode({}, job);
  await cluster.start();
  await cluster.advance(9_000 - cluster.world.now);
  const swap = vi.spyOn(record, 'swap').mockImplementationOnce(async (_, next) => {
    record.value = next;
    record.edit({ writeId: record.state.writeId, canceled: record.state.run?.attemptId });
    throw new Error('the reply was lost');
  });
  await cluster.advance(5_000);
  expect(job).not.toHaveBeenCalled();
  expect(swap).toHaveBeenCalledTimes(2);
  expect(record.state.run).toMatchObject({ result: 'interrupted', attempt: 1, retryAtMs: null });
  expect(cluster.warned('SCHEDULE_INTERRUPTED')).toEqual([expect.stringContaining(`${ENDED} did not start`)]);
});

describe('if the stored state has a retry despite a cancel', () => {
  const run = storedRun(0, { result: 'failed', retryAtMs: wallMs(3) });

  test.each([
    ['other', 0],
    ['an earlier attempt', 1],
  ])('a cancel of %j leads to %d calls', async (canceled, calls) => {
    const job = vi.fn();
    const { cluster, record } = singleNode({}, job, new ScheduleRecord().edit({ run, canceled }));
    await cluster.start();
    await cluster.advance(5_000);
    expect(job).toHaveBeenCalledTimes(calls);
    expect(record.state.loss).toBeUndefined();
  });

  test('a second cancel drops it', async () => {
    const { cluster, record } = singleNode(
      {},
      undefined,
      new ScheduleRecord().edit({ run, canceled: 'other' }),
    );
    await cluster.world.settle(cancelRun(cluster.node(A), 'report', at(0)), 1_000);
    expect(record.state.run?.retryAtMs).toBeNull();
  });
});

test('a wrong name or time is rejected, and changes nothing', async () => {
  const { service, record, follower, cancel, request } = await duringRun('replicas', (_, on) =>
    on.work(2_000),
  );
  await request(1);
  const before = record.value;
  await expect(cancel(20)).rejects.toMatchObject({
    code: 'BUSY',
    message: `schedule "report" has no running or waiting run for ${iso(20)}, so nothing was canceled; the run for ${iso(10)} is unfinished; a manual run for ${iso(1)} is waiting`,
  });
  await expect(cancelRun(follower.raft, 'reprot', at(10))).rejects.toThrow('got "reprot"');
  await expect(cancelRun({} as never, 'report', at(10))).rejects.toThrow('raft: expected a RaftNode');
  for (const time of [undefined, iso(10), wallMs(10), new Date(Number.NaN)])
    await expect(cancelRun(follower.raft, 'report', time as Date)).rejects.toThrow(
      'scheduledAt: expected a valid Date',
    );
  expect(record.value).toBe(before);
  await service.runTo(14);
  await expect(cancel(1)).rejects.toThrow(/the run for \S+ has ended$/);
  expect(service.codes).toEqual([]);
});

test('a schedule that has never run has nothing to cancel', async () => {
  const service = (await elected('replicas')).add();
  await expect(service.finish(cancelRun(service.leader.raft, 'report', at(0)))).rejects.toThrow(
    /nothing was canceled$/,
  );
});

test('after its waiting retry is canceled, a leader starts the next run without a write conflict', async () => {
  const { service, holder, cancel } = await duringRun('nodes', fail, { retryDelaysMs: [60_000] });
  await cancel();
  await service.runTo(21);
  expect(service.ticks).toEqual([10, 20]);
  expect(holder.process.metrics()).not.toHaveProperty('writes.CONFLICT');
});
