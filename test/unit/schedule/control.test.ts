import type { RaftNode } from 'raftbeat';
import { controlSchedule } from 'raftbeat/schedule';
import { describe, expect, test, vi } from 'vitest';
import { A } from '../../support/constants.ts';
import { forbidUnhandledRejections, gate } from '../../support/promises.ts';
import { kindsOr } from '../../support/schedules/kinds.ts';
import { fail, iso, START, wallMs } from '../../support/schedules/schedule-cluster.ts';
import { type Job, Service } from '../../support/schedules/service.ts';
import { singleNode } from '../../support/schedules/stored-state.ts';
import { slowTest } from '../../support/sweeps.ts';

forbidUnhandledRejections();

describe.each(kindsOr('nodes'))('for schedules on %s,', (kind) => {
  /**
   * Starts a service whose schedule runs every ten seconds, and returns it with the controls of one follower.
   */
  async function running(options = {}, job?: Job) {
    const service = new Service(kind).add(options, job);
    await service.runTo(5);
    return { service, control: service.followers[0].control };
  }

  describe('runNow()', () => {
    test('runs the job on the leader with its fencing token, and does not move the regular runs', async () => {
      const { service, control } = await running();
      await service.runTo(12.5);
      const scheduledAt = await service.finish(control.runNow());
      await service.runTo(16);
      const { leader } = service;
      expect(service.starts[1]).toMatchObject({
        scheduledAt,
        attempt: 1,
        fencingToken: leader.raft.fencingToken,
      });
      expect(leader.status).toMatchObject({
        lastRun: { isManual: true, result: 'succeeded' },
        nextRunAtMs: START + 20_000,
      });
      await service.runTo(21);
      expect([service.ticks, service.codes]).toEqual([[10, 12.5, 20], []]);
    });

    test('gets a different `scheduledAt` than a regular run due at the same moment', async () => {
      const { service, control } = await running();
      await service.runTo(10);
      await service.finish(control.runNow());
      await service.runTo(13);
      expect(service.ticks.toSorted()).toEqual([10, 10.001]);
    });

    test('restarts a permanently failed run from attempt 1', async () => {
      const { service, control } = await running(
        { cron: '30 * * * * *', maxAttempts: 3 },
        () => service.starts.length <= 4 && fail(),
      );
      await service.runTo(20);
      expect(service.leader.faults).toMatchObject([{ state: 'failed' }]);
      await service.finish(control.runNow({ scheduledAt: new Date(START + 10_000) }));
      await service.runTo(25);
      expect(service.ticks).toEqual(Array(5).fill(10));
      expect(service.starts.map(({ attempt }) => attempt)).toEqual([1, 2, 3, 1, 2]);
      expect(service.instances.flatMap(({ faults }) => faults)).toEqual([]);
    });

    test('queues one manual run behind the current run, and the request survives a failover', async () => {
      const { service, control } = await running({ maxAttempts: 1, runLeaseMs: 0 }, (_, instance) =>
        instance.work(4_000),
      );
      await service.runTo(10.5);
      await service.finish(control.runNow());
      await expect(service.finish(control.runNow())).rejects.toMatchObject({ code: 'BUSY' });
      await service.runTo(13);
      expect([service.ticks, service.leader.status.requestedRunAtMs]).toEqual([[10], START + 10_500]);
      service.kill(service.leader);
      await service.runTo(19);
      expect([service.ticks, service.leader.status.requestedRunAtMs]).toEqual([[10, 10.5], undefined]);
    });

    slowTest("delays a regular run without skipping it, even with catchUp: 'none'", async () => {
      const job: Job = (_, instance) => service.starts.length === 1 && instance.work(31_000);
      const { service, control } = await running({ cron: '30 * * * * *', catchUp: 'none' }, job);
      await service.runTo(5.5);
      await service.finish(control.runNow());
      await service.runTo(40);
      expect(service.ticks).toEqual([5.5, 10]);
    });
  });

  describe('pause()', () => {
    slowTest('stays in effect on every instance after all instances restart', async () => {
      const { service, control } = await running();
      await service.finish(control.pause());
      await service.finish(control.pause());
      for (const instance of service.instances) await service.stop(instance);
      for (const ip of ['a:1', 'b:1', 'c:1']) void service.launch(ip).add();
      await service.runTo(30.5);
      for (const { status } of service.instances)
        expect(status).toMatchObject({ pausedAtMs: expect.closeTo(START + 5_000, -2), nextRunAtMs: null });
      await service.finish(service.leader.control.runNow());
      await service.runTo(50);
      expect([service.ticks, service.codes]).toEqual([[30.5], []]);
    });

    test('blocks new runs, but still allows retries of the current run', async () => {
      const { service, control } = await running({}, ({ attempt }) => attempt === 1 && fail());
      await service.runTo(10.5);
      await service.finish(control.pause());
      await service.runTo(15);
      await service.finish(control.resume());
      await service.runTo(19.98);
      await service.finish(control.pause());
      await service.runTo(25);
      expect(service.ticks).toEqual([10, 10]);
    });

    slowTest.each([
      ['none', [40]],
      ['latest', [30, 40]],
      [9, [10, 20, 30, 40]],
    ])(
      'defers runs until resume(), which catches up as far as `catchUp` allows (catchUp: %s)',
      async (catchUp, ticks) => {
        const { service, control } = await running({ catchUp });
        await service.finish(control.pause());
        await service.runTo(30.5);
        await service.finish(Promise.all([control.resume(), control.resume()]));
        await service.runTo(39);
        expect(service.instances.flatMap(({ faults }) => faults)).toEqual([]);
        await service.runTo(41);
        expect([service.ticks, service.codes]).toEqual([ticks, catchUp === 9 ? [] : ['SCHEDULE_SKIPPED']]);
      },
    );
  });

  describe('deleteState()', () => {
    test('ends a pause without repeating any run', async () => {
      const { service, control } = await running({ catchUp: 9 });
      await service.runTo(11);
      await service.finish(control.pause());
      await service.finish(control.deleteState());
      await service.runTo(15);
      expect(service.leader.status).toMatchObject({ lastRun: null, nextRunAtMs: START + 20_000 });
      await service.runTo(21);
      expect([service.ticks, service.codes]).toEqual([[10, 20], []]);
    });

    test('permanently removes the state of an aborted schedule', async () => {
      const aborter = new AbortController();
      const { service, control } = await running({ signal: aborter.signal });
      await service.runTo(11);
      aborter.abort();
      await service.runTo(12);
      await service.finish(control.deleteState());
      await service.finish(control.deleteState());
      await service.runTo(21);
      const stored =
        kind === 'nodes'
          ? (service.leader.raft as RaftNode).keys()
          : Object.keys(JSON.parse(service.record.value!).schedules);
      expect(stored).toEqual([]);
    });
  });

  describe('a schedule that is aborted and registered again at once', () => {
    test('uses its new cron expression, and waits for the previous job to end', async () => {
      const aborter = new AbortController();
      const step = gate();
      const { service } = await running({ signal: aborter.signal, runLeaseMs: 0 }, () => step.shut);
      const { control } = service.leader;
      await service.runTo(10.5);
      aborter.abort();
      service.add({ cron: '*/4 * * * * *' });
      await service.runTo(13);
      expect(service.ticks).toEqual([10]);
      expect(service.leader.faults).toMatchObject([{ state: 'hung' }]);
      step.open();
      await service.runTo(17);
      expect([service.ticks, service.leader.status.cron]).toEqual([[10, 12, 16], '*/4 * * * * *']);
      await service.finish(control.pause());
      await service.runTo(21);
      expect(service.ticks).toHaveLength(3);
    });

    test('retries the run that the abort interrupted', async () => {
      const aborter = new AbortController();
      const { service } = await running({ signal: aborter.signal, runLeaseMs: 0 }, ({ signal }, instance) =>
        instance.work(5_000, signal),
      );
      await service.runTo(10.5);
      aborter.abort();
      await service.add().runTo(13);
      expect([service.ticks, service.codes]).toEqual([[10, 10], ['SCHEDULE_INTERRUPTED']]);
    });
  });
});

