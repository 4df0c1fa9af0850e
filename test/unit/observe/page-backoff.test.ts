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

test('after a proxy’s 503, which may be a rate limit, the page returns to full speed gradually', () => {
  const backoff = new Backoff();
  backoff.afterFailure(failureOf('GET', new Response(null, { status: 503 }), null));
  const waits = Array.from({ length: 30 }, () => backoff.afterSuccess() / 1_000);
  expect([...waits.slice(0, 3), waits.at(-1)]).toEqual([15, 14, 13, 1]);
});

test('raftbeat’s own 503 does not slow the page once it is over', () => {
  const backoff = new Backoff();
  backoff.afterFailure(failureOf('GET', new Response(null, { status: 503 }), { code: 'TIMEOUT' }));
  expect(backoff.afterSuccess()).toBe(1_000);
});
