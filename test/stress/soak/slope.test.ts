import { describe, expect, test } from 'vitest';
import { SimRandom } from '../../../src/testing/sim/random.ts';
import { type Point, rises, slopeOf } from './slope.ts';

const MINUTE_MS = 60_000;

/** Returns a series with one sample per minute for two hours. */
function series(valueAt: (minute: number) => number): readonly Point[] {
  return Array.from({ length: 120 }, (_, at) => ({ atMs: at * MINUTE_MS, value: valueAt(at) }));
}

describe("the soak test's leak detection", () => {
  test('reports the growth per hour with a standard error', () => {
    const { perHour, error, mean } = slopeOf(series((minute) => 100 + minute));
    expect(perHour).toBeCloseTo(60, 9);
    expect(error).toBeCloseTo(0, 9);
    expect(mean).toBeCloseTo(100 + (40 + 119) / 2, 9);
  });

  test('ignores growth during the warm-up', () => {
    expect(slopeOf(series((minute) => Math.min(minute, 30)))).toMatchObject({ perHour: 0, error: 0 });
  });

  test.each([
    ['is constant', () => 7],
    ['falls', (minute: number) => 200 - minute],
    ['follows a sawtooth, like a compacted file', (minute: number) => minute % 7],
  ])('finds no significant growth if the measured value %s', (_, valueAt) => {
    expect(rises(slopeOf(series(valueAt)))).toBe(false);
  });

  test('finds growth even if the noise is ten times the growth per sample', () => {
    const random = new SimRandom(1, 'slope');
    const noise = (): number => 10 * (random.next() - 0.5);
    expect(rises(slopeOf(series((minute) => minute + noise())))).toBe(true);
    const without = Array.from({ length: 200 }, () => rises(slopeOf(series(noise))));
    expect(without.filter(Boolean).length).toBeLessThan(3);
  });
});