test('deleteState() lets a schedule recover from a corrupt stored state', async () => {
  const service = new Service('replicas').add();
  service.record.value = '{"version":1,"schedules":{"report":{"version":1,"cursorMs":"soon"}}}';
  await service.runTo(5);
  const { control } = service.leader;
  await expect(service.finish(control.pause())).rejects.toMatchObject({ code: 'STORE_CORRUPT' });
  await service.finish(control.deleteState());
  await service.runTo(11);
  expect(service.ticks).toEqual([10]);
});

test('pause() rejects with the underlying error if the schedule record is unreachable', async () => {
  const service = new Service('replicas').add();
  service.isRecordDown = true;
  await expect(service.finish(service.instances[0]!.control.pause())).rejects.toThrow('ECONNREFUSED');
});

test.each<readonly [string, (raft: never) => unknown]>([
  ['name', (raft: never) => controlSchedule(raft, 'other')],
  ['raft', () => controlSchedule({} as never, 'report')],
  ['options', (raft: never) => controlSchedule(raft, 'report').runNow(new Date(START) as never)],
  ...[new Date(START + 1), new Date(Number.NaN), START, null].map(
    (scheduledAt) =>
      [
        'scheduledAt',
        (raft: never) => controlSchedule(raft, 'report').runNow({ scheduledAt } as never),
      ] as const,
  ),
])('controlSchedule() or runNow() rejects an invalid `%s` argument', async (name, call) => {
  const { raft } = new Service('nodes').add().instances[0]!;
  await expect((async () => call(raft as never))()).rejects.toMatchObject({
    code: 'BAD_OPTION',
    message: expect.stringContaining(name),
  });
});

