import { RaftNode } from 'raftbeat';
import { RaftHost } from 'raftbeat/host';
import { Replica } from 'raftbeat/replicas';
import { schedule } from 'raftbeat/schedule';
import { MemoryRecord } from 'raftbeat/testing';
import { describe, expect, test, vi } from 'vitest';
import { ScheduleCluster } from '../../support/schedules/schedule-cluster.ts';
import { World } from '../../support/virtual/time.ts';

describe('the check for an expression with both day fields', () => {
  const warningsFor = (options: object): string[] => {
    const cluster = new ScheduleCluster();
    void cluster.add({ cron: '0 9 * * *', ...options });
    return cluster.warned('SCHEDULE_AMBIGUOUS');
  };

  test.each([
    [{ cron: '0 3 1,15 * MON' }, /either.*node-cron.*"0 3 1,15 \* \+MON".*ignore.* 2023-11-15T03:00:00.000Z/],
    [{ cron: '0 0 3 1-8 * Monday,Friday' }, /"0 0 3 1-8 \* \+Monday,Friday"/],
  ])('warns about %j, and lists the next three runs', (options, expected) => {
    expect(warningsFor(options)).toEqual([expect.stringMatching(expected)]);
  });

  test.each([
    { cron: '0 0 9 ? * MON' },
    { cron: '0 0 9 * * ?' },
    { cron: '0 9 ? * MON' },
    { cron: '0 3 1-7 * +MON' },
    { cron: '0 3 1-7 * ?' },
    { cron: '0 3 1-7 * *' },
    { cron: '0 0 3 * 1 Monday' },
    { cron: '@weekdays' },
    { cron: '@every 1h 30m' },
    { cron: '@every 1d 2h 3m 4s' },
    { cron: '0 /5 * * *' },
    { cron: '* */5 * * * *' },
  ])('does not warn about %j', (options) => {
    expect(warningsFor(options)).toEqual([]);
  });
});

test.each([
  ['report', (options: object) => new RaftNode({ ip: 'a', ...options })],
  ['jobs/report', (options: object) => new RaftHost({ ip: 'a', ...options })],
  ['report', (options: object) => new Replica({ label: 'a', record: new MemoryRecord(), ...options })],
])('registering the schedule %s logs its next run, and whether it waits for start()', (name, create) => {
  const logger = { info: vi.fn(), warn: vi.fn(), error: vi.fn() };
  const options = {
    name: 'report',
    cron: '0 3 * * *',
    timeZone: 'Europe/Berlin',
    record: new MemoryRecord(),
  };
  for (const isStarted of [false, true]) {
    const owner = create({ logger, clock: new World().host() });
    if (isStarted) void owner.start();
    void schedule(owner instanceof RaftHost ? owner.group('jobs') : owner, options, () => {});
  }
  expect(logger.info.mock.calls).toEqual([
    [
      { node: 'a', event: 'schedule', schedule: name },
      `raftbeat: schedule "${name}" ("0 3 * * *" in Europe/Berlin) waits for start(); once started, it next runs at 2023-11-15T02:00:00.000Z`,
    ],
    [
      { node: 'a', event: 'schedule', schedule: name },
      `raftbeat: schedule "${name}" ("0 3 * * *" in Europe/Berlin) next runs at 2023-11-15T02:00:00.000Z`,
    ],
  ]);
});

test('a schedule whose signal is already aborted is checked, but promises no run', async () => {
  const logger = { info: vi.fn(), warn: vi.fn(), error: vi.fn() };
  const world = new World();
  const raft = new RaftNode({ ip: 'a', registry: true, logger, clock: world.host() });
  await schedule(raft, { name: 'check', cron: '0 3 1,15 * MON', signal: AbortSignal.abort() }, () => {});
  await world.advance(1);
  expect(logger.info).not.toHaveBeenCalled();
  expect(logger.warn).toHaveBeenCalledWith(expect.anything(), expect.stringContaining('it would run at'));
});
