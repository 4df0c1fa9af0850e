// Schedules share caches with the whole process, and a timer and record stores with their node. Each test
// uses two schedules that differ, and checks that neither affects the other.
import { controlSchedule, schedule } from 'raftbeat/schedule';
import { MemoryRecord } from 'raftbeat/testing';
import { describe, expect, test, vi } from 'vitest';
import { declareOpen } from '../../../src/runtime/open-endpoints.ts';
import { Calendar } from '../../../src/schedule/calendar/calendar.ts';
import { cleanups } from '../../support/cleanups.ts';
import { A, B } from '../../support/constants.ts';
import {
  attemptsOn,
  delay,
  fail,
  HOUR,
  hang,
  ScheduleCluster,
  START,
} from '../../support/schedules/schedule-cluster.ts';
import { HostCluster } from '../../support/virtual/host-cluster.ts';

const short = (ms: number): string => new Date(ms).toISOString().slice(5, 16);
const namesIn = ({ value }: MemoryRecord): string[] => Object.keys(JSON.parse(value!).schedules);

describe('calendars that are asked about the same time', () => {
  const NOON = Date.parse('2031-06-10T12:00Z');
  const CALENDARS = [
    { cron: '0 3 * * *', zone: 'UTC', before: '06-10T03:00', after: '06-11T03:00' },
    { cron: '0 3 * * *', zone: 'Asia/Tokyo', before: '06-09T18:00', after: '06-10T18:00' },
    { cron: '0 3 * * *', zone: 'Asia/Kolkata', before: '06-09T21:30', after: '06-10T21:30' },
    { cron: '0 4 * * *', zone: 'Asia/Tokyo', before: '06-09T19:00', after: '06-10T19:00' },
  ];

  test('each find their own next and previous run', () => {
    const found = CALENDARS.map(({ cron, zone }) => {
      const calendar = new Calendar(cron, zone);
      const [before] = calendar.backwards(0, NOON - 1);
      return { cron, zone, before: short(before!), after: short(calendar.next(NOON)) };
    });
    expect(found).toEqual(CALENDARS);
  });

  test('tell the last millisecond before a run from the time of the run', () => {
    const next = (ms: number) => short(new Calendar('0 12 * * *', 'UTC').next(ms));
    const latest = (ms: number) => short(new Calendar('0 12 * * *', 'UTC').backwards(0, ms).next().value);
    expect([next(NOON - 1), next(NOON)]).toEqual(['06-10T12:00', '06-11T12:00']);
    expect([latest(NOON - 1), latest(NOON)]).toEqual(['06-09T12:00', '06-10T12:00']);
  });

  test('move a run out of a daylight saving gap only in the zone that has the gap', () => {
    const runs = ['America/Sao_Paulo', 'America/Nuuk', 'Atlantic/South_Georgia'].map((zone) =>
      short(new Calendar('30 23 * * *', zone).next(Date.parse('2031-03-29T12:00Z'))),
    );
    expect(runs).toEqual(['03-30T02:30', '03-30T01:00', '03-30T01:30']);
  });
});

test('an invalid time zone is rejected every time, even after a valid one', () => {
  expect(new Calendar('@daily', 'Europe/Berlin').timeZone).toBe('Europe/Berlin');
  for (const _ of [1, 2]) expect(() => new Calendar('@daily', 'Europe/Bonn')).toThrow(/^timeZone: /);
});

