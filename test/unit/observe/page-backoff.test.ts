import { expect, test } from 'vitest';
import { Backoff } from '../../../src/observe/page/backoff.js';
import { failureOf } from '../../../src/observe/page/failure.js';

test.each([
  [502, {}, [1, 1, 1, 2, 4, 8, 15], 1],
  [403, {}, [5, 10, 20, 40, 60, 60], 1],
  [200, {}, [5, 10], 1],
  [429, {}, [15, 30, 60, 60], 60],
  [429, { 'retry-after': '600' }, [600], 15],
  [431, {}, [Infinity], 1],
])(
  'after HTTP %d with %j, the page waits %j s, and %d s after a success',
  (status, headers, waits, interval) => {
    const backoff = new Backoff();
    const failure = failureOf('GET', new Response(null, { status, headers }), null);
    expect(waits.map(() => backoff.afterFailure(failure) / 1_000)).toEqual(waits);
    expect(backoff.afterSuccess() / 1_000).toBe(interval);
  },
);

test('a foreign 403 for an action points to CSRF middleware', () => {
  expect(failureOf('POST', new Response(null, { status: 403 }), null).message).toContain('CSRF');
});