describe('for schedules on a single node,', () => {
  test('pausing twice keeps the time of the first pause, and the status shows no next run', async () => {
    const { cluster } = singleNode();
    for (const seconds of [1, 2]) {
      await cluster.runTo(seconds);
      await cluster.finish(cluster.control.pause());
    }
    expect(cluster.status).toMatchObject({ pausedAtMs: wallMs(1), nextRunAtMs: null });
  });

  test('resume() writes to the state only if the schedule is paused', async () => {
    const { cluster, record } = singleNode();
    await cluster.runTo(1);
    const swap = vi.spyOn(record, 'swap');
    await cluster.finish(cluster.control.resume());
    expect(swap).not.toHaveBeenCalled();
  });

  test.each([10, 11])(
    "if a schedule with catchUp: 'none' is paused until second %d, it skips the run due at second 10",
    async (seconds) => {
      const { cluster } = singleNode({ catchUp: 'none' });
      await cluster.runTo(1);
      await cluster.finish(cluster.control.pause());
      await cluster.runTo(seconds);
      await cluster.finish(cluster.control.resume());
      await cluster.runTo(12);
      expect([cluster.ticks(), cluster.faults()]).toEqual([[], []]);
      expect(cluster.warned('SCHEDULE_SKIPPED')).toEqual([
        expect.stringContaining('the schedule was paused'),
      ]);
    },
  );

  test('runNow() rejects a second request until the first requested run has started', async () => {
    const { cluster } = singleNode();
    await cluster.finish(cluster.control.runNow({ scheduledAt: new Date(START) }));
    await expect(cluster.finish(cluster.control.runNow())).rejects.toMatchObject({
      code: 'BUSY',
      message: expect.stringContaining(iso(0)),
    });
    await cluster.runTo(1);
    expect(cluster.status?.lastRun).toMatchObject({ scheduledAtMs: START, isManual: true });
  });

  test.each([
    [null, 'options'],
    [START, 'options'],
    [{ scheduledat: new Date(START) }, 'scheduledAt'],
  ])('runNow(%j) is rejected with a message that mentions %s', async (options, text) => {
    await expect(singleNode().cluster.control.runNow(options as never)).rejects.toMatchObject({
      code: 'BAD_OPTION',
      message: expect.stringContaining(text),
    });
  });

  test('controlSchedule() reports an unknown schedule name as not registered', () => {
    expect(() => controlSchedule(singleNode().cluster.node(A), 'other')).toThrow(
      'registered on this instance',
    );
  });

  test.each([
    ['gives up after retrying a conflicting write 50 times', async () => false, 51],
    ['does not retry a write whose outcome is unknown', fail, 1],
  ])('pause() %s', async (_, answer, calls) => {
    const { cluster, record } = singleNode();
    const swap = vi.spyOn(record, 'swap').mockImplementation(answer);
    await expect(cluster.finish(cluster.control.pause())).rejects.toThrow();
    expect(swap).toHaveBeenCalledTimes(calls);
  });
});
