import type { RaftNode } from 'raftbeat';
import { controlSchedule } from 'raftbeat/schedule';
import { describe, expect, test, vi } from 'vitest';
import { A, B, C } from '../../support/constants.ts';
import { giveJobs } from '../../support/jobs/clusters.ts';
import { forbidUnhandledRejections, gate } from '../../support/promises.ts';
import { fail, hang, iso, ScheduleCluster, wallMs } from '../../support/schedules/schedule-cluster.ts';
import { elected, FAILOVER_MS, fault, KINDS } from '../../support/schedules/service.ts';
import { ScheduleRecord, singleNode, storedRun } from '../../support/schedules/stored-state.ts';

forbidUnhandledRejections();

describe('when the leader has not registered a schedule, a follower', () => {
  /**
   * Registers the schedule on one follower after a second. In this cluster, `failoverMs` is five seconds.
   */
  async function onFollower(members = [A, B]) {
    const cluster = new ScheduleCluster(members, { registry: false, handoverMs: 1_000 });
    const { leader, followers } = await cluster.elect();
    giveJobs(cluster.peers.map(({ node }) => node));
    const record = new ScheduleRecord();
    await cluster.runTo(1);
    void cluster.add({ record, runLeaseMs: 0 }, undefined, [followers[0]]);
    return { cluster, record, leader, follower: followers[0], other: followers[1] };
  }

  test('warns when a run is late by 1.25 times `failoverMs`', async () => {
    const { cluster, record, follower } = await onFollower();
    // Unrelated writes wake the follower, but must not change when it warns.
    for (const seconds of [8.5, 12.5]) {
      await cluster.runTo(seconds);
      record.edit();
    }
    await cluster.runTo(16.2);
    expect(cluster.warned('SCHEDULE_OVERDUE')).toEqual([]);
    await cluster.runTo(16.25);
    expect(cluster.faults(follower)).toMatchObject(fault('retrying', `${iso(10)}; the leader lacks`));
    await cluster.runTo(22);
    expect(cluster.warned('SCHEDULE_OVERDUE')).toHaveLength(1);
    expect(cluster.faults(follower)).toHaveLength(1);
    record.edit({ cursorMs: wallMs(20), run: storedRun(20) });
    await cluster.runTo(23.5);
    expect(cluster.faults(follower)).toEqual([]);
  });

  test('repeats the warning every minute, and keeps the fault in between', async () => {
    const { cluster, follower } = await onFollower();
    await cluster.runTo(76.2);
    expect([cluster.warned('SCHEDULE_OVERDUE').length, cluster.faults(follower).length]).toEqual([1, 1]);
    await cluster.runTo(76.3);
    expect(cluster.warned('SCHEDULE_OVERDUE')).toHaveLength(2);
  });

  test("does not report a run as overdue if the run started after the follower's last poll", async () => {
    const { cluster, record } = await onFollower();
    await cluster.runTo(16.1);
    record.edit({ cursorMs: wallMs(10), run: storedRun(10) });
    await cluster.runTo(17);
    expect(cluster.warned('SCHEDULE_OVERDUE')).toEqual([]);
  });

  test('that cannot read the schedule state warns that an overdue run may already have started', async () => {
    const { cluster, record } = await onFollower();
    vi.spyOn(record, 'read').mockRejectedValue(new Error('ECONNREFUSED'));
    await cluster.runTo(17);
    expect(cluster.warned('SCHEDULE_OVERDUE')).toEqual([
      expect.stringMatching(/may have started.*ECONNREFUSED/),
    ]);
  });

  test.each([
    ['warns about an attempt that a former leader left running', (term: number) => term - 1, 1],
    ['does not warn about an attempt that the current leader is running', (term: number) => term, 0],
    ['does not warn about a running attempt that has no stored term', () => undefined, 0],
  ])('%s', async (_, termOf, warnings) => {
    const { cluster, record, leader } = await onFollower();
    record.edit({ run: storedRun(0, { result: 'running', term: termOf(leader.node.term) }) });
    await cluster.runTo(7);
    expect(cluster.warned('SCHEDULE_OVERDUE')).toEqual(
      Array(warnings).fill(expect.stringContaining('the leader lacks this schedule')),
    );
  });

  test.each(['attempt', 'leader'])(
    'postpones the "overdue" warning after seeing a new %s',
    async (change) => {
      const { cluster, record, leader, other } = await onFollower(change === 'leader' ? [A, B, C] : [A, B]);
      const run = storedRun(0, { result: 'failed', retryAtMs: wallMs(-2) });
      record.edit({ run });
      await cluster.runTo(2.5);
      if (change === 'leader') await cluster.finish(leader.node.resign(other.ip));
      else record.edit({ run: { ...run, attempt: 2 } });
      await cluster.runTo(7);
      expect(cluster.warned('SCHEDULE_OVERDUE')).toEqual([]);
      await cluster.runTo(8.5);
      expect(cluster.warned('SCHEDULE_OVERDUE')).toHaveLength(1);
    },
  );

  test.each([
    [10, `run for ${iso(10)};`],
    [21, `runs from ${iso(10)} through ${iso(20)};`],
  ])('reports the skipped runs once the leader does register it (after %d s)', async (seconds, runs) => {
    const { cluster, record, leader, follower } = await onFollower();
    await cluster.runTo(seconds);
    void cluster.add({ record }, undefined, [leader]);
    await cluster.advance(2_000);
    expect(cluster.warned('SCHEDULE_SKIPPED')).toEqual([expect.stringContaining(runs)]);
    expect(cluster.faults(follower)).toMatchObject(fault('failed', runs));
    await cluster.finish(controlSchedule(leader.node, 'report').runNow());
    await cluster.advance(2_000);
    expect(cluster.faults(follower)).toEqual([]);
  });
});

