import { CronExpressionParser } from 'cron-parser';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { Calendar } from '../../../src/schedule/calendar/calendar.ts';
import { resolveSchedule } from '../../../src/schedule/options.ts';
import { elected, KINDS } from '../../support/schedules/service.ts';

/** A Monday. */
const FROM = Date.parse('2027-01-04T11:20:30Z');

const accepted = (cron: string, timeZone?: string): Calendar =>
  resolveSchedule({ name: 'report', cron, timeZone }).calendar;
const times = (calendar: Calendar) => calendar.upcoming(FROM, 12);
const nextRun = (calendar: Calendar) => new Date(calendar.next(FROM)).toISOString().slice(5, 16);

function refusal(cron: string, timeZone?: string): string {
  try {
    accepted(cron, timeZone);
  } catch (error) {
    expect(error).toMatchObject({ code: 'BAD_OPTION', message: expect.stringMatching(/^(cron|timeZone): /) });
    return (error as Error).message;
  }
  throw new Error(`"${cron}" was accepted`);
}

const suggestions = (cron: string): string[] =>
  [...refusal(cron).matchAll(/(?:[Ww]rite|, or) "([^"]+)"/g)].map(([, text]) => text!);

test.each([
  ['0 0 10 ? * 1', '0 0 10 ? * SUN', '01-10T10:00'],
  ['0 0 10 ? * 2-6', '0 0 10 ? * MON-FRI', '01-05T10:00'],
  ['0 0 10 ? * 1-1', '0 0 10 ? * SUN', '01-10T10:00'],
  ['0 0 10 ? * 1-1/10', '0 0 10 ? * SUN', '01-10T10:00'],
  ['0 0 10 ? * 6L', '0 0 10 ? * FRIL', '01-29T10:00'],
  ['0 0 10 ? * 6#3', '0 0 10 ? * FRI#3', '01-15T10:00'],
  [' 0  10 ? * 6\n', '0 10 ? * FRI', '01-08T10:00'],
  ['0 10 * * ? *', '0 10 * * ?', '01-05T10:00'],
  ['0 10 ? * 6 *', '0 10 ? * FRI', '01-08T10:00'],
  ['0 10 ? * L *', '0 10 ? * SAT', '01-09T10:00'],
  ['0 10 ? * MON-FRI *', '0 10 ? * MON-FRI', '01-05T10:00'],
  ['0/5 * * * ? *', '0/5 * * * ?', '01-04T11:25'],
  ['0 0 22 1/1 * ? *', '0 0 22 1/1 * ?', '01-04T22:00'],
  ['0 30 6 ? * MON-FRI *', '0 30 6 ? * MON-FRI', '01-05T06:30'],
  ['0 0 10 ? * 6 *', '0 0 10 ? * FRI', '01-08T10:00'],
  ['0 15 4 L * ? *', '0 15 4 L * ?', '01-31T04:15'],
  ['* /5 * * * *', '*/5 * * * *', '01-04T11:25'],
  ['0 * /5 * * * *', '0 */5 * * * *', '01-04T11:25'],
  ['0 3 1-7 * MON', '0 3 1-7 * +MON', '02-01T03:00'],
  ['0 3 01-07,15-21 * 1', '0 3 01-07,15-21 * +1', '01-18T03:00'],
  ['0 3 */1 * MON', '0 3 */1 * +MON', '01-11T03:00'],
  ['0 0 3 */14 * FRI', '0 0 3 */14 * +FRI', '01-15T03:00'],
])('%j is refused, and the suggestion %j runs when its author meant', (cron, suggestion, next) => {
  expect(suggestions(cron)[0]).toBe(suggestion);
  expect(nextRun(accepted(suggestion))).toBe(next);
});

test.each([
  '0 0 10 ? * 2-6',
  '0 10 ? * 0',
  '0 10 ? * 5L',
  '* /5 * * * *',
  '0 3 1-7 * MON',
  '0 3 8-14,22-28 * 1',
  '0 3 */10 * MON',
  '0 3 /10 * MON',
])('the last suggestion for %j keeps the times of the stored expression', (cron) => {
  const stored = Calendar.fromId(`${cron} UTC`)!;
  expect(times(accepted(suggestions(cron).at(-1)!))).toEqual(times(stored));
});

test.each(['0 10 * * ? 2027', '0 10 ? * 9 *', '0 10 ? * 0 *'])(
  '%j gets no suggestion that would run at other times',
  (cron) => {
    expect(suggestions(cron)).toEqual([]);
    expect(refusal(cron)).toContain('AWS');
  },
);

test('a stray space gets no suggestion with seven fields', () => {
  expect(suggestions('0 * /5 * * * *')).toEqual(['0 */5 * * * *']);
});

test.each(['0 0 22 1/1 * ? 2027', '0 0 22 1/1 * ? 2027-2030', '0 0 22 1/1 * ? */2'])(
  '%j is refused for its year, with no suggestion that would run in other years',
  (cron) => {
    expect(refusal(cron)).toMatch(/seventh field is the year.*check the year of scheduledAt in the job$/);
    expect(suggestions(cron)).toEqual([]);
  },
);

test.each(['0 0 22 * * ? * *', '0 0 22 * * ? 5', '0 0 22 * * ? backup-2027.sh', '0 0 25 * * *'])(
  'the refusal of %j does not blame a year',
  (cron) => {
    expect(refusal(cron)).not.toContain('seventh field');
  },
);

