import { expect, test } from 'vitest';
import { Calendar } from '../../../src/schedule/calendar/calendar.ts';
import { entryOf } from '../../../src/schedule/state/recent.ts';
import { RECENT_LOSS_MS, SeenLoss } from '../../../src/schedule/state/seen-loss.ts';
import { INITIAL } from '../../../src/schedule/state/state.ts';
import { wallMs } from '../../support/schedules/schedule-cluster.ts';
import { storedRun } from '../../support/schedules/stored-state.ts';

const LOST_AT = 45;
const runs = (first: number, last: number) => ({ firstMs: wallMs(first), lastMs: wallMs(last) });

/** Sees that the runs from 10 s to 40 s were skipped, and then a state that has only the given successes. */
function afterSuccesses(seconds: readonly number[], finishedAt = 50) {
  const seen = new SeenLoss(new Calendar('*/10 * * * * *', 'UTC'));
  seen.observe({ ...INITIAL, loss: { cause: 'skipped', ...runs(10, 40), clearedFromMs: wallMs(LOST_AT) } });
  const recent = seconds.map((second) =>
    entryOf(storedRun(second, { finishedAtMs: wallMs(finishedAt) }), { instance: 'web-1' }),
  );
  seen.observe({ ...INITIAL, recent });
  return seen;
}

test.each([
  [[], runs(10, 40)],
  [[10], runs(20, 40)],
  [[40], runs(10, 30)],
  [[20, 30], { ...runs(10, 40), ranges: [runs(10, 10), runs(40, 40)] }],
  [[10, 20, 40], runs(30, 30)],
  [[0, 50], runs(10, 40)],
  [[10, 20, 30, 40], null],
])('after successes for %j in the history, %j remain lost', (seconds, left) => {
  expect(afterSuccesses(seconds).recentRuns(wallMs(60))).toEqual(left);
});

test.each([
  [LOST_AT - 1, runs(10, 40)],
  [LOST_AT, runs(20, 40)],
])('a success counts only if it does not predate the loss (finished at %d s)', (finishedAt, left) => {
  expect(afterSuccesses([10], finishedAt).recentRuns(wallMs(60))).toEqual(left);
});

test('a loss is recent for five minutes from its stored time', () => {
  const seen = afterSuccesses([]);
  const after = (ms: number) => seen.recentRuns(wallMs(LOST_AT) + ms);
  expect([after(RECENT_LOSS_MS - 1), after(RECENT_LOSS_MS)]).toEqual([runs(10, 40), null]);
});

test.each([
  [runs(0, 0), false],
  [runs(0, 10), true],
  [runs(40, 50), true],
  [runs(50, 50), false],
])('completing a loss makes up only for runs that were part of it (%j: %s)', (lost, isMadeUp) => {
  expect(afterSuccesses([10, 20, 30, 40]).isMadeUp(lost)).toBe(isMadeUp);
});
