import { describe, expect, test } from 'vitest';
import { A } from '../../support/constants.ts';
import { forbidUnhandledRejections, gate } from '../../support/promises.ts';
import { hang, iso, ScheduleCluster, untilAborted } from '../../support/schedules/schedule-cluster.ts';
import { EVERY_MINUTE, elected, fault, KINDS } from '../../support/schedules/service.ts';
import { ScheduleRecord, singleNode } from '../../support/schedules/stored-state.ts';

forbidUnhandledRejections();

/** Each run has one attempt, which is abandoned after two seconds. */
const ONE_ATTEMPT = { timeoutMs: 2_000, maxAttempts: 1 };

describe.each(KINDS)('on %s, a call that hangs with maxAbandoned', (kind) => {
  test('is retried, and affects neither health nor stop()', async () => {
    const service = await elected(kind);
    const { leader } = service;
    service.add({ timeoutMs: 2_000, maxAbandoned: 1 }, () => service.starts.length === 1 && hang());
    await service.runTo(11.9);
    expect(service.codes).toEqual([]);
    await service.runTo(22);
    expect(service.ticks).toEqual([10, 10, 20]);
    expect(service.codes).toEqual(['JOB_FAILED', 'SCHEDULE_ABANDONED']);
    expect(service.messages('JOB_FAILED')[0]).toContain(`will retry the run for ${iso(10)}; attempt 1`);
    expect(leader.faults).toEqual([]);
    await service.stop(leader);
    expect(service.world.now).toBeLessThan(22_500);
    expect(service.messages('SLOW_JOB')).toEqual([]);
  });

  test('is abandoned at timeoutMs, and no sooner, after a handover has aborted it', async () => {
    const service = await elected(kind);
    const { leader } = service;
    const options = { ...EVERY_MINUTE, timeoutMs: 8_000, maxAbandoned: 1, runLeaseMs: 0 };
    service.add(options, () => service.starts.length === 1 && hang());
    await service.runTo(41);
    await service.finish<unknown>(leader.raft.resign());
    await service.runTo(47.9);
    expect(leader.faults).toMatchObject(fault('hung', 'abandoned after timeoutMs'));
    await service.runTo(48.2);
    expect(service.messages('SCHEDULE_ABANDONED')).toEqual([expect.stringContaining(iso(40))]);
    expect(leader.faults).toEqual([]);
    expect(leader.status.lastRun).toMatchObject({ attempt: 2, result: 'succeeded' });
  });
});

test('at the limit, the next hang blocks the schedule until an abandoned call ends', async () => {
  const first = gate();
  let calls = 0;
  const { cluster } = singleNode({ ...ONE_ATTEMPT, maxAbandoned: 2 }, () =>
    ++calls === 1 ? first.shut : hang(),
  );
  await cluster.runTo(55);
  expect(cluster.ticks()).toEqual([10, 20, 30]);
  expect(cluster.faults()).toMatchObject(fault('hung', 'fewer than maxAbandoned (2)'));
  first.open();
  await cluster.runTo(55.1);
  expect(cluster.ticks()).toEqual([10, 20, 30, 50]);
  await cluster.runTo(85);
  expect(cluster.ticks()).toEqual([10, 20, 30, 50]);
  const counts = cluster.warned('SCHEDULE_ABANDONED').map((text) => /calls: (\d)/.exec(text)?.[1]);
  expect(counts).toEqual(['1', '2', undefined, '2']);
});

test('with Infinity, no hang blocks the schedule', async () => {
  const { cluster } = singleNode({ ...ONE_ATTEMPT, maxAbandoned: Infinity }, hang);
  await cluster.runTo(55);
  expect(cluster.ticks()).toEqual([10, 20, 30, 40, 50]);
  expect(cluster.warned('SUSPICIOUS_VALUE')).toEqual([]);
});

