import { expect, test } from 'vitest';
import { SimRandom } from '../../../src/testing/sim/random.ts';
import { alternate } from '../../bench/alternate.ts';
import { describe, median, rangeOf, ratioOf } from '../../bench/statistics.ts';

test('the median of an even number of samples lies between the middle two', () => {
  expect([[10, 2, 9], [10, 2, 9, 1], []].map(median)).toEqual([9, 5.5, Number.NaN]);
});

test('a range reaches from the lowest sample to the highest', () => {
  expect(rangeOf([3, 10, 1, 2, 4])).toEqual({ value: 3, low: 1, high: 10 });
});

test("with a constant denominator, a ratio has Student's interval", () => {
  const { value, low, high } = ratioOf([2, 4, 6, 8, 10], [2, 2, 2, 2, 2]);
  expect(value).toBe(3);
  expect(low).toBeCloseTo(3 - 2.776 * Math.SQRT1_2, 2);
  expect(high).toBeCloseTo(3 + 2.776 * Math.SQRT1_2, 2);
});

test("a change in the machine's speed between rounds does not widen the interval", () => {
  expect(ratioOf([1, 5, 2, 9, 3], [2, 10, 4, 18, 6])).toEqual({ value: 0.5, low: 0.5, high: 0.5 });
});

test.each([5, 30])('about 95 of 100 intervals from %i noisy rounds contain the true ratio', (rounds) => {
  const random = new SimRandom(1, 'coverage');
  const hits = Array.from({ length: 1_000 }, () => {
    const speeds = Array.from({ length: rounds }, () => random.between(1, 2));
    const measure = (cost: number) => speeds.map((speed) => cost * speed * random.between(0.9, 1.1));
    return ratioOf(measure(9), measure(10));
  }).filter(({ low, high }) => low <= 0.9 && high >= 0.9);
  expect(hits.length).toBeGreaterThan(925);
  expect(hits.length).toBeLessThan(975);
});

test('a ratio rejects unpaired samples', () => {
  expect(() => ratioOf([1, 2], [1])).toThrow('paired');
});

test('four samples give no interval, even if they agree', () => {
  const ones = [1, 1, 1, 1];
  for (const estimate of [rangeOf(ones), ratioOf(ones, ones)])
    expect(describe(estimate)).toBe('1.000 (too few samples)');
});

test('a result is printed with its interval', () => {
  expect(describe({ value: 0.99, low: 0.98, high: 1 })).toBe('0.990 (0.980 to 1.000)');
});

test('alternating measures each variant once per round, and keeps its samples together', async () => {
  let calls = 0;
  const samples = await alternate(['a', 'b'], 3, async (name) => `${name}${Math.floor(calls++ / 2)}`);
  expect(samples.map(String)).toEqual(['a0,a1,a2', 'b0,b1,b2']);
});
