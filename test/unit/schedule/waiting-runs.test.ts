// With `catchUp: 'none'`, a late run starts only if it has waited for a manual run or a delayed retry.
import type { ScheduleOptions } from 'raftbeat/schedule';
import { expect, test, vi } from 'vitest';
import type { State } from '../../../src/schedule/state/state.ts';
import { kindsOr } from '../../support/schedules/kinds.ts';
import { fail, hang, iso, START, wallMs } from '../../support/schedules/schedule-cluster.ts';
import { EVERY_MINUTE, elected, type Job } from '../../support/schedules/service.ts';
import { ScheduleRecord, singleNode, storedRun } from '../../support/schedules/stored-state.ts';

const DELAYS = { retryDelaysMs: [60_000] };
const REQUEST = { requestedRunAtMs: wallMs(1) };
const failedAt = (seconds: number) =>
  ({ result: 'failed', finishedAtMs: wallMs(seconds), retryAtMs: wallMs(seconds + 1) }) as const;
const manual = (change: object) => ({ run: storedRun(1, { isManual: true, ...change }) });

// Runs are due every 10 s, and the failover allowance is 5 s.
test.each<[string, number, Partial<State>, Partial<ScheduleOptions>, number[]]>([
  ['a request', 17, REQUEST, {}, [1]],
  ['a request', 27, REQUEST, {}, [1]],
  ['a manual run that ended too long ago', 17, manual({ attempt: 3, finishedAtMs: wallMs(11) }), {}, []],
  ['a request', 12, REQUEST, {}, [1, 10]],
  ['a request', 22, REQUEST, {}, [1, 20]],
  ['a request, with catch-up', 17, REQUEST, { catchUp: 'latest' }, [1, 10]],
  ['a delayed retry', 17, { run: storedRun(0, failedAt(1)) }, DELAYS, [0]],
  ['a delayed retry', 12, { run: storedRun(0, failedAt(1)) }, DELAYS, [0, 10]],
  ['the retry of a manual run', 17, manual(failedAt(2)), {}, [1]],
  [
    'the retry of a manual run that timed out',
    17,
    manual({ ...failedAt(2), result: 'timedOut' }),
    {},
    [1, 10],
  ],
  [
    'a manual run that has just ended its backoff',
    17,
    manual({ ...failedAt(9), attempt: 4 }),
    { maxAttempts: 5 },
    [1, 10],
  ],
  [
    'a request behind a manual run',
    17,
    { ...manual({ finishedAtMs: wallMs(16) }), requestedRunAtMs: wallMs(2) },
    {},
    [2, 10],
  ],
  [
    'a delayed retry that was just given back',
    17,
    {
      run: storedRun(0, {
        result: 'pending',
        startedAtMs: wallMs(16),
        finishedAtMs: null,
        retryAtMs: wallMs(16),
      }),
    },
    DELAYS,
    [0, 10],
  ],
])(
  'a leader that finds %s at %d s starts only runs that are not missed',
  async (_, seconds, state, options, expected) => {
    const ticks: number[] = [];
    const { cluster } = singleNode(
      { catchUp: 'none', ...options },
      ({ scheduledAt }) => ticks.push((scheduledAt.getTime() - START) / 1_000),
      new ScheduleRecord().edit(state),
    );
    await cluster.advance(seconds * 1_000);
    await cluster.start();
    await cluster.advance(2_000);
    expect(ticks).toEqual(expected);
    expect(cluster.warned('SCHEDULE_SKIPPED')).toEqual(
      expected.includes(10) ? [] : [expect.stringContaining(iso(10))],
    );
  },
);

test('a manual run during a pause skips nothing', async () => {
  const { cluster, record } = singleNode(
    { catchUp: 'none' },
    () => {},
    new ScheduleRecord().edit({ ...REQUEST, pausedAtMs: wallMs(1) }),
  );
  await cluster.advance(17_000);
  await cluster.start();
  await cluster.advance(2_000);
  expect(record.state).toMatchObject({ cursorMs: wallMs(0), run: { result: 'succeeded' } });
});

test.each(
  kindsOr('replicas').flatMap(
    (kind) =>
      [
        [kind, undefined],
        [kind, 1_000],
      ] as const,
  ),
)(
  'on %s, a run starts after it has waited for two attempts of a manual run (timeoutMs: %s)',
  async (kind, timeoutMs) => {
    const job = vi.fn<Job>().mockImplementationOnce((_, on) => on.work(45_000).then(fail));
    const service = (await elected(kind)).add({ ...EVERY_MINUTE, catchUp: 'none', timeoutMs }, job);
    await service.finish(service.leader.control.runNow({ scheduledAt: new Date(wallMs(1)) }));
    await service.runTo(54);
    expect(service.ticks).toEqual([1, 1, 40]);
  },
);

test('a run that an outage made late is skipped, although its leader then retries a manual run', async () => {
  const job = vi.fn<Job>().mockImplementationOnce(fail);
  const service = (await elected('replicas')).add({ ...DELAYS, catchUp: 'none' }, job);
  await service.finish(service.leader.control.runNow({ scheduledAt: new Date(wallMs(1)) }));
  await service.runTo(9);
  service.isRecordDown = true;
  await service.runTo(15.5);
  service.isRecordDown = false;
  await service.runTo(21);
  expect(service.ticks).toEqual([1, 1, 20]);
});

test('a retry after the backoff leaves a late run due', async () => {
  const stored = new ScheduleRecord().edit({ run: storedRun(0, failedAt(1)) });
  const { cluster, record } = singleNode({ catchUp: 'none', maxAttempts: 3 }, hang, stored);
  await cluster.advance(16_000);
  await cluster.start();
  await cluster.advance(2_000);
  expect(record.state).toMatchObject({ cursorMs: wallMs(0), run: { attempt: 2, result: 'running' } });
});

test('a late run ends the excuse for handovers before a delayed retry can skip it', async () => {
  const stored = new ScheduleRecord().edit({
    run: storedRun(0, { ...failedAt(1), attempt: 3, handovers: 2 }),
  });
  const { cluster } = singleNode({ catchUp: 'none' }, fail, stored);
  await cluster.advance(16_000);
  await cluster.start();
  await cluster.advance(3_500);
  expect([cluster.ticks(), cluster.errorMessages]).toEqual([[], [expect.stringContaining('gave up')]]);
});
