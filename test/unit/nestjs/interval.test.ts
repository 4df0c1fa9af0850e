import { LeaderCron, LeaderInterval, type ScheduleContext } from 'raftbeat/nestjs';
import { expect, test } from 'vitest';
import { fail, START } from '../../support/schedules/schedule-cluster.ts';
import { Application, reports } from './application.ts';

test.each([
  [LeaderInterval(20_000), [20, 40]],
  [LeaderInterval(20_000, { maxAttempts: 2 }), [20, 20, 40, 40]],
  [LeaderInterval('sync', 20_000, { maxAttempts: 2 }), [20, 20, 40, 40]],
  [LeaderInterval(0, { disabled: true }), []],
])(
  'a failing method runs at each interval, as often as its options say (%#)',
  async (decorator, expected) => {
    const runs: number[] = [];
    const job = ({ scheduledAt }: ScheduleContext) =>
      runs.push((scheduledAt.getTime() - START) / 1_000) && fail();
    const app = new Application();
    await app.boot({ providers: [reports([decorator], job)] });
    await app.advance(45_000);
    expect(runs).toEqual(expected);
  },
);

test.each([
  ['Reports.send', '@every 1h30m', LeaderInterval(5_400_000)],
  ['sync', '@every 1s', LeaderInterval('sync', 1_000)],
  ['Reports.send', '@every 4m6s', LeaderInterval(4.1 * 60 * 1_000)],
  ['sync', '@every 5s', LeaderInterval('sync', '5000' as never)],
  ['sync', '@every 30d', LeaderInterval(30 * 86_400_000, { name: 'sync' })],
  ['Reports.send', '@every 1d 1h 30m', LeaderCron('@every 1d 1h 30m')],
])('the schedule %s is registered as %j', async (name, cron, decorator) => {
  const app = new Application();
  await app.boot({ providers: [reports([decorator])] });
  expect(app.raft.metrics().schedules).toMatchObject([{ name, cron }]);
});

test.each([500, 1_500, 0, -1_000, Number.NaN, Infinity, undefined, 0.1, '5s'])(
  'the interval %s fails the bootstrap',
  async (ms) => {
    await expect(
      new Application().boot({ providers: [reports([LeaderInterval(ms as number)])] }),
    ).rejects.toThrow(new RegExp(`^Reports.send in AppModule: .*whole seconds.*got "?${ms}.*@WhileLeader`));
  },
);
