import { expect, test } from 'vitest';
import type { Clock } from '../../../src/runtime/clock.ts';
import { Pacer } from '../../../src/schedule/running/pacer.ts';
import { settle } from '../../support/promises.ts';

/** Queues `count` callers that each block for `costMs`. Returns who ran in each turn of the event loop. */
async function turnsOf(count: number, costMs: number): Promise<number[][]> {
  let now = 0;
  const waiting: (() => void)[] = [];
  const pacer = new Pacer({ now: () => now, afterMail: (run) => void waiting.push(run) } as Clock);
  const turns: number[][] = [[]];
  for (let caller = 0; caller < count; caller++)
    void pacer.turn().then(() => {
      turns.at(-1)?.push(caller);
      now += costMs;
    });
  for (await settle(); waiting.length > 0; await settle()) {
    turns.push([]);
    for (const run of waiting.splice(0)) run();
  }
  return turns;
}

test.each([
  [0, [[], [0, 1, 2, 3, 4]]],
  [2, [[], [0, 1, 2], [3, 4]]],
  [5, [[], [0], [1], [2], [3], [4]]],
])('callers that take %d ms run in order, and yield to the event loop after 5 ms', async (costMs, turns) => {
  expect(await turnsOf(5, costMs)).toEqual(turns);
});