describe('two schedules on one node', () => {
  test('catch up on the runs of their own time zones', async () => {
    const cluster = new ScheduleCluster();
    for (const [name, timeZone] of Object.entries({ utc: 'UTC', india: 'Asia/Kolkata' }))
      void cluster.add({ name, cron: '0 * * * *', timeZone, catchUp: 2 });
    await cluster.runTo(2);
    cluster.peer(A).host.stepWall(5 * HOUR);
    await cluster.runTo(5);
    const runsOf = (name: string) => cluster.ticks(name).map((seconds) => short(START + seconds * 1_000));
    expect(runsOf('utc')).toEqual(['11-15T02:00', '11-15T03:00']);
    expect(runsOf('india')).toEqual(['11-15T01:30', '11-15T02:30']);
  });

  test.each([
    ['the registry', undefined],
    ['one record', new MemoryRecord()],
  ])('with their state in %s start on time, and one outlives the other', async (_, record) => {
    const cluster = new ScheduleCluster([A], { leaderTimeoutMs: 2_300 });
    const aborter = new AbortController();
    void cluster.add({ name: 'rare', cron: '*/5 * * * * *', record });
    void cluster.add({ name: 'often', cron: '*/2 * * * * *', record, signal: aborter.signal });
    await cluster.runTo(8.5);
    aborter.abort();
    await cluster.runTo(15.5);
    const starts = cluster.attempts.filter(({ at }) => at > 3_000).map(({ name, at }) => `${name} ${at}`);
    expect(starts).toEqual([
      'often 4000',
      'rare 5000',
      'often 6000',
      'often 8000',
      'rare 10000',
      'rare 15000',
    ]);
  });

  test('keep their state in their own records, and an unresponsive record delays only its own schedule', async () => {
    const cluster = new ScheduleCluster();
    const [stuck, healthy] = [new MemoryRecord(), new MemoryRecord()];
    void cluster.add({ name: 'stuck', cron: '*/2 * * * * *', record: stuck });
    void cluster.add({ name: 'healthy', cron: '*/2 * * * * *', record: healthy });
    await cluster.runTo(3);
    expect([namesIn(stuck), namesIn(healthy)]).toEqual([['stuck'], ['healthy']]);
    vi.spyOn(stuck, 'swap').mockImplementation(hang);
    await cluster.runTo(7);
    expect([cluster.ticks('stuck'), cluster.ticks('healthy')]).toEqual([[2], [2, 4, 6]]);
  });

  test("on one record: aborting one cancels neither the other's write nor its polling", async () => {
    const cluster = new ScheduleCluster();
    const [record, aborter] = [new MemoryRecord(), new AbortController()];
    void cluster.add({ name: 'aborted', cron: '@yearly', record, signal: aborter.signal });
    void cluster.add({ cron: '22 * * * * *', record });
    await cluster.runTo(1.5);
    const swap = record.swap.bind(record);
    vi.spyOn(record, 'swap').mockImplementationOnce((...args) =>
      delay(cluster.peer(A), 500).then(() => swap(...args)),
    );
    await cluster.runTo(2.2);
    aborter.abort();
    await cluster.runTo(3);
    expect([cluster.ticks(), cluster.errorCodes]).toEqual([[2], []]);
    const read = vi.spyOn(record, 'read');
    await cluster.runTo(5);
    expect(read).toHaveBeenCalled();
  });

  test('do not wait for each other, and do not share a pause or a fault', async () => {
    const cluster = new ScheduleCluster();
    const cron = '*/2 * * * * *';
    void cluster.add({ name: 'endless', cron }, hang);
    void cluster.add({ name: 'failing', cron, maxAttempts: 1 }, fail);
    void cluster.add({ name: 'paused', cron });
    void cluster.add({ cron });
    await cluster.runTo(3);
    await cluster.finish(controlSchedule(cluster.node(A), 'paused').pause());
    await cluster.runTo(5);
    expect(['endless', 'paused', 'report'].map((name) => cluster.ticks(name))).toEqual([[2], [2], [2, 4]]);
    expect(JSON.stringify(cluster.faults())).toMatch(/^(?!.*(report|paused)).*failing/);
  });
});

describe('schedules of the same name', () => {
  test('on two nodes in one process follow their own definitions and clocks', async () => {
    const [first, second] = [new ScheduleCluster(), new ScheduleCluster()];
    void first.add({ cron: '*/2 * * * * *' }, hang);
    void second.add({ cron: '*/3 * * * * *' });
    await first.runTo(3);
    await second.runTo(8);
    expect([first.ticks(), second.ticks().slice(-2)]).toEqual([[2], [4, 7]]);
    await first.finish(first.control.pause());
    await second.runTo(11);
    expect(second.ticks().at(-1)).toBe(10);
  });

  test("on two nodes that share a record object use their own node's clock", async () => {
    const record = new MemoryRecord();
    const [idle, active] = [new ScheduleCluster(), new ScheduleCluster()];
    void idle.add({ record });
    void active.add({ record, cron: '*/2 * * * * *' });
    await active.runTo(5);
    expect(active.ticks()).toEqual([2, 4]);
  });

  test('in two groups of one host have separate states in one record', async () => {
    const { world, sites } = new HostCluster([A], { groups: 2 });
    const { raft } = sites[0]!;
    const record = new MemoryRecord();
    const runs: string[] = [];
    for (const [group, cron] of Object.entries({ g0: '23 * * * * *', g1: '23,24 * * * * *' }))
      void schedule(raft.group(group), { name: 'report', cron, record }, () => runs.push(group));
    await world.settle(raft.start(), 1_000);
    await world.advance(4_500);
    expect([runs.toSorted(), namesIn(record).length]).toEqual([['g0', 'g1', 'g1'], 2]);
  });
});

test('errors are left out of the history only on the node whose transport is unauthenticated', async () => {
  const clusters = [A, B].map((ip) => new ScheduleCluster([ip]));
  cleanups.push(declareOpen(A));
  // A node with the same id in another cluster stops.
  declareOpen(A)();
  for (const cluster of clusters) {
    void cluster.add({ cron: '22 * * * * *', maxAttempts: 1 }, fail);
    await cluster.runTo(2.5);
  }
  const hasError = clusters.map(({ leader }) => attemptsOn(leader.node).map((entry) => 'error' in entry));
  expect(hasError).toEqual([[false], [true]]);
});
