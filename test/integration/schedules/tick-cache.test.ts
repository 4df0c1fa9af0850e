import { Cron } from 'croner';
import { expect, test, vi } from 'vitest';
import { Calendar } from '../../../src/schedule/calendar/calendar.ts';
import { EVERY_SECOND, wallMs } from '../../support/schedules/schedule-cluster.ts';

test('`Calendar` instances share a cache of computed run times, which holds at most 10,000 entries', () => {
  const create = () => new Calendar(EVERY_SECOND, 'UTC');
  const [first, second, third] = [create(), create(), create()];
  first.next(wallMs(0));
  const nextRun = vi.spyOn(Cron.prototype, 'nextRun');
  second.next(wallMs(0.5));
  expect(nextRun).not.toHaveBeenCalled();
  nextRun.mockRestore();

  for (let seconds = 1; seconds <= 10_000; seconds++) first.next(wallMs(seconds));
  const recompute = vi.spyOn(Cron.prototype, 'nextRun');
  third.next(wallMs(0));
  expect(recompute).toHaveBeenCalledTimes(1);
});