test('the suggestion for Quartz weekdays has the days of the same numbers less one in standard cron', async () => {
  const day = fc.integer({ min: 1, max: 7 });
  const item = fc.oneof(
    day.map((first) => (shift: number) => `${first - shift}`),
    fc.tuple(day, day, fc.constantFrom('', '/2', '/3')).map(([a, b, step]) => {
      return (shift: number) => `${Math.min(a, b) - shift}-${Math.max(a, b) - shift}${step}`;
    }),
    fc.tuple(day, fc.constantFrom('L', '#1', '#4')).map(([first, suffix]) => {
      return (shift: number) => `${first - shift}${suffix}`;
    }),
  );
  const property = fc.property(item, (write) => {
    const standard = CronExpressionParser.parse(`0 10 * * ${write(1)}`, { currentDate: FROM, tz: 'UTC' });
    const [suggestion] = suggestions(`0 0 10 ? * ${write(0)}`);
    expect(times(accepted(suggestion!))).toEqual(standard.take(12).map((date) => date.getTime()));
  });
  await fc.assert(property, { seed: 1, numRuns: 60 });
});

test.each([
  ['6-2', 'FRI-MON', [0, 1, 5, 6]],
  ['7-3', 'SAT-TUE', [0, 1, 2, 6]],
])('the wrapping range %s beside "?" is named %s before it is split', (range, named, weekdays) => {
  const [suggestion] = suggestions(`0 0 10 ? * ${range}`);
  expect(suggestion).toBe(`0 0 10 ? * ${named}`);
  const [, split] = /write \S+ as (\S+)/.exec(refusal(suggestion!))!;
  const days = times(accepted(`0 0 10 ? * ${split}`)).map((time) => new Date(time).getUTCDay());
  expect(new Set(days)).toEqual(new Set(weekdays));
});

test.each([
  '0 0 10 ? * MON#2',
  '0 0 10 ? * */2',
  '0 0 10 * * 1-5',
  '0 0 3 1 * ?',
  '0 3 1-7 * *',
  '0 3 */2 * ?',
  '0 3 1-8 * MON',
  '0 3 1-7,15 * MON',
  '0 3 1-31/2 * MON',
  '0 3 */10,15 * MON',
  '0 /5 * * *',
])('%j is accepted', (cron) => {
  expect(accepted(cron).cron).toBe(cron);
});

test.each([
  ['BST', 'Europe/London', 'Asia/Dhaka'],
  ['est', 'America/New_York', 'America/Panama'],
  ['MST', 'America/Denver', 'America/Phoenix'],
  ['AST', 'America/Halifax', 'America/Anchorage'],
  ['JST', 'Asia/Tokyo', 'Asia/Tokyo'],
])(
  'the time zone %s is refused, with %s as the likely region and %s as the old meaning',
  (zone, meant, old) => {
    expect(refusal('0 9 1 7 *', zone)).toMatch(new RegExp(`^timeZone: .* such as "${meant}".* as "${old}"$`));
    expect(times(accepted('0 9 1 7 *', old))).toEqual(times(Calendar.fromId(`0 9 1 7 * ${zone}`)!));
  },
);

test.each('ACT ART AST BST CST ECT EST HST IST MST NST PST SST'.split(' '))(
  'every region that the refusal of %s names is accepted',
  (zone) => {
    const message = refusal('0 9 * * *', zone);
    expect(message).toMatch(/such as "\w+\/[^"]+"( or "[^"]+")*\./);
    for (const [, region] of [...message.matchAll(/"([^"]*)"/g)].slice(1))
      expect(accepted('0 9 * * *', region).timeZone).toBe(region);
  },
);

test.each(['utc', 'UCT', 'GMT', 'CET', 'EET', 'MET', 'WET', 'PRC', 'ROC', 'ROK', 'Europe/London'])(
  'the time zone %s is accepted',
  (timeZone) => {
    expect(accepted('0 9 * * *', timeZone).timeZone).toBe(timeZone);
  },
);

test('an interval accepts an abbreviation, because it ignores the time zone', () => {
  expect(accepted('@every 1h', 'EST').id).toBe('@every 1h UTC');
});

describe.each(KINDS)('a respelled schedule on %s', (kind) => {
  const [OLD, NEW] = ['*/10 * * * * 0-6', '*/10 * * ? * SUN-SAT'];

  /** Runs `OLD` until second 12, and then `cron` from second `from` until second 52. */
  async function replace(cron: string, from: number) {
    const service = await elected(kind);
    const old = new AbortController();
    await service.add({ cron: OLD, catchUp: 5, signal: old.signal }).runTo(12);
    old.abort();
    await service.runTo(from);
    await service.add({ cron, catchUp: 5 }).runTo(52);
    return service;
  }

  test('does not repeat its last run', async () => {
    const { ticks, codes } = await replace(NEW, 13);
    expect({ ticks, codes }).toEqual({ ticks: [10, 20, 30, 40, 50], codes: [] });
  });

  test('makes up the runs that were due while the service was down', async () => {
    const { ticks, codes } = await replace(NEW, 35);
    expect({ ticks, codes }).toEqual({ ticks: [10, 20, 30, 40, 50], codes: [] });
  });

  test('differs from a changed schedule, which makes up no run', async () => {
    const { ticks, codes } = await replace('0,10,20,30,40 * * * * *', 35);
    expect(ticks.filter((tick) => tick < 35)).toEqual([10]);
    expect(codes).toContain('SCHEDULE_SKIPPED');
  });
});
