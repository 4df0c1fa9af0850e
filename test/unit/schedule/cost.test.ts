import { MemoryRecord } from 'raftbeat/testing';
import { expect, test, vi } from 'vitest';
import { JobRunner } from '../../../src/runtime/jobs/job-runner.ts';
import { RunningJobs } from '../../../src/runtime/jobs/running-jobs.ts';
import { Runner } from '../../../src/schedule/running/runner.ts';
import { A, B, C } from '../../support/constants.ts';
import { fail, hang, ScheduleCluster } from '../../support/schedules/schedule-cluster.ts';
import { slowTest } from '../../support/sweeps.ts';

test('a schedule tracks the async context only while a run is in progress', async () => {
  const cluster = new ScheduleCluster();
  const run = vi.spyOn(RunningJobs.prototype, 'run');
  void cluster.add();
  await cluster.runTo(9);
  expect(run).not.toHaveBeenCalled();
  await cluster.runTo(11);
  // Both a handover and a stop track the run.
  expect(run.mock.settledResults).toMatchObject([{ type: 'fulfilled' }, { type: 'fulfilled' }]);
  run.mockRestore();
});

test('a registry write does not make the followers check their idle schedules', async () => {
  const cluster = new ScheduleCluster([A, B, C]);
  void cluster.add();
  await cluster.runTo(12);
  const fault = vi.spyOn(Runner.prototype, 'fault');
  const isIdle = vi.spyOn(Runner.prototype, 'isIdle', 'get');
  await cluster.finish(cluster.leader.node.publish('key', 1));
  expect([fault.mock.calls, isIdle.mock.calls]).toEqual([[], []]);
  vi.restoreAllMocks();
});

test('a follower reports a hung run to the leader, although the schedule was idle at earlier heartbeats', async () => {
  const cluster = new ScheduleCluster([A, B, C], { handoverMs: 200 });
  void cluster.add({ maxAttempts: 1, runLeaseMs: 0 }, hang);
  await cluster.runTo(5);
  await cluster.finish(cluster.leader.node.resign());
  await cluster.runTo(11);
  const reports = vi.spyOn(JobRunner.prototype, 'shouldAvoidLeadership', 'get');
  await cluster.finish(cluster.leader.node.resign());
  await cluster.runTo(11.9);
  expect(reports).not.toHaveReturnedWith(true);
  await cluster.runTo(13);
  expect(reports).toHaveReturnedWith(true);
  reports.mockRestore();
});

slowTest(
  'when many schedules are due at once, their jobs start over several event loop iterations',
  async () => {
    const cluster = new ScheduleCluster();
    const { host } = cluster.peer(A);
    const now = host.now.bind(host);
    const afterMail = vi.spyOn(host, 'afterMail');
    const startsPerTurn = new Map<number, number>();
    // Advance the host's clock by a millisecond per job, to simulate CPU time.
    host.now = () => now() + cluster.attempts.length;
    for (let at = 0; at < 100; at++)
      void cluster.add({ name: `tenant ${at}` }, () => {
        const turn = afterMail.mock.calls.length;
        startsPerTurn.set(turn, (startsPerTurn.get(turn) ?? 0) + 1);
      });
    await cluster.runTo(11);
    expect(cluster.attempts).toHaveLength(100);
    expect(Math.max(...startsPerTurn.values())).toBeLessThanOrEqual(6);
  },
);

slowTest(
  'when a shared record contains more than 500 schedules, the node warns once and polls less often',
  async () => {
    const cluster = new ScheduleCluster();
    const record = new MemoryRecord();
    const add = (at: number) => void cluster.add({ name: `tenant ${at}`.padEnd(40), cron: '@daily', record });
    for (let at = 0; at < 500; at++) add(at);
    await cluster.runTo(2);
    expect(cluster.warned('LARGE_RECORD')).toEqual([]);
    for (const at of [500, 501]) {
      add(at);
      await cluster.advance(2_000);
    }
    expect(cluster.warned('LARGE_RECORD')).toEqual([expect.stringMatching(/501 schedules.*at most 500/)]);
    const read = vi.spyOn(record, 'read');
    await cluster.advance(100_000);
    expect(read.mock.calls.length).toBeCloseTo(1e7 / (record.value?.length ?? 0), -0.5);
  },
);

slowTest('the health report lists at most 100 failing schedules', async () => {
  const cluster = new ScheduleCluster();
  for (let at = 0; at < 110; at++) void cluster.add({ name: `tenant ${at}`, maxAttempts: 1 }, fail);
  await cluster.runTo(11);
  expect(cluster.node(A).metrics().health.jobFaults).toHaveLength(100);
});

slowTest('runs that wait for a retry do not push a lost run out of the health report', async () => {
  const cluster = new ScheduleCluster();
  for (let at = 0; at < 110; at++) void cluster.add({ name: `tenant ${at}`, retryDelaysMs: [5_000] }, fail);
  void cluster.add({ maxAttempts: 1 }, fail);
  await cluster.runTo(11);
  expect(cluster.faults()[0]).toMatchObject({ state: 'failed', schedule: 'report' });
});
