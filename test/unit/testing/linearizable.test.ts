import { checkLinearizable, type RegistryOperation } from 'raftbeat/testing';
import { describe, expect, test } from 'vitest';
import { SimRandom } from '../../../src/testing/sim/random.ts';
import { seeds, slowTest, sweepOr } from '../../support/sweeps.ts';
import { hasOrder } from './brute-force.ts';
import { corrupted, randomHistory } from './histories.ts';

type Times = readonly [call: number, end: number | null];

const common = ([call, end]: Times) => ({ client: 'c', key: 'k', call, return: end });

function publish(
  times: Times,
  value: string,
  output?: number | 'CONFLICT' | 'FAILED',
  ifTimestamp?: number,
): RegistryOperation {
  return { ...common(times), type: 'publish', value, output, ifTimestamp };
}

function remove(times: Times, output?: boolean | 'CONFLICT', ifTimestamp?: number): RegistryOperation {
  return { ...common(times), type: 'remove', output, ifTimestamp };
}

function read(times: Times, value?: string, timestamp = 0): RegistryOperation {
  return { ...common(times), type: 'read', output: value === undefined ? null : { value, timestamp } };
}

const first = publish([0, 1], 'a', 1);
const second = publish([2, 3], 'b', 2);

/** Operations that create a key without revealing its timestamp to any client. */
const unseen = [publish([0, null], 'a'), publish([1, 2], 'x', 'CONFLICT', 0)];

/** In each history, only the last operation is invalid. */
const BROKEN: Record<string, readonly RegistryOperation[]> = {
  'a stale read': [first, second, read([4, 5], 'a', 1)],
  'a lost write': [first, read([2, 3])],
  'a lost write whose timestamp was reused': [first, publish([2, 3], 'b', 1)],
  'a read of a value that was never written': [first, read([2, 3], 'x', 1)],
  'a read of a timestamp that was never assigned': [first, read([2, 3], 'a', 2)],
  'a non-monotonic read': [first, publish([2, 9], 'b', 2), read([3, 4], 'b', 2), read([5, 6], 'a', 1)],
  'a failed write that is visible': [publish([0, 1], 'a', 'FAILED'), read([2, 3], 'a', 1)],
  'an unacknowledged write that takes effect twice': [
    publish([0, null], 'a'),
    read([1, 2], 'a', 1),
    publish([3, 4], 'b', 2),
    read([5, 6], 'a', 3),
  ],
  'an unacknowledged removal that takes effect twice': [
    first,
    remove([0, null]),
    read([2, 3]),
    publish([4, 5], 'b', 2),
    read([6, 7]),
  ],
  'a write that takes effect before its call': [publish([2, 3], 'a', 1), read([0, 1], 'a', 1)],
  'an unacknowledged write that takes effect before its call': [
    publish([2, null], 'a'),
    read([0, 1], 'a', 1),
  ],
  'a spurious CONFLICT': [first, publish([2, 3], 'b', 'CONFLICT', 1)],
  'a spurious CONFLICT on an absent key': [publish([2, 3], 'b', 'CONFLICT', 0)],
  'a CONFLICT without a condition': [first, remove([2, 3], 'CONFLICT')],
  'a write that succeeded although its condition did not hold': [first, publish([2, 3], 'b', 2, 7)],
  'a reused timestamp': [first, remove([2, 3], true), publish([4, 5], 'a', 1)],
  'a skipped timestamp': [first, publish([2, 3], 'b', 3)],
  'a removal that returned true for an absent key': [first, remove([2, 3], true), remove([4, 5], true)],
  'a removal that returned false for a present key': [first, remove([2, 3], false)],
  'a write whose timestamp contradicts an earlier CONFLICT': [
    ...unseen,
    remove([3, 4], 'CONFLICT', 5),
    publish([5, 6], 'b', 6),
  ],
  'a write at timestamp 2 after a CONFLICT ruled out timestamp 1': [
    ...unseen,
    remove([3, 4], 'CONFLICT', 1),
    publish([5, 6], 'b', 2),
  ],
  'a read whose timestamp contradicts an earlier CONFLICT': [
    ...unseen,
    remove([3, 4], 'CONFLICT', 5),
    publish([5, null], 'y'),
    publish([5, null], 'y', undefined, 99),
    read([7, 8], 'y', 6),
  ],
};

describe('checkLinearizable', () => {
  test.each(Object.entries(BROKEN))('rejects a history with %s', (_, history) => {
    const verdict = checkLinearizable(history);
    expect(verdict).toMatchObject({ ok: false, key: 'k' });
    expect(hasOrder(history)).toBe(false);
  });

  test.each(Object.entries(BROKEN))(
    'accepts a history after its invalid operation is removed (original defect: "%s")',
    (_, history) => {
      expect(checkLinearizable(history.slice(0, -1))).toEqual({ ok: true });
    },
  );
});

