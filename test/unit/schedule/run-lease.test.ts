import type { RaftGroup } from 'raftbeat/host';
import type { SharedRecord } from 'raftbeat/replicas';
import type { ScheduleOptions } from 'raftbeat/schedule';
import { describe, expect, test, vi } from 'vitest';
import { forbidUnhandledRejections, gate } from '../../support/promises.ts';
import { fail, hang, iso } from '../../support/schedules/schedule-cluster.ts';
import {
  EVERY_MINUTE,
  elected,
  type Instance,
  type Job,
  type Kind,
} from '../../support/schedules/service.ts';
import { sweepOr } from '../../support/sweeps.ts';

forbidUnhandledRejections();

const LEASED = { ...EVERY_MINUTE, runLeaseMs: 8_000 };
const longJob: Job = (_, instance) => instance.work(15_000);

/** Starts a manual run at 5 s, and returns at 6 s. The first regular run is due at 40 s. */
async function running(kind: Kind, job = longJob, options: Partial<ScheduleOptions> = {}, settings = {}) {
  const service = await elected(kind, settings);
  service.add({ ...LEASED, ...options }, job);
  const holder = service.leader;
  await service.finish(holder.control.runNow());
  await service.runTo(6);
  const stop = async (argument?: object) => {
    await service.finish(holder.process.stop(argument));
    return Math.round(service.world.now / 1_000);
  };
  const resign = () => service.finish<unknown>(service.leader.raft.resign());
  return { service, holder, stop, resign, signal: service.starts[0]?.signal as AbortSignal };
}

function cutOff({ record }: Instance) {
  const spies = (['read', 'swap'] as const).map((name) =>
    vi.spyOn(record as SharedRecord, name).mockRejectedValue(new Error('ECONNRESET')),
  );
  return () => spies.map((spy) => spy.mockRestore());
}

