import { describe, expect, test } from 'vitest';
import { A } from '../../support/constants.ts';
import { forbidUnhandledRejections } from '../../support/promises.ts';
import { kindsOr } from '../../support/schedules/kinds.ts';
import {
  hang,
  iso,
  type ScheduleCluster,
  START,
  untilAborted,
  wallMs,
} from '../../support/schedules/schedule-cluster.ts';
import { EVERY_MINUTE, elected, type Job } from '../../support/schedules/service.ts';
import { ScheduleRecord, singleNode, storedRun } from '../../support/schedules/stored-state.ts';
import { slowTest, sweep } from '../../support/sweeps.ts';

forbidUnhandledRejections();

/** Only a run without a run lease is interrupted by a deploy. */
const NO_LEASE = { ...EVERY_MINUTE, runLeaseMs: 0 };

describe.each(kindsOr('replicas'))('for schedules on %s,', (kind) => {
  describe('during a rolling deploy,', () => {
    /** Replaces the leader `count` times, four seconds apart, while a ten-second run is in progress. */
    async function deploy(count: number, options = {}, obeysSignal = true, serviceOptions = {}) {
      const service = await elected(kind, serviceOptions);
      const job: Job = ({ signal }, instance) => instance.work(10_000, obeysSignal ? signal : undefined);
      service.add({ ...NO_LEASE, ...options }, job);
      await service.runTo(41);
      for (let step = 0; step < count; step++) {
        const { leader } = service;
        await service.stop(leader);
        void service.launch(leader.ip).add({ ...NO_LEASE, ...options }, job);
        await service.runTo(45 + 4 * step);
      }
      await service.world.advance(12_000);
      const attempts = service.starts
        .filter((_, at) => service.ticks[at] === 40)
        .map(({ attempt }) => attempt);
      return { service, attempts };
    }

    slowTest.each([true, false])(
      'a handover does not count as a failed attempt (job stops on abort: %s)',
      async (obeysSignal) => {
        const { service, attempts } = await deploy(5, {}, obeysSignal);
        expect(attempts).toEqual([1, 2, 3, 4, 5, 6]);
        expect(service.leader.status.lastRun).toEqual({
          scheduledAtMs: START + 40_000,
          attempt: 6,
          result: 'succeeded',
          startedAtMs: expect.any(Number),
          finishedAtMs: expect.any(Number),
          retryAtMs: null,
        });
      },
    );

    test.each(sweep([0, 1]))(
      'a handover does not count as a failed attempt, even with handoverMs: %d',
      async (handoverMs) => {
        expect((await deploy(5, {}, true, { handoverMs })).attempts).toEqual([1, 2, 3, 4, 5, 6]);
      },
    );

    slowTest('losing the leader lease counts as a failed attempt', async () => {
      const service = await elected(kind);
      service.add(NO_LEASE, ({ signal }, instance) => instance.work(30_000, signal));
      await service.runTo(41);
      const { leader } = service;
      leader.clock.stall();
      await service.runTo(42.1);
      leader.clock.resume();
      await service.runTo(48);
      const messages = service.messages('SCHEDULE_INTERRUPTED');
      expect(new Set(messages.map((message) => /attempt \d of \d/.exec(message)?.[0]))).toEqual(
        new Set(['attempt 1 of 3']),
      );
    });

    slowTest('if maxAttempts is set explicitly, each handover uses up one attempt', async () => {
      const { service, attempts } = await deploy(5, { maxAttempts: 3 });
      expect(attempts).toEqual([1, 2, 3]);
      expect(service.messages('JOB_FAILED')).toEqual([expect.stringContaining('gave up')]);
    });

    slowTest('a handover counts as a failed attempt if the next run is already due', async () => {
      const { service, attempts } = await deploy(17);
      expect(attempts).toHaveLength(16);
      expect(service.messages('JOB_FAILED')).toEqual([
        expect.stringContaining(`gave up on the run for ${iso(40)}`),
      ]);
      expect(service.ticks).toContain(100);
    });

    slowTest('a crash counts as a failed attempt', async () => {
      const service = await elected(kind);
      service.add(NO_LEASE, hang);
      for (const seconds of [41, 49, 57]) {
        await service.runTo(seconds);
        const { leader } = service;
        service.kill(leader);
        void service.launch(leader.ip).add(NO_LEASE, hang);
      }
      await service.runTo(70);
      expect([service.ticks, service.messages('JOB_FAILED').length]).toEqual([[40, 40, 40], 1]);
    });
  });
});

