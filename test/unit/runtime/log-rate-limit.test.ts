import { expect, test } from 'vitest';
import { type LogFields, LogWriter } from '../../../src/runtime/reporting/logger.ts';

function setUp() {
  const clock = { time: 0, now: () => clock.time };
  const entries: (LogFields & { message: string })[] = [];
  const log = (fields: LogFields, message: string) => entries.push({ ...fields, message });
  const writer = new LogWriter({ info: log, warn: log, error: log }, clock);
  const write = (count: number, code = 'SLOW_JOB'): void => {
    for (let at = 0; at < count; at++)
      writer.writeLimited('warn', { node: 'a', event: 'warning', code }, 'slow');
  };
  return { clock, entries, write };
}

test('the last entry before the rate limit says for how long similar entries are suppressed', () => {
  const { clock, entries, write } = setUp();
  write(1);
  clock.time = 3_000;
  write(20);
  expect(entries.map(({ message }) => message)).toEqual([
    ...Array(9).fill('slow'),
    'slow (suppressing similar entries for 7 s)',
  ]);
});

test('a burst of one warning does not suppress another', () => {
  const { entries, write } = setUp();
  write(20);
  write(1, 'NO_LEADER');
  expect(entries.at(-1)?.code).toBe('NO_LEADER');
});

test('an entry has no `suppressed` field if nothing was dropped before it', () => {
  const { clock, entries, write } = setUp();
  write(10);
  clock.time = 10_000;
  write(1);
  expect(entries.filter((entry) => 'suppressed' in entry)).toEqual([]);
});
