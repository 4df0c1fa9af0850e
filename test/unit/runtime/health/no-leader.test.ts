import { expect, test } from 'vitest';
import { NoLeaderWatch } from '../../../../src/runtime/health/no-leader.ts';
import { L } from '../../../support/constants.ts';
import { World } from '../../../support/virtual/time.ts';

/** Returns a watch, and the times of its warnings in election timeouts. */
function setUp(timeoutMs = L) {
  const world = new World();
  const clock = world.host();
  const warnedAt: number[] = [];
  const watch = new NoLeaderWatch(clock, timeoutMs, { warn: () => warnedAt.push(world.now / timeoutMs) });
  return { world, clock, watch, warnedAt };
}

test('the interval between NO_LEADER warnings grows, but never exceeds an hour', async () => {
  const { world, watch, warnedAt } = setUp(120_000);
  watch.add();
  await world.advance(3 * 3_600_000);
  expect(warnedAt).toEqual([5, 25, 55, 85]);
});

test('an election is overdue after two election timeouts, however often the wait is reported', async () => {
  const { world, watch } = setUp();
  watch.add();
  await world.advance(L);
  watch.add();
  expect(watch.isOverdue).toBe(false);
  await world.advance(L);
  expect(watch.isOverdue).toBe(true);
});

test('a group without a leader is reported even if another group elects one', async () => {
  const { world, watch, warnedAt } = setUp();
  watch.add('eu');
  watch.add('us');
  watch.delete('eu');
  await world.advance(5 * L);
  expect([watch.groups, warnedAt]).toEqual([['us'], [5]]);
});

test('an election stops the timer, and the next outage is reported without a backoff', async () => {
  const { world, clock, watch, warnedAt } = setUp();
  watch.add('eu');
  await world.advance(5 * L);
  watch.delete('eu');
  expect(clock.timers).toBe(0);
  watch.add('eu');
  await world.advance(5 * L);
  expect(warnedAt).toEqual([5, 10]);
});
