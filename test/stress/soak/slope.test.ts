import { describe, expect, test } from 'vitest';
import { SimRandom } from '../../../src/testing/sim/random.js';
import { type Point, rises, slopeOf } from './slope.js';

const MINUTE_MS = 60_000;

/** A size that is looked at each minute for two hours. */
function series(valueAt: (minute: number) => number): readonly Point[] {
  return Array.from({ length: 120 }, (_, at) => ({ atMs: at * MINUTE_MS, value: valueAt(at) }));
}

describe('The slope of a size', () => {
  test('is given per hour, with the standard error of the line', () => {
    const { perHour, error, mean } = slopeOf(series((minute) => 100 + minute));
    expect(perHour).toBeCloseTo(60, 9);
    expect(error).toBeCloseTo(0, 9);
    expect(mean).toBeCloseTo(100 + (40 + 119) / 2, 9);
  });

  test('does not count how it came to its size', () => {
    expect(slopeOf(series((minute) => Math.min(minute, 30)))).toMatchObject({ perHour: 0, error: 0 });
  });

  test.each([
    ['stays as it is', () => 7],
    ['falls', (minute: number) => 200 - minute],
    ['goes up and down, as a file does that is written anew', (minute: number) => minute % 7],
  ])('is none if it %s', (_, valueAt) => {
    expect(rises(slopeOf(series(valueAt)))).toBe(false);
  });

  test('is seen though each look is off by ten times what is gained until the next', () => {
    const random = new SimRandom(1, 'slope');
    const noise = (): number => 10 * (random.next() - 0.5);
    expect(rises(slopeOf(series((minute) => minute + noise())))).toBe(true);
    const without = Array.from({ length: 200 }, () => rises(slopeOf(series(noise))));
    expect(without.filter(Boolean).length).toBeLessThan(3);
  });
});
