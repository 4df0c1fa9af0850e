import { expect, test } from 'vitest';
import type { ScheduleReport } from '../../../src/wire/schedules.ts';
import { describeUnreadable } from '../../../src/wire/unreadable.ts';

test('schedules that are unreadable for the same reason share a sentence', () => {
  const schedules = [
    { name: 'report', unreadable: { wasRead: true, reason: 'ECONNREFUSED' } },
    { name: 'cleanup' },
    { name: 'sync', unreadable: { wasRead: true } },
    { name: 'invoices', unreadable: { wasRead: false, reason: 'ECONNREFUSED' } },
  ] as ScheduleReport[];
  expect(describeUnreadable({ instance: 'web-1', schedules })).toEqual([
    'The state of 2 schedules cannot be read on web-1: ECONNREFUSED',
    'The state of "sync" cannot be read on web-1.',
  ]);
});
