import { CronTime } from 'cron';
import { CronExpressionParser } from 'cron-parser';
import { createTask } from 'node-cron';
import { afterEach, expect, test, vi } from 'vitest';
import { Calendar } from '../../../src/schedule/calendar/calendar.ts';
import { SimRandom } from '../../../src/testing/sim/random.ts';
import { seeds } from '../../support/sweeps.ts';

const DAYS = 'Sunday Monday Tuesday Wednesday Thursday Friday Saturday'.split(' ');
const MONTHS = 'January February March April May June July August September October November December'.split(
  ' ',
);
const ZONES = ['UTC', 'Europe/Berlin', 'America/New_York', 'Asia/Kolkata'];
const COUNT = 8;

afterEach(() => void vi.useRealTimers());

/** Sets the time, from which the other packages count, and returns the means to draw expressions. */
function draw(seed: number) {
  const random = new SimRandom(seed, 'spellings');
  const below = (limit: number): number => Math.floor(random.next() * limit);
  const pick = (texts: readonly string[]): string => texts[below(texts.length)]!;
  const spell = (name: string): string =>
    pick([name, name.toUpperCase(), name.toLowerCase(), name.slice(0, 3)]);
  const field = (names: readonly string[]): string => {
    const from = below(names.length);
    const [first, last] = [spell(names[from]!), spell(pick(names.slice(from)))];
    return pick(['*', first, `${last},${first}`, `${first}-${last}`, `${first}-${last}/2`]);
  };
  vi.setSystemTime(Date.UTC(2027, 0, 1) + below(4 * 365 * 86_400) * 1_000 + 500);
  return { below, pick, field, zone: pick(ZONES) };
}

const timesOf = (cron: string, zone: string) => new Calendar(cron, zone).upcoming(Date.now(), COUNT);

function timesInNodeCron(cron: string, timezone: string): number[] {
  const task = createTask(cron, () => {}, { timezone });
  const times = task.getNextRuns(COUNT).map(Number);
  void task.destroy();
  return times;
}

test.each(seeds(20))('full names have the times that they have in node-cron, seed %i', (seed) => {
  const { below, pick, field, zone } = draw(seed);
  for (let round = 0; round < 15; round++) {
    // The hours avoid clock changes, for which each package has its own rules.
    const cron = `${pick(['', '30 '])}${below(60)} ${4 + below(20)} * ${field(MONTHS)} ${field(DAYS)}`;
    expect(timesOf(cron, zone), `${cron} in ${zone}`).toEqual(timesInNodeCron(cron, zone));
  }
});

test.each([
  ...[...DAYS, 'Friday-Sunday', 'Sunday-Sunday', 'Monday#2', 'FridayL'].map((day) => `0 9 * * ${day}`),
  ...MONTHS.map((month) => `0 9 * ${month} *`),
  '0 3 1-7 * +Monday',
  '0 3 1-7 * +MON,FRI',
])('%s has the times that it has in node-cron, which needs no "+"', (cron) => {
  draw(1);
  expect(timesOf(cron, 'UTC')).toEqual(timesInNodeCron(cron.replace('+', ''), 'UTC'));
});

test.each(seeds(20))('aliases have the times that they have in cron and cron-parser, seed %i', (seed) => {
  const { zone } = draw(seed);
  for (const alias of ['@secondly', '@minutely', '@weekdays', '@weekends']) {
    const parsed = CronExpressionParser.parse(alias, { tz: zone }).take(COUNT);
    expect(timesOf(alias, zone), alias).toEqual(parsed.map((date) => date.getTime()));
    expect(timesOf(alias, zone), alias).toEqual(new CronTime(alias, zone).sendAt(COUNT).map(Number));
  }
});

test.each([
  ['0 9 * * Monday', '0 9 * * Mon'],
  ['0 0 9 ? MARCH-may friday', '0 0 9 ? MAR-may fri'],
  [' @WEEKDAYS\n', '0 0 * * 1-5'],
])('%j is shown as written, but stored as %j, which earlier versions can parse', (cron, stored) => {
  expect(new Calendar(cron, 'UTC')).toMatchObject({ cron: cron.trim(), id: `${stored} UTC` });
});