describe.each(sweepOr<readonly Kind[]>(['replicas', 'groups'], ['replicas']))(
  'with runLeaseMs on %s,',
  (kind) => {
    test('stop() hands over at once, and resolves when the result is stored', async () => {
      const { service, holder, stop, signal } = await running(kind);
      void holder.process.stop();
      await service.runTo(6.6);
      expect(service.leader).toBeDefined();
      await service.runTo(18);
      expect(service.leader.attempts).toMatchObject([{ result: 'running', instance: holder.ip }]);
      expect(await stop()).toBe(20);
      expect(service.record.value).toContain('"succeeded"');
      expect([signal.aborted, service.starts.length, service.codes]).toEqual([false, 1, []]);
      expect(service.messages('STOP_DELAYED')).toEqual([expect.stringContaining('Set timeoutMs')]);
    });

    test.each([
      { endsAt: 7, when: 'before' },
      { endsAt: 10, when: 'during' },
    ])('a result that cannot be stored $when stop() is explained once', async ({ endsAt }) => {
      const logger = { info: vi.fn(), warn: vi.fn(), error: vi.fn() };
      const job: Job = (_, instance) => instance.work((endsAt - 5) * 1_000);
      const { service, holder, stop, resign } = await running(kind, job, { runLeaseMs: 60_000 }, { logger });
      await resign();
      service.isRecordDown = true;
      await service.runTo(8);
      expect(service.messages('STOP_DELAYED')).toEqual([]);
      void holder.process.stop();
      await service.runTo(30);
      expect(service.messages('STOP_DELAYED')).toEqual([
        expect.stringMatching(/has not stored the result of attempt 1 .*about 60000 ms.*ECONNREFUSED/),
      ]);
      service.isRecordDown = false;
      expect(await stop()).toBeLessThan(33);
      expect(service.record.value).toContain('"succeeded"');
    });

    /** Calls `stop()` on a former leader at 8 s. Its run ends at `endsAt`, and its writes call `beforeSwap`. */
    async function stopping(endsAt: number, beforeSwap: (holder: Instance) => Promise<unknown>) {
      const logger = { info: vi.fn(), warn: vi.fn(), error: vi.fn() };
      const end = gate();
      const { service, holder, resign } = await running(
        kind,
        () => end.shut,
        { runLeaseMs: 60_000 },
        { logger },
      );
      await resign();
      await service.runTo(6.9);
      const swap = holder.record!.swap.bind(holder.record);
      vi.spyOn(holder.record!, 'swap').mockImplementation((...args) =>
        beforeSwap(holder).then(() => swap(...args)),
      );
      holder.clock.setTimer(end.open, endsAt * 1_000 - service.world.now);
      await service.runTo(8);
      void holder.process.stop();
      return service;
    }

    test.each([
      { endsAt: 7, warnsAt: 9 },
      { endsAt: 8, warnsAt: 9 },
      { endsAt: 10, warnsAt: 11 },
    ])(
      'stop() waits 1 s for a silent record, and warns once (the run ends at $endsAt s)',
      async ({ endsAt, warnsAt }) => {
        const service = await stopping(endsAt, hang);
        await service.runTo(warnsAt - 0.1);
        expect(service.messages('STOP_DELAYED')).toEqual([]);
        await service.runTo(warnsAt + 0.2);
        expect(service.messages('STOP_DELAYED')).toEqual([
          expect.stringMatching(
            /Cause: the registry or its record has not responded, or the event loop was blocked$/,
          ),
        ]);
        await service.runTo(35);
        expect(service.messages('STOP_DELAYED')).toHaveLength(1);
      },
    );

    test.each([7.9, 8, 10])(
      'stop() does not warn of a result that is stored in time (the run ends at %s s)',
      async (endsAt) => {
        const service = await stopping(endsAt, (holder) => holder.work(700));
        await service.runTo(15);
        expect(service.record.value).toContain('"succeeded"');
        expect(service.messages('STOP_DELAYED')).toEqual([]);
      },
    );

    test('stop() reports a failed write of the result at once', async () => {
      const service = await stopping(10, () => Promise.reject(new Error('ECONNRESET')));
      await service.runTo(10.2);
      expect(service.messages('STOP_DELAYED')).toEqual([expect.stringContaining('ECONNRESET')]);
    });

    test('stop() names an earlier failure while the retry gets no response', async () => {
      const service = await stopping(7, vi.fn(hang).mockRejectedValueOnce(new Error('ECONNRESET')));
      await service.runTo(9.2);
      expect(service.messages('STOP_DELAYED')).toEqual([expect.stringContaining('ECONNRESET')]);
    });

    test('one write conflict during stop() is not reported as a delay', async () => {
      const { service, holder, stop } = await running(kind);
      void holder.process.stop();
      await service.runTo(19.9);
      service.problems.length = 0;
      const swap = vi.spyOn(holder.record!, 'swap').mockResolvedValueOnce(false);
      await stop();
      expect(swap.mock.calls[0]?.[1]).toContain('"succeeded"');
      expect(service.messages('STOP_DELAYED')).toEqual([]);
    });

    test('a handover that waits only for a result does not blame a running job', async () => {
      const { service, stop } = await running(kind, (_, instance) => instance.work(2_000));
      service.isRecordDown = true;
      await service.runTo(8);
      await stop();
      expect(service.messages('SLOW_JOB')).toEqual([
        expect.stringMatching(/^(jobs: )?a schedule has not stored its state \d+ ms into a handover/),
      ]);
      expect(service.messages('STOP_DELAYED')).toEqual([
        expect.stringContaining('has not stored the result'),
      ]);
    });

    test('a timeout ends the wait of stop(), which the logger explains', async () => {
      const logger = { info: vi.fn(), warn: vi.fn(), error: vi.fn() };
      const { service, stop } = await running(kind, hang, { timeoutMs: 4_000 }, { logger });
      expect(await stop()).toBe(9);
      expect(service.record.value).toContain('"timedOut"');
      expect(JSON.stringify(logger.info.mock.calls)).toMatch(
        /stop\(\) waits for attempt 1 .* times out 4000 ms/,
      );
      expect(service.messages('STOP_DELAYED')).toEqual([]);
    });

    test.each([true, false])(
      'a crash aborts the attempt (stop() is already waiting: %s)',
      async (isWaiting) => {
        const { service, holder, stop, signal } = await running(kind);
        if (isWaiting) void holder.process.stop();
        await service.runTo(7);
        expect([await stop({ crashed: true }), signal.reason.code]).toEqual([7, 'NOT_RUNNING']);
      },
    );

    test('a crash uses up an attempt, unlike a deploy', async () => {
      const { service, holder, stop } = await running(
        kind,
        (context, instance) => (context.attempt === 1 ? instance.work(15_000, context.signal) : fail()),
        { retryDelaysMs: [1_000, 2_000] },
      );
      await stop({ crashed: true });
      service.kill(holder);
      await service.runTo(35);
      expect(service.starts.map(({ attempt }) => attempt)).toEqual([1, 2, 3]);
    });

    test('a job can await stop() and go on', async () => {
      const { service } = await running(kind, async (_, instance) => {
        await instance.process.stop();
        await instance.work(1_000);
      });
      await service.runTo(9);
      expect([service.leader.status.lastRun?.result, service.codes]).toEqual(['succeeded', []]);
    });

    test('an election does not restart the wait for a dead holder', async () => {
      const { service, holder, resign } = await running(kind);
      service.kill(holder);
      await service.runTo(13);
      await resign();
      await service.runTo(15.5);
      expect(service.starts).toHaveLength(1);
      await service.runTo(18);
      expect(service.starts).toHaveLength(2);
    });

    test('time under a stable leader causes no write, and does not count as silence', async () => {
      const { service, holder, signal } = await running(kind, hang);
      const { value } = service.record;
      await service.runTo(16);
      expect(service.record.value).toBe(value);
      holder.clock.stall();
      await service.runTo(20);
      holder.clock.resume();
      await service.runTo(30);
      expect([service.starts.length, signal.aborted]).toEqual([1, false]);
    });
  },
);

