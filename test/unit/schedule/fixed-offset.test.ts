import { Cron } from 'croner';
import { expect, test, vi } from 'vitest';
import { Calendar } from '../../../src/schedule/calendar/calendar.ts';
import { hasFixedLateTime } from '../../../src/schedule/calendar/midnight-gap.ts';
import { DAY_MS, offsetMs, steadyOffsetMs } from '../../../src/schedule/calendar/zone-offset.ts';
import { SimRandom } from '../../../src/testing/sim/random.ts';
import { seeds } from '../../support/sweeps.ts';

const CLOCK_CHANGES = [
  ['Europe/Berlin', '2024-03-31T01:00Z'],
  ['Europe/Berlin', '2024-10-27T01:00Z'],
  ['America/New_York', '2024-03-10T07:00Z'],
  ['America/New_York', '2024-11-03T06:00Z'],
  ['Pacific/Chatham', '2024-04-06T14:00Z'],
  // By half an hour, and by two hours.
  ['Australia/Lord_Howe', '2024-10-05T15:30Z'],
  ['Antarctica/Troll', '2024-10-27T01:00Z'],
  // At midnight.
  ['America/Santiago', '2024-04-07T03:00Z'],
  ['America/Havana', '2024-03-10T05:00Z'],
  ['America/Nuuk', '2024-03-31T01:00Z'],
  // By a whole day.
  ['Pacific/Apia', '2011-12-30T10:00Z'],
  // Reversed a week later.
  ['America/Recife', '2000-10-08T03:00Z'],
  // From an offset that is not a whole number of minutes.
  ['Africa/Monrovia', '1972-01-07T00:44:30Z'],
] as const;
/** croner drops some runs in these zones; see `midnight-gap.test.ts`. */
const MIDNIGHT_GAPS = ['America/Nuuk', 'Pacific/Apia'];

/** Returns an expression that is likely to match close to the local time `near`. */
function expression(random: SimRandom, near: Date): string {
  const hour = (near.getUTCHours() + 23 + random.below(2)) % 24;
  const [day, month] = [near.getUTCDate(), near.getUTCMonth() + 1];
  return [
    random.pick([0, random.below(60)]),
    random.pick<string | number>([0, 30, '*/20', '15,45', random.below(60)]),
    random.pick<string | number>([hour, hour, `${hour},14`, '*', '*/2', '0-3', random.below(24)]),
    random.pick(['* * *', '* * *', `${day} * *`, `${day} ${month} *`, `* * ${near.getUTCDay()}`, 'L * *']),
  ].join(' ');
}

test.each(seeds(100))("run times around clock changes equal croner's for the time zone (seed %i)", (seed) => {
  const random = new SimRandom(seed, 'fixed offset');
  for (const [timezone, change] of CLOCK_CHANGES) {
    const changeMs = Date.parse(change);
    const offset = offsetMs(timezone, changeMs - 1);
    expect(offsetMs(timezone, changeMs), change).not.toBe(offset);
    for (const days of [0.05, 1, 4, 7, 30, 300]) {
      const cron = expression(random, new Date(changeMs + offset));
      if (MIDNIGHT_GAPS.includes(timezone) && hasFixedLateTime(cron)) continue;
      const at = changeMs + Math.round(random.between(-days, days) * DAY_MS);
      const croner = new Cron(cron, { timezone, fixedTimeRule: 'no-wildcard' });
      const calendar = new Calendar(cron, timezone);
      const about = `${calendar.id} from ${new Date(at).toISOString()}`;
      expect(calendar.upcoming(at, 2), about).toEqual(croner.nextRuns(2, new Date(at)).map(Number));
      const [last, beforeLast] = calendar.backwards(-Infinity, at - 1);
      expect([last, beforeLast], about).toEqual(croner.previousRuns(2, new Date(at)).map(Number));
    }
  }
});

test('far from a clock change, croner makes no time zone lookups', () => {
  const catchUp = (cron: string): number[] => {
    const calendar = new Calendar(cron, 'Europe/Berlin');
    return [...calendar.backwards(calendar.next(Date.parse('2027-01-04')), Date.parse('2027-01-07'))];
  };
  catchUp('7 11 23 * * *');
  const lookup = vi.spyOn(Intl.DateTimeFormat.prototype, 'formatToParts');
  expect(catchUp('9 13 23 * * *')).toEqual(['2027-01-06T22:13:09Z', '2027-01-05T22:13:09Z'].map(Date.parse));
  expect(lookup).not.toHaveBeenCalled();
});

test('an offset is steady except within two days of a clock change, over more days than the cache holds', () => {
  const offsets = Array.from({ length: 11_000 }, (_, day) => offsetMs('America/New_York', day * DAY_MS));
  const wrongDays = [...offsets.keys()].slice(2, -3).filter((day) => {
    const isSteady = new Set(offsets.slice(day - 2, day + 4)).size === 1;
    return steadyOffsetMs('America/New_York', day * DAY_MS) !== (isSteady ? offsets[day] : null);
  });
  expect(wrongDays).toEqual([]);
});

test('no offset is steady near the end of the range of Date', () => {
  expect(steadyOffsetMs('Asia/Tokyo', 8.64e15 - 2 * DAY_MS)).toBeNull();
});
