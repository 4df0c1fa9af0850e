import { describe, expect, test, vi } from 'vitest';
import { A, B } from '../../support/constants.ts';
import { forbidUnhandledRejections, gate, outcome } from '../../support/promises.ts';
import {
  delay,
  fail,
  hang,
  ScheduleCluster,
  untilAborted,
  wallMs,
} from '../../support/schedules/schedule-cluster.ts';
import { fault } from '../../support/schedules/service.ts';
import { ScheduleRecord, singleNode } from '../../support/schedules/stored-state.ts';

forbidUnhandledRejections();

describe('when the schedule state cannot be read or written, the leader', () => {
  test('retries with a backoff that grows from 50 ms to 5 s', async () => {
    const { cluster, record } = singleNode(
      {},
      undefined,
      new ScheduleRecord().edit({ cursorMs: wallMs(-10) }),
    );
    const times: number[] = [];
    const swap = vi.spyOn(record, 'swap').mockImplementation(() => {
      times.push(cluster.now);
      return Promise.reject(new Error('ECONNREFUSED'));
    });
    await cluster.runTo(12);
    // From the second rejection on, each write is repeated once without its history.
    expect(times).toHaveLength(17);
    expect([...new Set(times)]).toEqual([0, 50, 150, 350, 750, 1_550, 3_150, 6_350, 11_350]);
    expect(cluster.faults()).toMatchObject(fault('retrying', 'ECONNREFUSED'));
    swap.mockRestore();
    await cluster.runTo(17);
    expect(cluster.faults()).toMatchObject([{ state: 'failed' }]);
  });

  test('stays unhealthy while a retry is waiting for a reply', async () => {
    const { cluster, record } = singleNode(
      {},
      undefined,
      new ScheduleRecord().edit({ cursorMs: wallMs(-10) }),
    );
    vi.spyOn(record, 'swap').mockImplementationOnce(fail).mockImplementationOnce(hang);
    await cluster.runTo(1);
    expect(cluster.faults()).toMatchObject([{ state: 'retrying' }]);
  });

  test('is healthy again after the next successful read, even if no run is due', async () => {
    const { cluster, record } = singleNode({}, undefined, new ScheduleRecord().edit());
    await cluster.advance(100);
    const read = vi.spyOn(record, 'read').mockImplementation(fail);
    await cluster.start();
    await cluster.runTo(0.5);
    expect(cluster.faults()).toMatchObject([{ state: 'retrying' }]);
    read.mockRestore();
    await cluster.runTo(2);
    expect(cluster.faults()).toEqual([]);
  });

  test.each([
    ['tolerates two consecutive write conflicts without reporting an error', 2, []],
    ['reports an error after three consecutive write conflicts', 3, ['SCHEDULE_STATE_FAILED']],
  ])('%s', async (_, conflicts, errors) => {
    const { cluster, record } = singleNode(
      {},
      undefined,
      new ScheduleRecord().edit({ cursorMs: wallMs(-10) }),
    );
    const swap = vi.spyOn(record, 'swap');
    for (let count = 0; count < conflicts; count++) swap.mockResolvedValueOnce(false);
    await cluster.runTo(1);
    expect([cluster.ticks(), cluster.errorCodes]).toEqual([[0], errors]);
  });
});

