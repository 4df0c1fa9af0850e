import { RaftNode } from 'raftbeat';
import { RaftHost } from 'raftbeat/host';
import { Replica } from 'raftbeat/replicas';
import { schedule } from 'raftbeat/schedule';
import { MemoryRecord } from 'raftbeat/testing';
import { describe, expect, test, vi } from 'vitest';
import { ScheduleCluster } from '../../support/schedules/schedule-cluster.js';
import { singleNode } from '../../support/schedules/stored-state.js';
import { World } from '../../support/virtual/time.js';

describe('the check for a misleading cron expression or time zone', () => {
  const warningsFor = (options: object): string[] => {
    const cluster = new ScheduleCluster();
    void cluster.add({ cron: '0 9 * * *', ...options });
    return cluster.warned('SCHEDULE_AMBIGUOUS');
  };

  test.each([
    [
      { cron: '0 12 * * ? *' },
      /AWS.*meant "0 12 \* \* \?"\. .* 2023-11-14T23:12:00.000Z, \S+T00:12:00.000Z, \S+T01:12:00.000Z$/,
    ],
    [{ cron: '0 0 ? * 1 *' }, /AWS.*Sunday = 0/],
    [
      { cron: '* /5 * * * *' },
      /space.*meant "\*\/5 \* \* \* \*".*T22:15:00.000Z, \S+T22:15:01.000Z, \S+T22:15:02.000Z$/,
    ],
    [{ cron: '0 3 1-7 * MON' }, /either.*node-cron.*"0 3 1-7 \* \+MON".*ignore.* 2023-11-20T03:00:00.000Z/],
    [{ cron: '0 0 3 */2 * Monday,Friday' }, /"0 0 3 \*\/2 \* \+Monday,Friday"/],
    [{ cron: '* /5 * 1 * MON' }, /space/],
    [{ timeZone: 'BST' }, /"BST".*Asia\/Dhaka.*2023-11-15T03:00:00.000Z/],
    [{ timeZone: 'ist' }, /Asia\/(Calcutta|Kolkata)/],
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
    { cron: '0 /5 * * *' },
    { cron: '* */5 * * * *' },
    { timeZone: 'utc' },
    { timeZone: 'CET' },
    { timeZone: 'Europe/London' },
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

test.each(['UCT', 'GMT', 'EET', 'MET', 'WET', 'PRC', 'ROC', 'ROK'])(
  'the time zone %s causes no warning about an ambiguous abbreviation',
  (timeZone) => {
    expect(singleNode({ timeZone }).cluster.warned('SCHEDULE_AMBIGUOUS')).toEqual([]);
  },
);

test('a schedule whose signal is already aborted is checked, but promises no run', async () => {
  const logger = { info: vi.fn(), warn: vi.fn(), error: vi.fn() };
  const world = new World();
  const raft = new RaftNode({ ip: 'a', registry: true, logger, clock: world.host() });
  await schedule(raft, { name: 'check', cron: '0 3 1-7 * MON', signal: AbortSignal.abort() }, () => {});
  await world.advance(1);
  expect(logger.info).not.toHaveBeenCalled();
  expect(logger.warn).toHaveBeenCalledWith(expect.anything(), expect.stringContaining('it would run at'));
});
