import type { RaftNode } from 'raftbeat';
import type { SharedRecord } from 'raftbeat/replicas';
import type { ScheduleOptions } from 'raftbeat/schedule';
import { describe, expect, test, vi } from 'vitest';
import { L } from '../../support/constants.ts';
import { giveJobs } from '../../support/jobs/clusters.ts';
import { forbidUnhandledRejections } from '../../support/promises.ts';
import { fail, hang, iso } from '../../support/schedules/schedule-cluster.ts';
import {
  EVERY_MINUTE,
  elected,
  fault,
  HANDOVER_MS,
  type Instance,
  KINDS,
  type Service,
} from '../../support/schedules/service.ts';

forbidUnhandledRejections();

const SETUPS = [
  { kind: 'nodes', usesRecord: false },
  ...KINDS.map((kind) => ({ kind, usesRecord: true })),
] as const;

/** A replica cannot choose its successor, so this may take several handovers. */
async function elect(service: Service, instance: Instance): Promise<void> {
  for (let round = 0; round < 10 && service.leader !== instance; round++) {
    await service.finish((service.leader.raft as RaftNode).resign(instance.ip));
    await service.world.until(() => service.leader !== undefined, 10 * L);
    await service.world.advance(L / 2);
  }
  expect(service.leader.ip).toBe(instance.ip);
}

describe.each(SETUPS)('on $kind with usesRecord: $usesRecord, a former leader', ({ kind, usesRecord }) => {
  /**
   * Only the leader has the schedule. It stops getting replies just before its run for 40 s ends or times out. The
   * result is stored, and the instance sees that, but it can read nothing else. It has given up at 65 s.
   */
  async function withoutReplies(options: Partial<ScheduleOptions> = {}, job = (): unknown => undefined) {
    const service = await elected(kind, { usesRecord });
    giveJobs(service.instances.map(({ raft }) => raft));
    const former = service.leader;
    void former.add({ ...EVERY_MINUTE, runLeaseMs: 0, ...options }, () => former.work(500).then(job));
    await service.runTo(40.49);
    let heal = service.dropRepliesTo(former);
    await service.runTo(60);
    // Heartbeats show the next leader, and a result in the registry. With a record, only one poll gets through.
    if (former.record !== undefined) {
      heal();
      const read = vi.spyOn(former.record, 'read').mockImplementation(fail);
      read.mockResolvedValueOnce(service.record.value);
      heal = () => read.mockRestore();
    }
    await service.runTo(65);
    expect(former.status.lastRun?.result).not.toBe('running');
    return { service, former, heal };
  }

  test('reports once that it could not record a result, although it keeps trying to read it', async () => {
    const { service } = await withoutReplies();
    await service.runTo(150);
    expect(service.unrecorded).toHaveLength(1);
  });

  test('reports an overdue run while it cannot read', async () => {
    const { service, former } = await withoutReplies();
    await service.runTo(130);
    const overdue = `is overdue with the run for ${iso(100)}`;
    expect(service.messages('SCHEDULE_OVERDUE').filter((text) => text.includes(overdue))).toHaveLength(1);
    expect(former.faults).toMatchObject(fault('retrying', overdue));
  });

  test('keeps reporting its hung job while it cannot read', async () => {
    const { service, former } = await withoutReplies({ timeoutMs: 500 }, hang);
    const earlier = service.messages('JOB_NOT_RUNNING').length;
    await service.runTo(200);
    expect(service.messages('JOB_NOT_RUNNING').length).toBeGreaterThan(earlier);
    expect(former.faults).toMatchObject(fault('hung', iso(40)));
  });

  test.each([
    ['a re-election', false],
    ['a reload', true],
  ])('reports a second lost result after %s', async (_, reloads) => {
    const reload = new AbortController();
    const { service, former, heal } = await withoutReplies({ signal: reload.signal });
    if (reloads) {
      reload.abort();
      void former.add({ ...EVERY_MINUTE, runLeaseMs: 0 }, () => former.work(500));
    }
    await service.runTo(75);
    heal();
    await service.runTo(80);
    await elect(service, former);
    await service.runTo(100.49);
    expect([service.ticks, service.unrecorded.length]).toEqual([[40, 100], 1]);
    service.dropRepliesTo(former);
    await service.runTo(150);
    expect(service.unrecorded).toHaveLength(2);
  });

  test('does not delay stop() after it has given up', async () => {
    const { service, former } = await withoutReplies();
    await service.finish(former.process.stop());
    expect(service.world.now - 65_000).toBeLessThan(HANDOVER_MS / 4);
  });

  // A record is polled until the job ends.
  test.runIf(!usesRecord)('stops trying to read at stop(), even if its job still hangs', async () => {
    const { service, former } = await withoutReplies({ timeoutMs: 500 }, hang);
    await service.finish(former.process.stop());
    await service.world.advance(10);
    expect(former.clock.timers).toBe(0);
  });
});

describe.each(KINDS)('on %s, if the record only reads, a former leader', (kind) => {
  test('reports the same result again if it is re-elected, and then gives up again', async () => {
    const service = await elected(kind, { usesRecord: true });
    const former = service.leader;
    void former.add({ ...EVERY_MINUTE, runLeaseMs: 0 }, () => former.work(500));
    await service.runTo(40.4);
    vi.spyOn(service.record, 'swap').mockImplementation(fail);
    await service.runTo(41);
    for (const count of [1, 2]) {
      await elect(service, former);
      await service.finish<unknown>(former.raft.resign());
      await service.world.advance(20_000);
      expect(service.unrecorded).toHaveLength(count);
    }
  });

  /** Only the leader has the schedule. Its claim for 40 s is stored, but the reply arrives after a handover. */
  async function unableToGiveBack() {
    const service = await elected(kind, { usesRecord: true });
    giveJobs(service.instances.map(({ raft }) => raft));
    const former = service.leader;
    const done = former.add({ ...EVERY_MINUTE, runLeaseMs: 0 });
    await service.runTo(39);
    const sent = vi.spyOn(former.record as SharedRecord, 'swap');
    await service.world.until(() => sent.mock.calls.length > 0, 2 * L);
    former.replyMs = () => 3 * L;
    await service.world.advance(1);
    former.replyMs = () => 1;
    const swap = vi.spyOn(service.record, 'swap').mockImplementation(fail);
    await service.finish<unknown>(former.raft.resign());
    await service.runTo(70);
    return { service, former, done, swap };
  }

  test('reports the run as overdue while it cannot give its claim back, and does so afterwards', async () => {
    const { service, former, swap } = await unableToGiveBack();
    expect(service.messages('SCHEDULE_OVERDUE')).toHaveLength(1);
    expect([service.ticks, service.unrecorded]).toEqual([[], []]);
    expect(former.faults).toMatchObject(fault('retrying', `is overdue with the run for ${iso(40)}`));
    swap.mockRestore();
    await service.runTo(76);
    expect(former.status.lastRun?.result).toBe('pending');
  });

  test('stops trying to give its claim back at stop(), and leaves no timer', async () => {
    const { service, former, done } = await unableToGiveBack();
    await service.finish(Promise.all([former.process.stop(), done]));
    expect(service.world.now - 70_000).toBeLessThan(HANDOVER_MS / 4);
    await service.world.advance(10);
    expect(former.clock.timers).toBe(0);
  });
});