describe('a node that shuts down', () => {
  /**
   * Returns a node with a job that has been running since time 0. The job ends successfully when its signal
   * is aborted.
   */
  async function inRun() {
    const record = new ScheduleRecord().edit({ cursorMs: wallMs(-10) });
    const fixture = singleNode({ runLeaseMs: 0 }, (context) => untilAborted(context).catch(() => {}), record);
    await fixture.cluster.runTo(0.5);
    return fixture;
  }

  test('retries a failed write, so that its last run is not repeated', async () => {
    const { cluster, record, done } = await inRun();
    vi.spyOn(record, 'swap').mockImplementationOnce(fail).mockImplementationOnce(fail);
    await cluster.finish(Promise.all([cluster.node(A).stop(), done]));
    expect([record.state.run?.result, cluster.errorCodes]).toEqual(['succeeded', []]);
  });

  test('stores the result of a job that ends long after stop(), even if the first write fails', async () => {
    const job = gate();
    const { cluster, record, done } = singleNode(
      { runLeaseMs: 0 },
      () => job.shut,
      new ScheduleRecord().edit({ cursorMs: wallMs(-10) }),
    );
    await cluster.runTo(0.5);
    await cluster.finish(cluster.node(A).stop());
    await cluster.runTo(9);
    vi.spyOn(record, 'swap').mockImplementationOnce(fail);
    job.open();
    await cluster.finish(done);
    expect([record.state.run?.result, cluster.errorCodes]).toEqual(['succeeded', []]);
    expect(cluster.peer(A).host.timers).toBe(0);
  });

  test('reports an error within `handoverMs` if it cannot store the result of the last run', async () => {
    const { cluster, record, done } = await inRun();
    vi.spyOn(record, 'swap').mockImplementation(fail);
    await cluster.finish(Promise.all([cluster.node(A).stop(), done]));
    expect(cluster.now).toBeLessThan(1_500);
    expect(cluster.errorMessages).toEqual([expect.stringMatching(/could not record.*mail server is down/)]);
  });

  test('waits at most five seconds after stop() resolves for a schedule record that does not respond', async () => {
    const { cluster, record, done } = await inRun();
    vi.spyOn(record, 'swap').mockImplementation(hang);
    await cluster.finish(cluster.node(A).stop());
    await cluster.advance(5_000);
    expect([await outcome(done), cluster.peer(A).host.timers]).toEqual(['resolved', 0]);
    expect(cluster.peer(A).errors).toMatchObject([{ cause: { code: 'NOT_RUNNING' } }]);
  });

  test.each(['is slow', 'is lost'])(
    'resets a run to pending if the database reply to its claim %s and the job has not started',
    async (reply) => {
      const { cluster, record } = singleNode(
        {},
        undefined,
        new ScheduleRecord().edit({ cursorMs: wallMs(-10) }),
      );
      vi.spyOn(record, 'swap').mockImplementationOnce(async (...args) => {
        await record.swap(...args);
        await delay(cluster.peer(A), 500);
        return reply === 'is slow' || fail();
      });
      await cluster.runTo(0.2);
      await cluster.finish(cluster.node(A).stop());
      expect(record.state.run).toMatchObject({ result: 'pending', attempt: 0 });
      expect([cluster.ticks(), cluster.errorCodes]).toEqual([[], []]);
    },
  );
});

test('a node that failed to store the result of a run tries again after being re-elected', async () => {
  const cluster = new ScheduleCluster([A, B], { registry: false, handoverMs: 200 });
  const { leader, followers } = await cluster.elect();
  const record = new ScheduleRecord().edit({ cursorMs: wallMs(-10) });
  void cluster.add({ record, runLeaseMs: 0 }, (context) => untilAborted(context).catch(() => {}), [leader]);
  await cluster.runTo(1);
  const swap = vi.spyOn(record, 'swap').mockImplementation(fail);
  await cluster.finish(leader.node.resign());
  await cluster.runTo(2);
  await cluster.finish(followers[0].node.resign());
  await cluster.runTo(2.5);
  swap.mockRestore();
  await cluster.runTo(4);
  expect([cluster.ticks(), record.state.run?.result]).toEqual([[0], 'succeeded']);
});

test('a failed retry is reported once, without waiting for the end of an outage', async () => {
  const { cluster, record } = singleNode({ maxAttempts: 3 }, ({ attempt }) => {
    if (attempt === 2) vi.spyOn(record, 'swap').mockRejectedValue(new Error('ECONNREFUSED'));
    return attempt < 3 && fail();
  });
  const failures = () => cluster.errorCodes.filter((code) => code === 'JOB_FAILED');
  await cluster.runTo(14);
  expect(failures()).toHaveLength(2);
  vi.mocked(record.swap).mockRestore();
  await cluster.runTo(19);
  expect(cluster.ticks()).toEqual([10, 10, 10]);
  expect(failures()).toHaveLength(2);
});
