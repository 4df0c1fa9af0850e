import { CronTime } from 'cron';
import { CronExpressionParser } from 'cron-parser';
import { createTask } from 'node-cron';
import { afterEach, expect, test, vi } from 'vitest';
import { Calendar } from '../../../src/schedule/calendar/calendar.js';
import { SimRandom } from '../../../src/testing/sim/random.js';
import { seeds } from '../../support/sweeps.js';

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