test.each(['0 9 * May mon', '0 9 * jUL WED', '0 9 * * FriL', '0 9 * * SUN-SUN', '@DAILY', '0 12 * * ? *'])(
  '%s is stored unchanged',
  (cron) => expect(new Calendar(cron, 'UTC').id).toBe(`${cron} UTC`),
);

test.each([
  ['0 9 * * Friday-Monday', /"0 9 \* \* Friday-Monday".*cannot wrap around.* FRI-SAT,SUN-MON$/],
  ['0 9 * November-February *', /cannot wrap around.* NOV-DEC,JAN-FEB$/],
  ['0 */48 * * Monday', /step.*@every/],
  ['0 9 * * Mondays', /cannot parse/],
  ['0 9 * * Tues', /cannot parse/],
  ['0 9 * Monday *', /cannot parse/],
  ['0 9 * * March', /cannot parse/],
  ['* /5 * * * Monday', /cannot parse/],
  ['0 12 ? * March *', /cannot parse/],
  ['@reboot', /[^.]\. To run .* firstRun: 'at-startup'/],
])('%s is rejected', (cron, message) => {
  expect(() => new Calendar(cron, 'UTC')).toThrow(message);
});

test.each([
  ['0 0 * * *', 'UTC'],
  ['0 0 * * *', 'utc'],
  ['0 0 0 * * *', 'America/New_York'],
  ['*/5 * * * *', 'Europe/Berlin'],
  ['0 22-2 * * Monday', 'Etc/GMT+2'],
  ['0 0 * * *', 'America/Juneau'], // contains the name of a month
  ['@daily', 'CET'],
])('%s followed by %s is rejected with advice on the timeZone option', (cron, zone) => {
  const create = () => new Calendar(`${cron} ${zone}\n`, 'UTC');
  expect(create).toThrow(expect.objectContaining({ code: 'BAD_OPTION' }));
  expect(create).toThrow(`. Move the time zone "${zone}" to the timeZone option`);
});

// An offset such as +12 is a valid time zone, but here it is a mistyped weekday.
test.each(['61 * * * SAT', '0 0 * * * Berlin', '0 0 * * +12', '0 0 UTC * *', 'UTC'])(
  '%s is rejected without advice on the timeZone option',
  (cron) => expect(() => new Calendar(cron, 'UTC')).toThrow(/^cron: cannot parse (?!.*timeZone)/),
);

test.each([
  // 2027-01-31 and 2027-02-28 are Sundays.
  [
    '0 3 LW * *',
    'the last weekday',
    ['01-29', '02-26', '03-31', '04-30', '05-31', '06-30', '07-30', '08-31'],
  ],
  // 2027-05-15 is a Saturday, and 2027-08-15 is a Sunday.
  [
    '0 3 15W * *',
    'the weekday nearest the 15th',
    ['01-15', '02-15', '03-15', '04-15', '05-14', '06-15', '07-15', '08-16'],
  ],
  ['0 3 * * 5L', 'the last Friday', ['01-29', '02-26', '03-26', '04-30', '05-28', '06-25', '07-30', '08-27']],
  [
    '0 3 * * FRI#2',
    'the second Friday',
    ['01-08', '02-12', '03-12', '04-09', '05-14', '06-11', '07-09', '08-13'],
  ],
])('%s is due on %s of each month, for missed runs too', (cron, _, days) => {
  const [from, until] = [Date.parse('2027-01-01'), Date.parse('2027-09-02')];
  for (const [zone, offset] of Object.entries({ UTC: 'Z', 'Asia/Kolkata': '+05:30' })) {
    const calendar = new Calendar(cron, zone);
    const times = days.map((day) => Date.parse(`2027-${day}T03:00${offset}`));
    expect(calendar.upcoming(from, days.length), zone).toEqual(times);
    expect([...calendar.backwards(from, until)], zone).toEqual(times.toReversed());
  }
});
