import { expect, test } from 'vitest';
import { Backoff } from '../../../src/observe/page/backoff.ts';
import { failureOf } from '../../../src/observe/page/failure.ts';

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

const UNAVAILABLE = failureOf('GET', new Response(null, { status: 503 }), null);

test.each([1, 20])(
  'after an outage in which a proxy answers 503 %d times, the page is at full speed',
  (times) => {
    const backoff = new Backoff();
    for (let failures = 0; failures < times; failures++) backoff.afterFailure(UNAVAILABLE);
    expect(Array.from({ length: 5 }, () => backoff.afterSuccess() / 1_000)).toEqual([1, 1, 1, 1, 1]);
  },
);

test.each([
  [59, 15],
  [60, 1],
])('if a 503 recurs after %d successes, the page then waits %d s', (successes, seconds) => {
  const backoff = new Backoff();
  backoff.afterFailure(UNAVAILABLE);
  for (let polls = 0; polls < successes; polls++) backoff.afterSuccess();
  backoff.afterFailure(UNAVAILABLE);
  expect(backoff.afterSuccess() / 1_000).toBe(seconds);
});

test.each([2, 3, 6])(
  'under nginx’s limit of one request in %d s with a burst of 5, the polls leave room for an action',
  (seconds) => {
    const backoff = new Backoff();
    let [excess, pollAtMs, refusingSeconds] = [0, 0, 0];
    for (let nowMs = 0; nowMs < 3_600_000; nowMs += 1_000) {
      excess = Math.max(0, excess - 1 / seconds);
      if (nowMs >= pollAtMs) {
        const isAllowed = excess + 1 <= 5;
        if (isAllowed) excess++;
        pollAtMs = nowMs + (isAllowed ? backoff.afterSuccess() : backoff.afterFailure(UNAVAILABLE));
      }
      if (excess + 1 > 5) refusingSeconds++;
    }
    expect(refusingSeconds / 3_600).toBeLessThan(0.15);
  },
);

test('raftbeat’s own 503 does not slow the page once it is over', () => {
  const backoff = new Backoff();
  backoff.afterFailure(failureOf('GET', new Response(null, { status: 503 }), { code: 'TIMEOUT' }));
  expect(backoff.afterSuccess()).toBe(1_000);
});