test('by default, a hang blocks the schedule, and the warning names the option', async () => {
  const { cluster } = singleNode(ONE_ATTEMPT, hang);
  await cluster.runTo(35);
  expect(cluster.ticks()).toEqual([10]);
  expect(cluster.warned('JOB_NOT_RUNNING')).toEqual([expect.stringContaining('set maxAbandoned')]);
});

test.each([
  ['it succeeded (after 5000 ms)', () => {}],
  [
    'it failed: no answer from https://',
    () => Promise.reject(new Error('no answer from https://u:hunter2@mail')),
  ],
])('a late result is reported with "%s", and changes no state', async (text, end) => {
  const late = gate();
  const record = new ScheduleRecord();
  const { cluster } = singleNode({ ...ONE_ATTEMPT, maxAbandoned: 1 }, () => late.shut.then(end), record);
  await cluster.runTo(15);
  const before = { value: record.value, status: cluster.status };
  late.open();
  await cluster.runTo(19);
  expect(cluster.warned('SCHEDULE_ABANDONED')[1]).toContain(text);
  expect(cluster.warned('SCHEDULE_ABANDONED').join()).not.toContain('hunter2');
  expect({ value: record.value, status: cluster.status }).toEqual(before);
  expect(cluster.status?.lastRun?.result).toBe('timedOut');
});

test('a job that throws when its signal is aborted is not abandoned', async () => {
  const { cluster } = singleNode({ ...ONE_ATTEMPT, maxAbandoned: 1 }, untilAborted);
  await cluster.runTo(25);
  expect([cluster.ticks(), cluster.warned('SCHEDULE_ABANDONED')]).toEqual([[10, 20], []]);
});

test('a call is abandoned on time while the record does not respond', async () => {
  const record = new ScheduleRecord();
  const { cluster } = singleNode({ ...ONE_ATTEMPT, maxAbandoned: 1 }, hang, record);
  await cluster.runTo(11);
  record.swap = hang;
  await cluster.runTo(12.1);
  expect(cluster.warned('SCHEDULE_ABANDONED')).toHaveLength(1);
});

test('the limit counts by name, across reloads', async () => {
  const cluster = new ScheduleCluster();
  const options = { ...ONE_ATTEMPT, maxAbandoned: 1 };
  const first = new AbortController();
  const ended = cluster.add({ ...options, signal: first.signal }, hang);
  void cluster.add({ ...options, name: 'other' }, hang);
  await cluster.runTo(15);
  first.abort();
  await cluster.finish(ended);
  void cluster.add(options, hang);
  await cluster.runTo(45);
  expect({ report: cluster.ticks(), other: cluster.ticks('other') }).toEqual({
    report: [10, 20],
    other: [10, 20],
  });
});

test('a call that outlives stop() keeps no timer, and is abandoned at timeoutMs after a restart', async () => {
  const cluster = new ScheduleCluster([A], { handoverMs: 500 });
  const options = { timeoutMs: 8_000, maxAbandoned: 1 };
  void cluster.add(options, hang);
  await cluster.runTo(11);
  await cluster.finish(cluster.node(A).stop());
  await cluster.advance(100);
  expect(cluster.peer(A).host.timers).toBe(0);
  await cluster.start();
  void cluster.add(options);
  await cluster.runTo(17.9);
  expect(cluster.ticks()).toEqual([10]);
  await cluster.runTo(22);
  expect(cluster.ticks()).toEqual([10, 10, 20]);
});

test('maxAbandoned without timeoutMs causes a warning', async () => {
  const { cluster } = singleNode({ maxAbandoned: 1 }, hang);
  await cluster.runTo(35);
  expect(cluster.warned('SUSPICIOUS_VALUE')).toEqual([expect.stringContaining('no timeoutMs')]);
  expect(cluster.ticks()).toEqual([10]);
});

test.each([0, undefined])('maxAbandoned: %j needs no timeoutMs', async (maxAbandoned) => {
  const { cluster } = singleNode({ maxAbandoned });
  await cluster.runTo(1);
  expect([...cluster.warned('UNKNOWN_OPTION'), ...cluster.warned('SUSPICIOUS_VALUE')]).toEqual([]);
});
