import { expect, test, vi } from 'vitest';
import { Calendar } from '../../../src/schedule/calendar/calendar.ts';

// The mock imitates an old version of croner, which lacks the `fixedTimeRule` option.
vi.mock('croner', () => ({
  Cron: class {
    readonly options = {};
  },
}));

test("a schedule is rejected with upgrade advice if the application's copy of croner is too old", () => {
  expect(() => new Calendar('@daily', 'UTC')).toThrow(
    expect.objectContaining({ code: 'UNSUPPORTED', message: expect.stringContaining('croner@latest') }),
  );
});