test('a former leader renews four times per lease', async () => {
  const { service, resign } = await running('replicas');
  await resign();
  await service.runTo(9);
  const swap = vi.spyOn(service.record, 'swap');
  await service.runTo(17);
  expect([swap.mock.calls.length, service.messages('STOP_DELAYED')]).toEqual([4, []]);
});

test('a holder that cannot renew warns once, and is aborted before the run lease ends', async () => {
  const { service, holder, stop, signal } = await running('replicas');
  cutOff(holder);
  expect(await stop()).toBe(13);
  expect([signal.reason.message, service.starts.length]).toEqual([expect.stringContaining('not renewed'), 1]);
  expect(service.messages('RECORD_UNAVAILABLE')).toEqual([expect.stringMatching(/run lease.*ECONNRESET/)]);
  expect(service.codes).toEqual([]);
});

test('a re-elected holder that cannot renew does not claim that the schedule cannot start a run', async () => {
  const { service, holder, resign, signal } = await running('groups', hang);
  await resign();
  await service.runTo(7);
  await service.finish((service.leader.raft as RaftGroup).resign(holder.ip));
  service.isRecordDown = true;
  await service.runTo(11);
  expect([service.leader, signal.aborted, service.codes]).toEqual([holder, false, []]);
  expect(service.messages('RECORD_UNAVAILABLE')).toEqual([expect.stringContaining('cannot renew')]);
});

test('renewals resume promptly after an outage', async () => {
  const { service, holder, resign, signal } = await running('replicas');
  const heal = cutOff(holder);
  await resign();
  await service.runTo(12);
  heal();
  await service.runTo(19);
  expect([signal.aborted, service.starts.length]).toEqual([false, 1]);
});

test('a call that hangs does not use up a short run lease', async () => {
  const { service, holder, stop, signal } = await running('replicas');
  vi.spyOn(holder.record as SharedRecord, 'swap').mockReturnValueOnce(new Promise(() => {}));
  expect([await stop(), signal.aborted, service.starts.length]).toEqual([20, false, 1]);
  expect(service.messages('RECORD_UNAVAILABLE')).toEqual([
    expect.stringContaining('did not respond within 1334 ms'),
  ]);
});

test('a stopped instance stores its result even if a call hangs for more than five seconds', async () => {
  const { service, holder, stop, signal } = await running('replicas', longJob, { runLeaseMs: 60_000 });
  vi.spyOn(holder.record as SharedRecord, 'swap').mockReturnValueOnce(new Promise(() => {}));
  expect([await stop(), signal.aborted, service.codes]).toEqual([20, false, []]);
  expect(service.record.value).toContain('"succeeded"');
});

test('a leased run leaves no timer that would keep a stopped process alive', async () => {
  const { service, holder, stop } = await running('replicas', (_, instance) => instance.work(2_000));
  await stop();
  await service.world.advance(100);
  expect(holder.clock.timers).toBe(0);
});

describe('a result that cannot be stored', () => {
  async function unsaved() {
    const started = await running('replicas', (_, instance) => instance.work(2_000), { maxAttempts: 1 });
    return { ...started, heal: cutOff(started.holder) };
  }

  test('delays stop() until the record recovers', async () => {
    const { service, holder, stop, heal } = await unsaved();
    holder.clock.setTimer(heal, 6_600);
    expect(await stop()).toBe(13);
    expect(service.record.value).toContain('"succeeded"');
  });

  test('is dropped by a stopped instance after runLeaseMs', async () => {
    const { service, stop } = await unsaved();
    expect(await stop()).toBe(14);
    expect(service.messages('SCHEDULE_STATE_FAILED')).toEqual([expect.stringContaining('could not record')]);
  });

  test('does not delay a stop after a crash', async () => {
    const { service, holder, stop } = await unsaved();
    void holder.process.stop();
    await service.runTo(8);
    expect(await stop({ crashed: true })).toBe(8);
  });

  test('is kept by a follower for as long as it runs', async () => {
    const { service, resign, heal } = await unsaved();
    await resign();
    await service.runTo(20);
    heal();
    await service.runTo(22);
    expect([service.leader.status.lastRun?.result, service.leader.faults]).toEqual(['succeeded', []]);
  });
});