test("the leader's health report shows a problem while a due run waits for the previous run to end", async () => {
  const job = gate();
  const { cluster } = singleNode({}, () => job.shut);
  await cluster.runTo(27);
  expect(cluster.faults()).toMatchObject(fault('retrying', `${iso(20)}; the previous run has not ended`));
  job.open();
  await cluster.runTo(28);
  expect([cluster.ticks(), cluster.faults()]).toEqual([[10, 20], []]);
});

describe.each(KINDS)('on %s,', (kind) => {
  test('the warning about a run that hangs is repeated every minute, until that run ends', async () => {
    const job = gate();
    const service = (await elected(kind)).add({}, () => job.shut);
    await service.runTo(150);
    job.open();
    await service.runTo(220);
    const warnings = service.problems.filter(({ code }) => code === 'SCHEDULE_OVERDUE');
    expect(warnings.map(({ at }) => Math.floor(at / 1_000))).toEqual([26, 86, 146]);
  });

  test('without a logger or a listener, each repetition is printed', async () => {
    const print = vi.spyOn(console, 'error').mockImplementation(() => {});
    const service = (await elected(kind)).add({}, hang);
    for (const { process } of service.instances) (process as RaftNode).removeAllListeners('warning');
    await service.runTo(150);
    expect(print.mock.calls.filter(([line]) => line.includes('SCHEDULE_OVERDUE'))).toHaveLength(3);
  });

  test.each([undefined, 20_000])(
    'a run that waits behind a slow retry is reported as overdue (runLeaseMs: %s)',
    async (runLeaseMs) => {
      const service = await elected(kind, { usesRecord: kind !== 'nodes' || runLeaseMs !== undefined });
      const retry = gate();
      service.add({ runLeaseMs }, ({ attempt }) => (attempt === 1 ? fail() : retry.shut));
      await service.runTo(20 + FAILOVER_MS / 1_000);
      expect([service.ticks, service.messages('SCHEDULE_OVERDUE')]).toEqual([[10, 10], []]);
      await service.runTo(27);
      const text = `${iso(20)}; the previous run has not ended`;
      expect(service.messages('SCHEDULE_OVERDUE')).toEqual([expect.stringContaining(text)]);
      expect(service.leader.faults).toMatchObject(fault('retrying', text));
      retry.open();
      await service.runTo(27.5);
      expect(service.ticks).toEqual([10, 10, 20]);
    },
  );
});
