import { MemoryRecord } from 'raftbeat/testing';
import { describe, expect, test } from 'vitest';
import { INITIAL } from '../../../src/schedule/state/state.ts';
import { WriteVolume } from '../../../src/schedule/state/write-volume.ts';
import { EVERY_SECOND } from '../../support/schedules/schedule-cluster.ts';
import { elected, KINDS, type Kind } from '../../support/schedules/service.ts';
import { storedRun } from '../../support/schedules/stored-state.ts';
import { sweepOr } from '../../support/sweeps.ts';

interface Run {
  readonly name: string;
  readonly second: number;
  readonly dueSecond?: number;
  readonly startSecond?: number;
  readonly isManual?: true;
}

const every = (seconds: number, name = 'outbox', until = 600): Run[] =>
  Array.from({ length: until / seconds }, (_, at) => ({ name, second: at * seconds }));

/** Writes a record of `kB` twice for each run, and returns the warnings with their times. */
function warningsFor(kB: number, runs: readonly Run[]): [second: number, message: string][] {
  const warnings: [number, string][] = [];
  let now = 0;
  const volume = new WriteVolume(({ message }) => warnings.push([now, message]));
  const sorted = runs.toSorted((a, b) => a.second - b.second);
  for (const { name, second, dueSecond = second, startSecond = second, isManual } of sorted) {
    now = second;
    const times = { scheduledAtMs: dueSecond * 1_000, startedAtMs: startSecond * 1_000 };
    const run = { ...storedRun(0), ...times, ...(isManual && { isManual }) };
    for (const _ of [1, 2]) volume.add(second * 1_000, kB * 1_000, [{ name, state: { ...INITIAL, run } }]);
  }
  return warnings;
}

describe('the warning about the volume of writes', () => {
  test.each([
    [1, 3.1],
    [1, 30],
    [10, 31],
    [60, 190],
  ])('comes once, within two minutes, for a run every %d s in a record of %d kB', (seconds, kB) => {
    expect(warningsFor(kB, every(seconds))).toEqual([
      [
        expect.toSatisfy((second: number) => second <= 120),
        expect.stringMatching(/^schedule "outbox".* 500 MB a day.* Give this schedule a record of its own/),
      ],
    ]);
  });

  test('names the most frequent schedule', () => {
    const runs = [...every(30, 'slower'), ...every(2), ...every(20, 'slow')];
    expect(warningsFor(30, runs)[0]?.[1]).toMatch(/^schedule "outbox".*30 kB.*frequent too.* split them/);
  });

  const midnight = Array.from(
    { length: 200 },
    (_, at): Run => ({ name: `daily ${at}`, second: 100 + at, dueSecond: 100 }),
  );
  const missed = (seconds: number): Run[] =>
    every(1, 'outbox', 50).map((run) => ({ ...run, dueSecond: (run.second - 49) * seconds }));
  const longRuns: Run[] = [
    { name: 'import', second: 3_590, dueSecond: 0, startSecond: 0 },
    { name: 'import', second: 3_600 },
  ];
  test.each<[string, number, Run[]]>([
    ['460 MB a day', 2.7, every(1)],
    ['a run every minute at 430 MB a day', 150, every(60)],
    ['a burst at midnight', 100, midnight],
    ['that burst beside a run every minute', 100, [...midnight, ...every(60)]],
    ['a run every second during one minute', 100, every(1, 'outbox', 60)],
    ['the missed runs of an hourly schedule', 100, missed(3_600)],
    ['the missed runs of a schedule that is due every minute', 100, missed(60)],
    ['the end of one long run and the start of the next', 300, longRuns],
    ['manual runs', 100, every(1).map((run) => ({ ...run, isManual: true }))],
  ])('does not come for %s', (_, kB, runs) => {
    expect(warningsFor(kB, runs)).toEqual([]);
  });

  test.each([
    [1_000, []],
    [
      1_001,
      [expect.stringMatching(/more than 500 MB to it in 1439 min.*500 kB each time.*Spread the schedules/)],
    ],
  ])('with %i writes of 500 kB on each of three days, in no pattern', (count, expected) => {
    const messages: string[] = [];
    const volume = new WriteVolume(({ message }) => messages.push(message));
    for (let write = 0; write < 3 * count; write++) volume.add(7 + (write * 86_400_000) / count, 500_000, []);
    expect(messages).toEqual(expected);
  });

  test.each([
    [10, 1],
    [0, 0],
  ])('with %d other schedules in the record, the elector emits %d', async (others, count) => {
    const service = await elected('replicas');
    for (let at = 0; at < others; at++) service.add({ name: `daily ${at}`, cron: '@daily' });
    service.add({ name: 'x'.repeat(250), cron: EVERY_SECOND, maxAttempts: 1 }, ({ scheduledAt }) => {
      if (scheduledAt.getSeconds() % 2 === 0) throw new Error('x'.repeat(200));
    });
    await service.runTo(125);
    expect(service.messages('LARGE_RECORD')).toHaveLength(count);
  });
});

test.each(sweepOr<readonly Kind[]>(KINDS, ['replicas']))(
  'on %s, a schedule that is paused in its old record moves without a repeated run, although leadership returns there',
  async (kind) => {
    const service = await elected(kind, { usesRecord: true });
    const own = new MemoryRecord();
    service.add({ cron: EVERY_SECOND });
    await service.runTo(10.5);
    await service.finish(service.followers[0].control.pause());
    for (const old of [...service.instances]) {
      await service.stop(old);
      void service.launch(old.ip).add({ cron: EVERY_SECOND, record: own });
      for (const _ of [1, 2, 3]) {
        await service.world.advance(2_500);
        await service.finish<unknown>(service.leader.raft.resign());
      }
    }
    await service.runTo(44.5);
    expect(service.ticks).toEqual([...new Set(service.ticks)]);
    expect(service.ticks.slice(-3)).toEqual([42, 43, 44]);
  },
);
