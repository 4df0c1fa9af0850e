import { RaftCore, RaftPeerSet } from 'raftbeat';
import { describe, expect, test } from 'vitest';
import { leaseMs, MAX_MS, resolveTiming, type Timing } from '../../../src/core/timing.ts';
import { A } from '../../support/core/cluster.ts';
import { thrownBy } from '../../support/core/helpers.ts';

describe('resolveTiming()', () => {
  test('derives valid defaults from a fractional election timeout', () => {
    expect(resolveTiming({ leaderTimeoutMs: 2_500 / 3 }).requestTimeoutMs).toBeCloseTo(83.33);
  });

  test('returns the same object when given its own result', () => {
    const timing = resolveTiming({ leaderTimeoutMs: 1_000 });
    expect(resolveTiming(timing)).toBe(timing);
  });

  test('derives defaults from the election timeout, which defaults to 500 ms', () => {
    expect(resolveTiming()).toEqual({
      leaderTimeoutMs: 500,
      heartbeatMs: 100,
      randomMs: 100,
      requestTimeoutMs: 50,
      staggerMs: 50,
      clockDrift: 0.05,
    });
    expect(resolveTiming({ leaderTimeoutMs: 5_000, requestTimeoutMs: 200 })).toEqual({
      leaderTimeoutMs: 5_000,
      heartbeatMs: 1_000,
      randomMs: 1_000,
      requestTimeoutMs: 200,
      staggerMs: 200,
      clockDrift: 0.05,
    });
  });

  test('keeps explicit values', () => {
    const given = {
      leaderTimeoutMs: 1_000,
      heartbeatMs: 70,
      randomMs: 30,
      requestTimeoutMs: 60,
      staggerMs: 20,
      clockDrift: 0.01,
    };
    expect(resolveTiming(given)).toEqual(given);
  });

  test.each<Partial<Timing>>([
    { leaderTimeoutMs: 10 },
    { leaderTimeoutMs: MAX_MS },
    { randomMs: 0 },
    { randomMs: MAX_MS },
    { staggerMs: 0 },
    { staggerMs: MAX_MS },
    { clockDrift: 0 },
    { leaderTimeoutMs: 10_000, clockDrift: 0.499, heartbeatMs: 1_000 },
    { heartbeatMs: Number.MIN_VALUE },
    { requestTimeoutMs: Number.MIN_VALUE },
  ])('accepts the boundary value %j', (given) => {
    expect(resolveTiming(given)).toMatchObject(given);
  });

  test.each([
    ['leaderTimeoutMs', 9.99, 'at least 10'],
    ['leaderTimeoutMs', MAX_MS + 1, 'at most 2147483647'],
    ['leaderTimeoutMs', '500', 'a number'],
    ['leaderTimeoutMs', Number.NaN, 'a number'],
    ['heartbeatMs', 0, 'more than 0'],
    ['randomMs', -1, 'at least 0'],
    ['randomMs', MAX_MS + 1, 'at most 2147483647'],
    ['requestTimeoutMs', 0, 'more than 0'],
    ['staggerMs', -1, 'at least 0'],
    ['clockDrift', -0.01, 'at least 0'],
    ['clockDrift', 0.5, 'at most 0.499'],
  ])('rejects %s = %j, because the value must be %s', (name, value, rule) => {
    const { code, message } = thrownBy(() => resolveTiming({ [name]: value }));
    expect(code).toBe('BAD_OPTION');
    expect(message).toMatch(new RegExp(`^${name}: expected`));
    expect(message).toContain(rule);
  });

  test('requires an election timeout of at least ten times `requestTimeoutMs`', () => {
    expect(resolveTiming({ leaderTimeoutMs: 1_000, requestTimeoutMs: 100 }).requestTimeoutMs).toBe(100);
    const { code, message } = thrownBy(() => resolveTiming({ leaderTimeoutMs: 999, requestTimeoutMs: 100 }));
    expect(code).toBe('BAD_OPTION');
    expect(message).toContain('a tenth of leaderTimeoutMs (999), got 100');
  });

  test('requires the lease to be longer than two heartbeat intervals plus `requestTimeoutMs`', () => {
    const fits = { leaderTimeoutMs: 1_000, clockDrift: 0, requestTimeoutMs: 100, heartbeatMs: 449.9 };
    expect(resolveTiming(fits)).toMatchObject(fits);
    const { code, message } = thrownBy(() => resolveTiming({ ...fits, heartbeatMs: 450 }));
    expect(code).toBe('BAD_OPTION');
    expect(message).toContain('heartbeatMs: expected less than 450');
  });

  test('yields a lease that allows for clock drift on both the leader and the follower', () => {
    expect(leaseMs(resolveTiming({ leaderTimeoutMs: 1_050, clockDrift: 0.05 }))).toBeCloseTo(950, 9);
    expect(leaseMs(resolveTiming({ leaderTimeoutMs: 1_000, clockDrift: 0 }))).toBe(1_000);
  });
});

describe('RaftCore', () => {
  test.each([
    ['an election timeout that is too short', { leaderTimeoutMs: 9 }],
    ['a heartbeat interval of NaN', { heartbeatMs: Number.NaN }],
    ['heartbeats too far apart for the lease', { leaderTimeoutMs: 1_000, heartbeatMs: 403 }],
    ['a round trip above a tenth of the election timeout', { leaderTimeoutMs: 1_000, requestTimeoutMs: 101 }],
    ['a drift that leaves no lease', { clockDrift: 0.5 }],
    ['negative jitter', { randomMs: -1 }],
    ['an infinite staggerMs', { staggerMs: Number.POSITIVE_INFINITY }],
  ])('rejects timing options with %s', (_name, timing) => {
    const peers = new RaftPeerSet({ local: A, members: [A] });
    expect(() => new RaftCore({ peers, random: Math.random, timing })).toThrow(
      expect.objectContaining({
        code: 'BAD_OPTION',
        message: expect.stringContaining(Object.keys(timing).at(-1) as string),
      }),
    );
  });
});
