import { describe, expect, test } from 'vitest';
import { Calendar } from '../../../src/schedule/calendar/calendar.ts';
import { DAY } from '../../support/schedules/schedule-cluster.ts';
import { sweep } from '../../support/sweeps.ts';

describe('when daylight saving time skips the hour before midnight,', () => {
  test.each([
    ['30 23 * * *', ['03-29T01:30', '03-30T01:00', '03-31T00:30']],
    ['15 30 23 29 3 *', ['03-30T01:00']],
    ['0 23 * * *', ['03-29T01:00', '03-30T01:00', '03-31T00:00']],
    ['15,45 23 29 3 *', ['03-30T01:00']],
    ['0 0,23 29,30 3 *', ['03-29T02:00', '03-30T01:00', '03-31T00:00']],
    ['30 22-23 29 3 *', ['03-30T00:30', '03-30T01:00']],
    ['*/30 23 29 3 *', []],
  ])('a fixed-time run in that hour moves to midnight (expression: %j)', (cron, times) => {
    const calendar = new Calendar(cron, 'America/Nuuk');
    const [from, until] = [Date.parse('2025-03-29T00:00Z'), Date.parse('2025-03-31T00:40Z')];
    const expected = times.map((time) => Date.parse(`2025-${time}Z`));
    expect(calendar.upcoming(from, 5).filter((tick) => tick <= until)).toEqual(expected);
    expect([...calendar.backwards(from, until)]).toEqual(expected.toReversed());
  });

  test.each(
    sweep(['America/Nuuk', 'America/Santiago', 'Atlantic/Azores', 'Africa/Cairo', 'Australia/Lord_Howe']),
  )('a daily schedule still runs 365 times a year in %s', (timeZone) => {
    const from = Date.parse('2025-01-01T06:00Z');
    const calendar = new Calendar('30 23 * * *', timeZone);
    expect(calendar.upcoming(from, 370).filter((tick) => tick <= from + 365 * DAY)).toHaveLength(365);
  });

  test('a yearly run in the skipped hour is found even if the search starts in the previous summer', () => {
    expect(new Calendar('30 23 29 3 *', 'America/Nuuk').next(Date.parse('2024-07-01'))).toBe(
      Date.parse('2025-03-30T01:00Z'),
    );
  });
});

test.each([
  ['Europe/Berlin', ['03-28T22:30', '03-29T22:30', '03-30T21:30']],
  ['Asia/Kolkata', ['03-28T18:00', '03-29T18:00', '03-30T18:00']],
  ['America/New_York', ['03-29T03:30', '03-30T03:30', '03-31T03:30']],
])(
  'a run at 23:30 is not moved in %s, where daylight saving time never skips the hour before midnight',
  (timeZone, times) => {
    expect(new Calendar('30 23 * * *', timeZone).upcoming(Date.parse('2025-03-28T12:00Z'), 3)).toEqual(
      times.map((time) => Date.parse(`2025-${time}Z`)),
    );
  },
);