/** Histories that look wrong, but are not. */
const SOUND: Record<string, readonly RegistryOperation[]> = {
  'only the later of two reads sees a concurrent write': [
    publish([0, 9], 'a', 1),
    read([1, 2]),
    read([3, 4], 'a', 1),
  ],
  'an unacknowledged write takes effect late': [publish([0, null], 'a'), read([5, 6]), read([7, 8], 'a', 1)],
  'an unacknowledged write never takes effect': [
    publish([0, null], 'a'),
    read([5, 6]),
    publish([7, 8], 'b', 1),
  ],
  'an unacknowledged write is overwritten before anyone reads it': [
    first,
    publish([2, null], 'x'),
    publish([3, 4], 'b', 3),
  ],
  'a recreated key gets a much higher timestamp than before': [
    first,
    remove([2, 3], true),
    publish([4, 5], 'a', 40),
  ],
  'a key created by an unacknowledged write starts at a high timestamp': [
    publish([0, null], 'a'),
    publish([1, 2], 'b', 41),
    read([3, 4], 'b', 41),
  ],
  'an unacknowledged removal deletes the key': [
    first,
    remove([2, null]),
    read([3, 4]),
    publish([5, 6], 'b', 9),
  ],
  'an unacknowledged write fulfills the condition of a later write': [
    first,
    publish([2, null], 'x'),
    publish([3, 4], 'b', 3, 2),
  ],
  'the condition of an unacknowledged write never holds': [
    first,
    publish([2, null], 'x', undefined, 7),
    read([3, 4], 'a', 1),
  ],
  'a conditional removal of an absent key returns false or CONFLICT': [
    remove([0, 1], false, 5),
    remove([2, 3], 'CONFLICT', 5),
  ],
  'a read sees a write that was called at the moment the read returned': [
    publish([1, 2], 'a', 1),
    read([0, 1], 'a', 1),
  ],
  'the value null differs from an absent key': [
    publish([0, 1], 'null', 1),
    remove([2, 9], true),
    read([3, 4], 'null', 1),
    read([5, 6]),
  ],
};

describe('checkLinearizable accepts', () => {
  test.each(Object.entries(SOUND))('a history in which %s', (_, history) => {
    expect(checkLinearizable(history)).toEqual({ ok: true });
    expect(hasOrder(history)).toBe(true);
  });

  test.each([
    [0, 20],
    [0.1, 20],
    [0.3, 20],
    [0.3, 1],
  ])(
    'random histories of 2,000 operations (fraction with an unknown outcome: %f, keys: %i)',
    (unknown, keys) => {
      for (const seed of seeds(10)) {
        const history = randomHistory({ seed, count: 2_000, keys, clients: 10, unknown });
        expect(checkLinearizable(history)).toEqual({ ok: true });
      }
    },
  );

  test('histories with many repeated values', () => {
    for (const seed of seeds(20)) {
      const history = randomHistory({ seed, count: 300, keys: 1, clients: 10, unknown: 0.3, values: 3 });
      expect(checkLinearizable(history)).toEqual({ ok: true });
    }
  });
});

describe('on random histories, checkLinearizable', () => {
  test('agrees with a brute-force search', () => {
    const verdicts = { true: 0, false: 0 };
    for (let seed = 1; seed <= sweepOr(4_000, 400); seed++) {
      const history = smallHistory(seed);
      const expected = hasOrder(history);
      verdicts[`${expected}`]++;
      expect(checkLinearizable(history).ok, `seed ${seed}`).toBe(expected);
    }
    expect(Math.min(verdicts.true, verdicts.false)).toBeGreaterThan(sweepOr(1_000, 100));
  });

  slowTest('almost always detects one corrupted result', () => {
    let rejected = 0;
    for (let seed = 1; seed <= 100; seed++) {
      const history = randomHistory({ seed, count: 200, keys: 4, clients: 5, unknown: 0.02 });
      if (checkLinearizable(corrupted(history, new SimRandom(seed, 'lie'))).ok === false) rejected++;
    }
    expect(rejected).toBeGreaterThan(85);
  });
});

/** Returns up to seven operations on one key, with up to two corrupted results. */
function smallHistory(seed: number): RegistryOperation[] {
  const random = new SimRandom(seed, 'small');
  const [count, clients, values] = [3 + random.below(5), 1 + random.below(4), 1 + random.below(4)];
  let history = randomHistory({ seed, count, keys: 1, clients, unknown: 0.4, values });
  for (let lies = random.below(3); lies > 0; lies--) history = corrupted(history, random);
  return history;
}

describe('the result of checkLinearizable', () => {
  test('names the key and the offending operation if the history is not linearizable', () => {
    const other = { ...read([0, 1]), key: 'other' };
    const history = [other, second, first, read([4, 5], 'a', 1), read([6, 7], 'z', 9)];
    expect(checkLinearizable(history)).toEqual({
      ok: false,
      key: 'k',
      longest: [first, second],
      explanation:
        'result 3 of 4 cannot be linearized: read of client c in [4, 5] -> {"value":"a","timestamp":1}; the previous 2 can leave "b" at 2',
    });
  });

  slowTest('is deterministic', () => {
    const history = corrupted(
      randomHistory({ seed: 4, count: 400, keys: 2, clients: 8, unknown: 0.2 }),
      new SimRandom(4, 'lie'),
    );
    expect(checkLinearizable(history)).toMatchObject({ ok: false });
    expect(checkLinearizable(history)).toEqual(checkLinearizable(history));
  });

  test('is `unknown` if checking a key exhausts the search budget', () => {
    const history = randomHistory({ seed: 1, count: 100, keys: 2, clients: 4, unknown: 0 });
    expect(checkLinearizable(history, { budget: 3 })).toEqual({
      ok: 'unknown',
      keys: expect.arrayContaining(['k0', 'k1']),
    });
  });

  test('is false if one key is not linearizable, even if another key exhausts the search budget', () => {
    const long = randomHistory({ seed: 1, count: 100, keys: 1, clients: 4, unknown: 0 });
    expect(checkLinearizable([...long, read([0, 1], 'x', 1)], { budget: 10 })).toMatchObject({
      ok: false,
      key: 'k',
    });
  });

  test('is true for an empty history', () => {
    expect(checkLinearizable([])).toEqual({ ok: true });
  });
});
