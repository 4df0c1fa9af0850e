import { expect, test } from 'vitest';
import { Calendar } from '../../../src/schedule/calendar/calendar.ts';

test.each([
  ['0 % * * *', '22-2', '22-23,0-2'],
  ['0 12,% * * *', '23-0', '23,0'],
  ['0 % * * *', '21-4/2', '21,23,1,3'],
  ['% * * * *', '45-15/10', '45,55,5,15'],
  ['% * * * * *', '50-10', '50-59,0-10'],
  ['0 0 % * *', '28-3', '28-31,1-3'],
  ['0 0 1 % *', 'nov-feb', 'NOV-DEC,JAN-FEB'],
  ['0 0 * * %', 'FRI-MON', 'FRI-SAT,SUN-MON'],
  ['0 0 0 * * %', '6-1', '6,0-1'],
])('in "%s", the error for %s suggests %s, which is valid', (cron, range, fixed) => {
  expect(() => new Calendar(cron.replace('%', range), 'UTC')).toThrow(
    new RegExp(`so write ${range} as ${fixed}$`),
  );
  expect(new Calendar(cron.replace('%', fixed), 'UTC').next(0)).toBeLessThan(Infinity);
});

test.each([
  '61 2-22 * * FRI-SUN',
  '61 2-2 * * *',
  '0 25-2 * * *',
  '0 0 5-0 * *',
  '0 22-2/0 * * *',
  '0 22-2-3 * * *',
  '22-2 * * *',
])('the error for "%s" does not blame a wrapping range', (cron) =>
  expect(() => new Calendar(cron, 'UTC')).toThrow(/^(?!.*wrap around).*cannot parse/),
);

test('the error names every wrapping range', () => {
  expect(() => new Calendar('50-10 22-2 * * *', 'UTC')).toThrow(/22-2 as 22-23,0-2 and 50-10 as 50-59,0-10$/);
});
