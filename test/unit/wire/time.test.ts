import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { parseTime } from '../../../src/wire/time.ts';

const parse = (text: string): number => parseTime('time', text, 'BAD_OPTION');

test.each([
  '2027-01-10T03:00:00Z',
  '2027-01-10T03:00:00.000Z',
  '2027-01-10t03:00z',
  '2027-01-10 3:00 UTC',
  '2027-01-10, 03:00:00 GMT',
  '2027-01-10T04:00:00+01:00',
  '2027-01-10T04:00:00 01:00',
  '2027-01-10T04:00:00+0100',
  '2027-01-10 04:00:00+01',
  '2027-01-10 04:00:00 +0100',
  '2027-01-10 04:00:00 CET',
  '2027-01-10 05:00:00 cest',
  '2027-01-09 22:00:00 GMT-5',
  '2027-01-10 08:30:00 GMT+5:30',
  '2027-01-10T17:00:00+14:00',
  ' "2027-01-10T03:00:00.000Z".\n',
  '(2027-01-10T03:00:00.000Z):',
])('reads %j as 03:00 UTC', (text) => {
  expect(parse(text)).toBe(Date.UTC(2027, 0, 10, 3));
});

test.each([
  ['.5', 500],
  [',25', 250],
  ['.123456', 123],
])('reads the fraction %s as %d ms', (fraction, ms) => {
  expect(parse(`1970-01-01T00:00:00${fraction}Z`)).toBe(ms);
});

test('reads back every time that toISOString writes', async () => {
  const times = fc.integer({ min: 0, max: Date.UTC(9999, 0) });
  const readsBack = fc.property(times, (ms) => void expect(parse(new Date(ms).toISOString())).toBe(ms));
  await fc.assert(readsBack, { seed: 1, examples: [[0]] });
});

test.each([
  ['2027-01-10T03:00:00', 'has no time zone'],
  ['2027-01-10 03:00', 'has no time zone'],
  ['2027-01-10', 'is not a date with a time'],
  ['2027-01-10Z', 'is not a date with a time'],
  ['yesterday', 'is not a date with a time'],
  ['', 'is not a date with a time'],
  ['1799550000000', 'is not a date with a time'],
  ['12027-01-10T03:00Z', 'is not a date with a time'],
  [`2027-01-10T03:00Z${' '.repeat(100)}`, 'is not a date with a time'],
  ['2027-01-10 03:00 IST', 'must end in Z'],
  ['2027-01-10 03:00 PM', 'must end in Z'],
  ['2027-01-10 03:00 00', 'must end in Z'],
  ['2027-01-10T03:00+15:00', 'must end in Z'],
  ['2027-01-10T03:00+01:60', 'must end in Z'],
  ['2027-01-10T03:00Z+01:00', 'must end in Z'],
  ['2027-02-30T03:00:00Z', 'does not exist'],
  ['2027-01-10T25:00:00Z', 'does not exist'],
  ['1969-12-31T23:59:59Z', 'is before 1970'],
])('rejects %j because it %s', (text, reason) => {
  expect(() => parse(text)).toThrow(
    expect.objectContaining({ code: 'BAD_OPTION', message: expect.stringMatching(`^time: ".*" ${reason}`) }),
  );
});
