import { expect, test, vi } from 'vitest';
import { Calendar } from '../../../src/schedule/calendar/calendar.ts';
import { MAX_COMPARED_TICKS, missedRuns } from '../../../src/schedule/calendar/missed-runs.ts';

/** Compares a schedule that ran every second with its successor, up to the last second of an hour. */
function compare(cron: string) {
  const calendar = new Calendar(cron, 'UTC');
  const lookups = vi.spyOn(calendar, 'next');
  const replaced = { calendar: new Calendar('@every 1s', 'UTC'), after: 0 };
  const missed = missedRuns(replaced, { calendar, after: 0 }, 3_599_000);
  return { missed, lookups: lookups.mock.calls.length };
}

test('the runs that a successor lacks are missed', () => {
  expect(compare('0-9,59 * * * * *').missed).toEqual({ firstMs: 10_000, lastMs: 3_598_000 });
});

test('a successor with the same times misses nothing, and the comparison is limited', () => {
  expect(compare('* * * * * *')).toEqual({ missed: null, lookups: MAX_COMPARED_TICKS });
});

test('if the search for the first missed run is cut short, the range still includes that run', () => {
  expect(compare('* 0-58 * * * *').missed).toEqual({
    firstMs: (MAX_COMPARED_TICKS + 1) * 1_000,
    lastMs: 3_599_000,
  });
});