describe('for schedules on a single node,', () => {
  /** Restarts the node during a run that never finishes, at each of the given times. */
  async function restartAt(times: readonly number[], options = {}): Promise<ScheduleCluster> {
    const { cluster, record } = singleNode({ runLeaseMs: 0, ...options }, untilAborted);
    for (const seconds of times) {
      await cluster.runTo(seconds);
      await cluster.restart(0);
      void cluster.add({ record, runLeaseMs: 0, ...options }, untilAborted);
    }
    await cluster.advance(1_500);
    return cluster;
  }

  test('each graceful restart raises the attempt limit by one, and does not lengthen the backoff', async () => {
    const cluster = await restartAt([11, 13, 15]);
    expect(cluster.attempts.map(({ at }) => at)).toEqual([10_000, 12_000, 14_000, 16_000]);
    expect(cluster.warned('SCHEDULE_INTERRUPTED').at(-1)).toContain('attempt 3 of 6');
  });

  test.each([
    ['maxAttempts is set', [11, 13, 15], { maxAttempts: 3 }, 'attempt 3 of 3'],
    ['the next run is due', [11, 13, 15, 20], {}, 'attempt 4 of 4'],
  ])('graceful restarts count toward the attempt limit if %s', async (_, times, options, attempt) => {
    const cluster = await restartAt(times, options);
    expect(cluster.errorMessages).toEqual([
      expect.stringContaining(`gave up on the run for ${iso(10)}; ${attempt} failed`),
    ]);
  });

  test('aborting the schedule during a run counts as a handover, not as a failed attempt', async () => {
    const aborter = new AbortController();
    const { cluster, record, done } = singleNode({ signal: aborter.signal, runLeaseMs: 0 }, untilAborted);
    await cluster.runTo(11);
    aborter.abort();
    await cluster.finish(done);
    expect(record.state.run).toMatchObject({ result: 'interrupted', handovers: 1 });
  });

  test.each([
    ['retries an interrupted run if the next run is not yet due', 0, [0], []],
    [
      'gives up on an interrupted run if the next run is already due',
      -10,
      [0],
      [/gave up.*has no recorded result\. .* without receiving SIGTERM/],
    ],
  ])('a new leader %s', async (_, due, ticks, errors) => {
    const run = storedRun(due, { result: 'running', term: null, attempt: 3, handovers: 3 });
    const { cluster } = singleNode(
      { runLeaseMs: 0 },
      undefined,
      new ScheduleRecord().edit({ cursorMs: wallMs(due), run }),
    );
    await cluster.runTo(2);
    expect(cluster.ticks()).toEqual(ticks);
    expect(cluster.errorMessages).toEqual(errors.map((error) => expect.stringMatching(error)));
  });

  test('a retry that only handovers had allowed is dropped once the next run is due', async () => {
    const run = storedRun(-10, { result: 'interrupted', attempt: 3, handovers: 3, retryAtMs: wallMs(-9) });
    const { cluster } = singleNode({}, undefined, new ScheduleRecord().edit({ cursorMs: wallMs(-10), run }));
    await cluster.runTo(2);
    expect(cluster.ticks()).toEqual([0]);
    expect(cluster.errorMessages).toEqual([
      expect.stringMatching(`gave up on the run for ${iso(-10)}; attempt 3 of 3 did not succeed\\. The job`),
    ]);
  });

  test('a schedule that has had nothing to store does not delay stop()', async () => {
    const { cluster } = singleNode({}, undefined, new ScheduleRecord().edit());
    await cluster.runTo(1);
    await cluster.finish(cluster.node(A).stop());
    expect([cluster.now, cluster.warnings]).toEqual([1_000, []]);
  });
});

test('a leader that is handing over does not report the state in its registry as unreadable', async () => {
  const service = await elected('nodes');
  const { raft } = service.add({ runLeaseMs: 0 }, hang).leader;
  await service.runTo(11);
  const resigned = raft.resign();
  await service.world.advance(100);
  expect(raft.leader).toBeNull();
  expect(raft.internalScheduling.host.schedules.get('report')?.unreadable?.()).toBeNull();
  await service.finish<unknown>(resigned);
});
