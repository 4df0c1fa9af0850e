import { expect, test, vi } from 'vitest';
import { WallTimer } from '../../../src/schedule/running/timers.ts';
import { wallMs } from '../../support/schedules/schedule-cluster.ts';
import { World } from '../../support/virtual/time.ts';

/** Waits for the given seconds with a timer that polls once a second, and notes when each wait ends. */
function waitFor(...seconds: number[]) {
  const world = new World();
  const clock = world.host();
  const timer = new WallTimer(clock, 1_000);
  const wake = vi.fn((second: number) => [second, world.now / 1_000]);
  const cancels = seconds.map((second) => timer.set(() => wake(second), wallMs(second)));
  return { world, clock, cancels, woken: () => wake.mock.results.map(({ value }) => value) };
}

test('each wait ends on time, and no timer remains', async () => {
  const { world, clock, woken } = waitFor(5.5, 0, 2.5);
  await world.advance(5_500);
  expect(woken()).toEqual([
    [0, 0],
    [2.5, 2.5],
    [5.5, 5.5],
  ]);
  expect(clock.timers).toBe(0);
});

test('the timer is cleared with the last wait', () => {
  const { clock, cancels } = waitFor(5, 6);
  const timersAfter = cancels.map((cancel) => {
    cancel();
    return clock.timers;
  });
  expect(timersAfter).toEqual([1, 0]);
});

test.each([
  ['forward ends the waits that it passes', 10_000, [5]],
  ['back ends all waits, so that their times are computed again', -10_000, [5, 60]],
])('a step of the wall clock %s', async (_, stepMs, seconds) => {
  const { world, clock, woken } = waitFor(5, 60);
  clock.stepWall(stepMs);
  await world.advance(1_000);
  expect(woken()).toEqual(seconds.map((second) => [second, 1]));
});
