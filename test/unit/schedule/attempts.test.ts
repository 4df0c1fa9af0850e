import { MemoryRecord } from 'raftbeat/testing';
import { describe, expect, test, vi } from 'vitest';
import { A, B, C } from '../../support/constants.ts';
import { forbidUnhandledRejections } from '../../support/promises.ts';
import {
  delay,
  EVERY_SECOND,
  fail,
  HOUR,
  hang,
  iso,
  ScheduleCluster,
  START,
  wallMs,
} from '../../support/schedules/schedule-cluster.ts';
import { ScheduleRecord, singleNode, storedRun } from '../../support/schedules/stored-state.ts';
import { slowTest } from '../../support/sweeps.ts';

forbidUnhandledRejections();

describe.each(['the registry', 'a record'])('a schedule with its state in %s', (place) => {
  const setUp = () => ({
    cluster: new ScheduleCluster([A, B, C]),
    record: place === 'a record' ? new MemoryRecord() : undefined,
  });

  test('runs on the leader, shows the result on every node, and leaves no timer behind', async () => {
    const { cluster, record } = setUp();
    const done = cluster.add({ record });
    await cluster.runTo(12);
    expect(cluster.attempts).toMatchObject([
      { ip: cluster.leader.ip, attempt: 1, fencingToken: cluster.leader.node.term },
    ]);
    for (const { node } of cluster.peers)
      expect(node.metrics().schedules).toMatchObject([
        {
          name: 'report',
          lastRun: { scheduledAtMs: START + 10_000, result: 'succeeded' },
          lastSuccessAtMs: START + (cluster.attempts[0]?.at ?? 0),
          nextRunAtMs: START + 20_000,
        },
      ]);
    await cluster.finish(Promise.all([done, ...cluster.peers.map(({ node }) => node.stop())]));
    expect(cluster.peers.map(({ host }) => host.timers)).toEqual([0, 0, 0]);
  });

  test('records a run that finishes during a graceful shutdown', async () => {
    const { cluster, record } = setUp();
    void cluster.add({ record }, (_, peer) => delay(peer, 3_000));
    await cluster.runTo(11);
    await cluster.finish(cluster.leader.node.stop());
    await cluster.runTo(21);
    expect(cluster.ticks()).toEqual([10, 20]);
    expect(cluster.errorCodes).toEqual([]);
  });

  test.each([
    ['gives up on', 1, [10, 20], ['JOB_FAILED']],
    ['retries', 3, [10, 10, 20], []],
  ])('%s a run interrupted by a leader crash (maxAttempts: %d)', async (_, maxAttempts, ticks, errors) => {
    const { cluster, record } = setUp();
    void cluster.add({ record, maxAttempts, runLeaseMs: 0 }, (_, { host }) => {
      if (cluster.attempts.length > 1) return;
      host.stall();
      return hang();
    });
    await cluster.runTo(21);
    expect(cluster.ticks()).toEqual(ticks);
    expect(cluster.errorCodes).toEqual(errors);
    expect(cluster.warned('SCHEDULE_INTERRUPTED')).toHaveLength(ticks.length - 2);
  });

  slowTest(
    "repeats a run exactly once if the job blocks the event loop until the leader's lease expires",
    async () => {
      const { cluster, record } = setUp();
      const outside = cluster.world.host();
      void cluster.add({ record, cron: '25 * * * * *', runLeaseMs: 0 }, (_, peer) => {
        peer.host.stall();
        outside.setTimer(() => peer.host.resume(), 4_000);
        return delay(peer, 1);
      });
      await cluster.runTo(25);
      expect(cluster.ticks()).toEqual([5, 5]);
      expect(cluster.leader.node.metrics().schedules?.[0]?.lastRun?.result).toBe('succeeded');
    },
  );
});

test('a schedule with maxAttempts retries a failing run with exponential backoff, and reports each failure', async () => {
  const cluster = new ScheduleCluster();
  void cluster.add({ maxAttempts: 3 }, fail);
  await cluster.runTo(20);
  expect(cluster.ticks()).toEqual([10, 10, 10, 20]);
  expect(cluster.attempts.map(({ attempt, at }) => `${attempt}@${at}`)).toEqual([
    '1@10000',
    '2@11000',
    '3@13000',
    '1@20000',
  ]);
  expect(cluster.errorCodes).toEqual(Array(4).fill('JOB_FAILED'));
  expect(cluster.peer(A).errors[2]).toMatchObject({
    message: expect.stringContaining('gave up'),
    cause: { message: 'mail server is down' },
  });
});

test('a schedule cancels a planned retry when a deploy lowers maxAttempts', async () => {
  const cluster = new ScheduleCluster();
  void cluster.add({}, fail);
  await cluster.runTo(10.5);
  await cluster.restart(0);
  void cluster.add({ maxAttempts: 1 });
  await cluster.runTo(21);
  expect(cluster.ticks()).toEqual([10, 20]);
});

test('when a job times out, the schedule reports the timeout at once, but retries only after the job ends', async () => {
  const cluster = new ScheduleCluster();
  void cluster.add({ timeoutMs: 500 }, ({ attempt }, peer) => attempt === 1 && delay(peer, 6_000));
  await cluster.runTo(10.5);
  expect(cluster.attempts[0]?.signal.reason).toMatchObject({ code: 'TIMEOUT' });
  expect(cluster.peer(A).errors).toMatchObject([{ code: 'JOB_FAILED', cause: { code: 'TIMEOUT' } }]);
  expect(cluster.node(A).metrics().schedules?.[0]?.lastRun?.result).toBe('timedOut');
  await cluster.runTo(19);
  expect(cluster.attempts.map(({ at }) => at)).toEqual([10_000, 16_000]);
  expect(cluster.attempts[1]?.signal.aborted).toBe(false);
});