test('a handover does not excuse an attempt that then fails by itself', async () => {
  const { service, resign } = await running('replicas', (_, instance) => instance.work(2_000).then(fail), {
    retryDelaysMs: [0],
  });
  await resign();
  await service.runTo(14);
  expect(service.messages('JOB_FAILED')).toEqual([
    expect.stringContaining('1 of 2'),
    expect.stringMatching(/gave up.*2 of 2/),
  ]);
});

test('a handover excuses an attempt that is then killed, once', async () => {
  const { service, holder } = await running('replicas', hang, { retryDelaysMs: [] });
  void holder.process.stop();
  await service.runTo(7);
  service.kill(holder);
  await service.runTo(18);
  expect(service.messages('SCHEDULE_INTERRUPTED')).toEqual([expect.stringMatching(/will retry.*1 of 2/)]);
});

test("aborting the schedule's signal lets the attempt finish", async () => {
  const cancel = new AbortController();
  const { service, signal } = await running('replicas', longJob, { signal: cancel.signal });
  cancel.abort();
  service.add(LEASED);
  await service.runTo(22);
  expect([signal.aborted, service.starts.length, service.codes]).toEqual([false, 1, []]);
  expect(service.leader.status.lastRun?.result).toBe('succeeded');
  expect(service.messages('STOP_DELAYED')).toEqual([]);
});

test('a host that has left the group still waits for its run when it stops', async () => {
  const { service, holder, stop } = await running('groups');
  await service.finish((holder.raft as RaftGroup).leave());
  expect(service.world.now).toBeLessThan(7_000);
  expect([await stop(), service.starts.length]).toEqual([20, 1]);
});

test('only the next run is reported as overdue, also by the leader', async () => {
  const { service, resign } = await running('replicas', hang);
  await resign();
  await service.runTo(48);
  expect(service.messages('SCHEDULE_OVERDUE')).toEqual(
    Array(3).fill(expect.stringContaining(`${iso(40)}; the previous run has not ended`)),
  );
});

test.each([
  ['starts the next run', false],
  ['cannot start the next run', true],
])('the end of a long run restarts the wait for a leader that %s', async (_, staysCutOff) => {
  const { service, resign } = await running('replicas', (_, instance) => instance.work(40_000));
  await resign();
  await service.runTo(44);
  const heal = cutOff(service.leader);
  const blame = () => service.messages('SCHEDULE_OVERDUE').filter((text) => text.includes('leader lacks'));
  await service.runTo(47);
  expect(blame()).toEqual([]);
  if (!staysCutOff) heal();
  await service.runTo(53);
  expect([blame().length, service.starts.length]).toEqual(staysCutOff ? [2, 1] : [0, 2]);
});

test.each([
  ['retries the run aborts the holder', 2, true],
  ['gives up on the run lets the holder complete it', 1, false],
])('a leader with runLeaseMs: 0 that %s', async (_, maxAttempts, isAborted) => {
  const service = await elected('replicas');
  const holder = service.leader;
  service
    .add({ ...LEASED, maxAttempts }, longJob, [holder])
    .add({ ...EVERY_MINUTE, maxAttempts, runLeaseMs: 0 }, undefined, service.followers);
  await service.finish(holder.control.runNow());
  await service.runTo(6);
  await service.stop(holder);
  expect([service.starts[0]?.signal.aborted, service.world.now < 11_000]).toEqual([isAborted, isAborted]);
  await service.runTo(22);
  expect([service.leader.status.lastRun?.result, service.leader.faults]).toEqual(['succeeded', []]);
});

test.each([
  [0, []],
  [1_999, ['SUSPICIOUS_VALUE']],
  [2_000, []],
])('a runLeaseMs of %s causes the warnings %j', async (runLeaseMs, codes) => {
  const service = await elected('replicas');
  void service.leader.add({ runLeaseMs: runLeaseMs as number });
  expect(service.problems.map(({ code }) => code)).toEqual(codes);
});
