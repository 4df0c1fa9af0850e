import { expect, test, vi } from 'vitest';
import { HttpAuth } from '../../../src/transports/http/auth.ts';
import { SECRET } from '../../support/transports/http.ts';

const WINDOW_MS = 1_000;
/** The wall-clock time from which the tests count. */
const EPOCH_MS = 1_700_000_000_000;

/**
 * Creates an `HttpAuth` that has been running for `uptimeMs`. Returns a function that submits a request at
 * the time `nowMs` and returns 'admitted' or the error message. Requests with the same `id` have the same
 * digest.
 */
function startAuth(uptimeMs = 3_600_000) {
  const monotonic = vi.spyOn(performance, 'now').mockReturnValue(50_000);
  const wall = vi.spyOn(Date, 'now');
  const auth = new HttpAuth(SECRET, WINDOW_MS);
  monotonic.mockReturnValue(50_000 + uptimeMs);
  return (id: number, nowMs: number, signedAtMs = nowMs): string => {
    wall.mockReturnValue(EPOCH_MS + nowMs);
    try {
      auth.admit({ digest: id.toString(16).padStart(32, '0').repeat(2), timeMs: EPOCH_MS + signedAtMs });
      return 'admitted';
    } catch (error) {
      return (error as Error).message;
    }
  };
}

const TIMES_MS = [0, 1, 999, 1_000, 1_999, 2_000, 2_001, 3_000, 3_999, 4_000, 4_001];

test.each([
  ['no other requests', []],
  ['steady traffic', [1, 500, 1_000, 1_500, 1_999]],
])(
  "HttpAuth rejects a replayed request for as long as the request's timestamp is valid (with %s)",
  (_, delaysMs) => {
    for (const arrivalMs of TIMES_MS) {
      const offer = startAuth();
      expect(offer(0, 0)).toBe('admitted');
      // A request whose timestamp is `WINDOW_MS` in the future stays valid the longest, for twice
      // `WINDOW_MS`.
      const signedAtMs = arrivalMs + WINDOW_MS;
      expect(offer(1, arrivalMs, signedAtMs)).toBe('admitted');
      for (const delayMs of delaysMs) expect(offer(1 + delayMs, arrivalMs + delayMs)).toBe('admitted');
      const lastValidMs = signedAtMs + WINDOW_MS;
      expect(offer(1, lastValidMs, signedAtMs), `arrived at ${arrivalMs} ms`).toContain('is a replay');
      expect(offer(1, lastValidMs + 1, signedAtMs)).toContain('synchronize the clocks');
    }
  },
);

test.each([
  ['steady traffic', [1_000, 2_001, 3_000, 4_002]],
  ['an idle period', []],
])(
  'HttpAuth removes a request from the replay cache after four times authWindowMs (with %s)',
  (_, timesMs) => {
    const offer = startAuth();
    expect(offer(0, 0)).toBe('admitted');
    for (const ms of timesMs) expect(offer(ms, ms)).toBe('admitted');
    // A real digest depends on the request's timestamp. This test reuses a digest with a new timestamp to
    // find out whether the digest is still cached.
    expect(offer(0, 4_003)).toBe('admitted');
  },
);

test('HttpAuth still removes old requests from the replay cache after the wall clock is set back', () => {
  const offer = startAuth();
  expect(offer(0, 0)).toBe('admitted');
  expect(offer(1, -600_000)).toBe('admitted');
  expect(offer(1, -590_000)).toBe('admitted');
});

test('HttpAuth rejects a request that was signed more than 1 ms before the node started', () => {
  const offer = startAuth(100);
  expect(offer(0, 0, -101)).toBe('admitted');
  expect(offer(1, 0, -102)).toContain('signed before this node started');
});
