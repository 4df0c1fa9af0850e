import { getEventListeners } from 'node:events';
import { RaftHost } from 'raftbeat/host';
import { describe, expect, test, vi } from 'vitest';
import { cleanups } from '../../support/cleanups.ts';
import { A } from '../../support/constants.ts';
import { forbidUnhandledRejections, gate, outcome } from '../../support/promises.ts';
import { EVERY_SECOND, hang, ScheduleCluster } from '../../support/schedules/schedule-cluster.ts';
import { elected, KINDS } from '../../support/schedules/service.ts';
import { ScheduleRecord, singleNode } from '../../support/schedules/stored-state.ts';

forbidUnhandledRejections();

describe.each(KINDS)('for schedules on %s,', (kind) => {
  test('a schedule name can be reused while the node or group is still stopping', async () => {
    const service = await elected(kind);
    const { leader } = service;
    const { process } = leader;
    void leader.add();
    await service.runTo(11);
    if (process instanceof RaftHost) {
      void process.group('jobs').leave();
      process.group('jobs');
    } else {
      void process.stop();
      void process.start();
    }
    void leader.add();
    await expect(leader.add()).rejects.toMatchObject({ code: 'BAD_OPTION' });
    await service.runTo(15);
    for (const other of service.instances) if (other !== leader) void other.add();
    await service.runTo(41);
    expect(service.ticks.at(-1)).toBe(40);
  });
});

describe('when a schedule is aborted,', () => {
  test('a new schedule can reuse the name, but starts no run until the old job has ended', async () => {
    const aborter = new AbortController();
    const oldJob = gate();
    const { cluster, record, done } = singleNode(
      { signal: aborter.signal, runLeaseMs: 0 },
      () => oldJob.shut,
    );
    await cluster.runTo(10.5);
    aborter.abort();
    void cluster.add({ record, cron: '*/4 * * * * *', runLeaseMs: 0 });
    await cluster.runTo(13);
    expect([cluster.ticks(), await outcome(done)]).toEqual([[10], 'pending']);
    expect(cluster.faults()).toMatchObject([{ state: 'hung' }]);
    oldJob.open();
    await cluster.runTo(14);
    expect([cluster.ticks(), await outcome(done)]).toEqual([[10, 12], 'resolved']);
    expect(cluster.status?.cron).toBe('*/4 * * * * *');
  });

  test('its unfinished job blocks all later schedules with the same name', async () => {
    const [first, second] = [new AbortController(), new AbortController()];
    const { cluster, record } = singleNode({ signal: first.signal }, hang);
    await cluster.runTo(10.5);
    first.abort();
    const waiting = cluster.add({ record, signal: second.signal });
    await cluster.runTo(11);
    second.abort();
    await cluster.finish(waiting);
    void cluster.add({ record });
    await cluster.runTo(14);
    expect(cluster.ticks()).toEqual([10]);
  });

  test('schedule() resolves without running the job if the signal was already aborted', async () => {
    const { cluster, record, done } = singleNode({ cron: EVERY_SECOND, signal: AbortSignal.abort() });
    void cluster.add({ record });
    await cluster.runTo(11);
    expect([cluster.ticks(), await outcome(done)]).toEqual([[10], 'resolved']);
  });

  test('schedule() resolves promptly, even if the abort happens during a read of the state', async () => {
    const aborter = new AbortController();
    const { cluster, record, done } = singleNode(
      { signal: aborter.signal },
      undefined,
      new ScheduleRecord().edit(),
    );
    await cluster.advance(100);
    vi.spyOn(record, 'read').mockImplementationOnce((options) => {
      aborter.abort();
      return record.read(options);
    });
    await cluster.start();
    await cluster.runTo(1);
    expect(await outcome(done)).toBe('resolved');
  });

  test('the schedule stops listening to the registry', async () => {
    const cluster = new ScheduleCluster();
    const [listen, unlisten] = [vi.spyOn(cluster.node(A), 'listen'), vi.spyOn(cluster.node(A), 'unlisten')];
    const aborter = new AbortController();
    const done = cluster.add({ signal: aborter.signal });
    await cluster.runTo(1);
    aborter.abort();
    await cluster.finish(done);
    expect(unlisten).toHaveBeenCalledExactlyOnceWith(...(listen.mock.calls[0] ?? []));
  });

  test('polling of the shared record stops once nothing else uses that record', async () => {
    const [first, second] = [new AbortController(), new AbortController()];
    const { cluster, record } = singleNode({ signal: first.signal });
    void cluster.add({ name: 'other', record, signal: second.signal });
    await cluster.runTo(1.5);
    await cluster.finish(cluster.control.pause());
    const read = vi.spyOn(record, 'read');
    for (const aborter of [first, second]) {
      aborter.abort();
      await cluster.advance(2_000);
      expect(read).toHaveBeenCalledTimes(2);
    }
    await cluster.finish(cluster.node(A).stop());
    expect(cluster.peer(A).host.timers).toBe(0);
  });
});

test('a schedule removes its abort listener when the node stops', async () => {
  const any = vi.spyOn(AbortSignal, 'any');
  cleanups.push(() => any.mockRestore());
  const { cluster, done } = singleNode({ signal: new AbortController().signal });
  await cluster.runTo(1);
  await cluster.finish(Promise.all([cluster.node(A).stop(), done]));
  expect(any.mock.results.map(({ value }) => getEventListeners(value, 'abort'))).toEqual([[]]);
});
