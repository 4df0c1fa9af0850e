import { describe, expect, test } from 'vitest';
import { A, B } from '../../support/constants.ts';
import { giveJobs } from '../../support/jobs/clusters.ts';
import { forbidUnhandledRejections, gate } from '../../support/promises.ts';
import { kindsOr } from '../../support/schedules/kinds.ts';
import { hang, iso, ScheduleCluster } from '../../support/schedules/schedule-cluster.ts';
import { EVERY_MINUTE, elected, fault } from '../../support/schedules/service.ts';
import { singleNode } from '../../support/schedules/stored-state.ts';
import { slowTest } from '../../support/sweeps.ts';

forbidUnhandledRejections();

describe.each(kindsOr('replicas'))('for schedules on %s,', (kind) => {
  describe('an attempt that does not end', () => {
    slowTest('is reported as hung after its timeout, and causes a warning every minute', async () => {
      const service = await elected(kind);
      const stuck = gate();
      service.add({ ...EVERY_MINUTE, timeoutMs: 500 }, () => service.starts.length === 1 && stuck.shut);
      await service.runTo(41);
      expect(service.messages('JOB_FAILED')).toEqual([expect.stringContaining('once the job has returned')]);
      expect(service.leader.faults).toMatchObject(fault('retrying', 'timed out'));
      await service.runTo(42);
      expect(service.leader.faults).toMatchObject(fault('hung', iso(40)));
      await service.runTo(110);
      expect(service.messages('JOB_NOT_RUNNING')).toHaveLength(2);
      stuck.open();
      await service.runTo(112);
      expect([service.ticks, service.instances.flatMap(({ faults }) => faults)]).toEqual([[40, 40, 100], []]);
    });

    slowTest.each(['resigns', 'aborts the schedule'])(
      'is still reported as hung after the node running the job %s',
      async (how) => {
        const service = await elected(kind);
        const { leader } = service;
        const cancel = new AbortController();
        service.add(
          { ...EVERY_MINUTE, signal: cancel.signal, runLeaseMs: 0 },
          (_, instance) => instance === leader && hang(),
        );
        await service.runTo(41);
        if (how === 'resigns') await service.finish<unknown>(leader.raft.resign());
        else cancel.abort();
        await service.runTo(170);
        expect(leader.faults).toMatchObject(fault('hung', 'has not ended'));
        expect(service.messages('JOB_NOT_RUNNING')).toEqual(Array(3).fill(expect.stringContaining(iso(40))));
      },
    );

    slowTest('is reported once the next run is overdue, even without `timeoutMs`', async () => {
      const service = await elected(kind);
      service.add({}, hang);
      await service.runTo(24);
      expect(service.codes).toEqual([]);
      await service.runTo(60);
      expect(service.messages('SCHEDULE_OVERDUE')).toEqual([
        expect.stringContaining(`${iso(20)}; the previous run has not ended`),
      ]);
      expect(service.leader.faults).toMatchObject(fault('retrying', iso(20)));
    });

    test('is reported by a follower if the next leader has not registered the schedule', async () => {
      const service = await elected(kind);
      giveJobs(service.instances.map(({ raft }) => raft));
      const { leader } = service;
      void leader.add({ ...EVERY_MINUTE, runLeaseMs: 0 }, hang);
      await service.runTo(41);
      service.kill(leader);
      await service.runTo(45);
      void service.followers[0].add({ ...EVERY_MINUTE, runLeaseMs: 0 });
      await service.runTo(60);
      expect(service.messages('SCHEDULE_OVERDUE')).toEqual([expect.stringContaining(iso(40))]);
    });
  });
});

test('if a job times out and keeps running, it counts as hung one election timeout later, even if `handoverMs` is shorter', async () => {
  const cluster = new ScheduleCluster([A], { handoverMs: 200 });
  void cluster.add({ timeoutMs: 500 }, hang);
  await cluster.runTo(11.499);
  expect(cluster.faults()).toMatchObject(fault('retrying', 'timed out'));
  await cluster.runTo(11.5);
  expect(cluster.faults()).toMatchObject(fault('hung', `${iso(10)} has not ended`));
});

test('when a job hangs on its last attempt, the run is reported as hung, not as failed', async () => {
  const { cluster } = singleNode({ timeoutMs: 500, maxAttempts: 1 }, hang);
  await cluster.runTo(12);
  expect(cluster.faults()).toMatchObject([{ state: 'hung' }]);
});

describe('a former leader whose job still hangs', () => {
  /** Starts the job at 10 s. The job counts as hung four seconds after its signal is aborted. */
  async function hanging() {
    const cluster = new ScheduleCluster([A, B], {
      leaderTimeoutMs: 4_000,
      heartbeatMs: 1_000,
      handoverMs: 1_000,
    });
    const { leader } = await cluster.elect();
    giveJobs(cluster.peers.map(({ node }) => node));
    void cluster.add({ runLeaseMs: 0 }, hang, [leader]);
    await cluster.runTo(11);
    return { cluster, leader };
  }

  test('waits for `handoverMs` after it detects the hang, and then warns once a minute', async () => {
    const { cluster, leader } = await hanging();
    await cluster.finish(leader.node.resign());
    const counts: number[] = [];
    for (const seconds of [15.9, 16, 75.9, 76]) {
      await cluster.runTo(seconds);
      counts.push(cluster.warned('JOB_NOT_RUNNING').length);
    }
    expect(counts).toEqual([0, 1, 1, 2]);
  });

  test('warns a minute later if it knows of no leader, and meanwhile lists the hung job in its health report', async () => {
    const { cluster, leader } = await hanging();
    cluster.network.isolate(leader.ip);
    await cluster.runTo(25);
    expect(cluster.faults(leader)).toMatchObject([{ state: 'hung' }]);
    expect(cluster.warned('JOB_NOT_RUNNING')).toEqual([]);
    await cluster.runTo(81);
    expect(cluster.warned('JOB_NOT_RUNNING')).toHaveLength(1);
  });
});
