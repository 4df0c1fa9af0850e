import { expect, test } from 'vitest';
import { Calendar } from '../../../src/schedule/calendar/calendar.ts';
import { formatInterval, parseInterval } from '../../../src/schedule/calendar/interval.ts';
import { fail, HOUR, ScheduleCluster } from '../../support/schedules/schedule-cluster.ts';

test.each([
  ['@every 90m', 5_400],
  ['@every 1h30m', 5_400],
  ['  @EVERY  1h \t30m\n', 5_400],
  ['@every 90 m', 5_400],
  ['@every 1.1h', 3_960],
  ['@every 2D 0h 1s', 172_801],
])('%j is due at the multiples of %i s', (cron, seconds) => {
  const ms = seconds * 1_000;
  const calendar = new Calendar(cron, 'UTC');
  expect(calendar.upcoming(7 * ms - 1, 2)).toEqual([7 * ms, 8 * ms]);
  expect([...calendar.backwards(5 * ms, 7 * ms)]).toEqual([7 * ms, 6 * ms]);
  expect([...calendar.backwards(5 * ms - 1, 6 * ms - 1)]).toEqual([5 * ms]);
  expect(Calendar.fromId(calendar.id)?.next(0)).toBe(ms);
});

test.each(['', '90', '1h30', '-5m', '1h -5m', '500ms', '1M', '1w', '5 minutes', '1:30'])(
  'the duration %j is rejected with the valid units',
  (duration) => {
    expect(() => new Calendar(`@every ${duration}`, 'UTC')).toThrow(/^cron: .*d, h, m or s.*'@every 90m'/);
  },
);

test.each(['0s', '0h0m', '0.5s', '1.0001s', '36501d'])(
  'the duration %j is rejected with the valid range',
  (duration) => {
    expect(() => new Calendar(`@every ${duration}`, 'UTC')).toThrow(
      /^cron: .*whole seconds, from '@every 1s'/,
    );
  },
);

test.each(['*/90 * * * *', '0 */36 * * *', 'every 5m', '5m', 5_000])(
  'the error for %j suggests an interval',
  (cron) => {
    expect(() => new Calendar(cron as string, 'UTC')).toThrow("'@every 90m'");
  },
);

test('daylight saving time does not affect an interval', () => {
  const from = Date.parse('2027-03-27T00:00:00Z');
  const calendar = new Calendar('@every 1d', 'Europe/Berlin');
  expect(calendar.upcoming(from, 2)).toEqual([from + 24 * HOUR, from + 48 * HOUR]);
});

test('missed runs are caught up, even if the spelling and the time zone have changed', async () => {
  const cluster = new ScheduleCluster();
  void cluster.add({ cron: '@every 20s' });
  await cluster.runTo(25);
  await cluster.restart(40_000);
  void cluster.add({ cron: '@Every 0m 20s', timeZone: 'BST', catchUp: 5 });
  await cluster.runTo(85);
  expect(cluster.ticks()).toEqual([20, 40, 60, 80]);
  expect(cluster.warnings.filter(({ code }) => code.startsWith('SCHEDULE'))).toEqual([]);
});

test('an interval has retries, a history and controls', async () => {
  const cluster = new ScheduleCluster();
  void cluster.add({ cron: '@every 20s' }, ({ attempt }) => attempt === 1 && fail());
  await cluster.runTo(25);
  await cluster.finish(cluster.control.pause());
  await cluster.runTo(45);
  expect(cluster.ticks()).toEqual([20, 20]);
  expect(cluster.history.map(({ result }) => result)).toEqual(['failed', 'succeeded']);
});

test.each([
  ['@every 90m', '@every 1h30m'],
  ['@every 86401s', '@every 1d1s'],
  ['@every 876000h', '@every 36500d'],
])('%j is stored as %j', (cron, stored) => {
  expect(formatInterval(parseInterval(cron))).toBe(stored);
});