test("without a run lease, when the leader's lease expires while its process is paused, the job's `signal.aborted` is true even before the process resumes", async () => {
  const cluster = new ScheduleCluster([A, B, C]);
  void cluster.add({ cron: EVERY_SECOND, runLeaseMs: 0 }, hang);
  await cluster.runTo(3);
  cluster.leader.host.stall();
  await cluster.runTo(4);
  expect(cluster.attempts[0]?.signal.aborted).toBe(true);
});

slowTest('failing and hanging schedules affect neither leadership nor other schedules', async () => {
  const cluster = new ScheduleCluster([A, B, C], { handoverMs: 200 });
  void cluster.add({ name: 'fails', cron: EVERY_SECOND }, fail);
  void cluster.add({ name: 'hangs', cron: EVERY_SECOND }, hang);
  void cluster.add({ cron: '*/2 * * * * *' });
  await cluster.runTo(4.5);
  // Move leadership away and back, so that the node becomes the leader while its old run still hangs.
  const { node } = cluster.leader;
  await cluster.finish(node.resign());
  await cluster.advance(100);
  await cluster.finish(cluster.leader.node.resign(node.ip));
  await cluster.advance(100);
  const { term } = node;
  await cluster.runTo(15);
  expect(node.fencingToken).toBe(term);
  expect(cluster.ticks()).toEqual([2, 4, 6, 8, 10, 12, 14]);
  expect(cluster.ticks('hangs')).toHaveLength(1);
});

test('when a shutdown aborts a job and the job throws, the run is retried after the restart', async () => {
  const cluster = new ScheduleCluster();
  const aborted: number[] = [];
  void cluster.add({ runLeaseMs: 0 }, ({ signal }) => {
    const count = cluster.attempts.length;
    signal.addEventListener('abort', () => aborted.push(count));
    return (
      count === 2 && new Promise((_, reject) => signal.addEventListener('abort', () => reject(signal.reason)))
    );
  });
  await cluster.runTo(21);
  await cluster.restart(0);
  void cluster.add();
  await cluster.runTo(25);
  // Only the second attempt, which was running at the shutdown, may receive the `abort` event. If a finished
  // attempt also received the event, that would indicate a memory leak.
  expect(aborted).toEqual([2]);
  expect(cluster.ticks()).toEqual([10, 20, 20]);
  expect(cluster.warned('SCHEDULE_INTERRUPTED')).toHaveLength(1);
  expect(cluster.errorCodes).toEqual([]);
});

test.each([
  ['throws', 2, fail, `will retry the run for ${iso(10)}; attempt 1 of 2 failed: mail server is down`],
  ['times out', 2, hang, `will retry the run for ${iso(10)} once the job has returned; attempt 1 of 2`],
  ['times out', 1, hang, `gave up on the run for ${iso(10)}; attempt 1 of 1 failed: timed out`],
])(
  'when a job %s, the error says whether the run will be retried (maxAttempts: %d)',
  async (_, maxAttempts, job, text) => {
    const { cluster } = singleNode({ maxAttempts, timeoutMs: 100 }, job);
    await cluster.runTo(10.5);
    expect(cluster.errorMessages).toEqual([expect.stringContaining(text)]);
  },
);

test('when a process pause outlasts the leader lease, the running job is aborted without a timeout error', async () => {
  const cluster = new ScheduleCluster([A, B], { registry: false });
  const { leader } = await cluster.elect();
  const record = new ScheduleRecord().edit({ cursorMs: wallMs(-10) });
  const stall = () => {
    leader.host.stall();
    return hang();
  };
  void cluster.add({ record, timeoutMs: 1, runLeaseMs: 0 }, stall, [leader]);
  await cluster.runTo(2);
  leader.host.resume();
  await cluster.runTo(2.1);
  expect([cluster.attempts[0]?.signal.aborted, cluster.errorCodes]).toEqual([true, []]);
});

test('if the stored retry time is an hour in the future, the retry still runs after the normal backoff', async () => {
  const run = storedRun(0, { result: 'failed', retryAtMs: START + HOUR });
  const { cluster } = singleNode({}, undefined, new ScheduleRecord().edit({ run }));
  await cluster.runTo(2);
  expect(cluster.attempts).toMatchObject([{ attempt: 2, at: 1_000 }]);
});

test("if a node is re-elected while marking a run as started, the attempt gets the new term's fencing token", async () => {
  const cluster = new ScheduleCluster([A, B], { registry: false, handoverMs: 200 });
  const { leader, followers } = await cluster.elect();
  const record = new ScheduleRecord().edit({ cursorMs: wallMs(-10) });
  vi.spyOn(record, 'swap').mockImplementationOnce((...args) =>
    delay(leader, 2_000).then(() => record.swap(...args)),
  );
  void cluster.add({ record }, hang, [leader]);
  for (const { node } of [leader, followers[0]]) {
    await cluster.advance(300);
    await cluster.finish(node.resign());
  }
  await cluster.runTo(4);
  expect(cluster.attempts).toMatchObject([{ attempt: 1, fencingToken: record.state.run?.term }]);
});
