import { expect, test } from 'vitest';
import { RateLimiter } from '../../../src/runtime/reporting/rate-limiter.ts';

test("after 100 entries of one kind, only a job's first entry passes", () => {
  const limiter = new RateLimiter({ now: () => 0 });
  const passes = (job: number) => !limiter.admit('JOB_FAILED', { job: `${job}` }).isDropped;
  const verdicts = Array.from({ length: 101 }, (_, entry) => passes(entry % 20));
  expect(verdicts.indexOf(false)).toBe(100);
  expect([passes(20), passes(20)]).toEqual([true, false]);
});

test.each([
  ['is kept among a few other kinds', 998, 1],
  ['is forgotten once a thousand kinds are known', 999, 0],
])("an ended window's count of dropped entries %s", (_, otherKinds, suppressed) => {
  let now = 0;
  const limiter = new RateLimiter({ now: () => now });
  for (let entry = 0; entry < 11; entry++) limiter.admit('noisy', {});
  for (let kind = 0; kind < otherKinds; kind++) limiter.admit(`${kind}`, {});
  now = 10_000;
  limiter.admit('new', {});
  expect(limiter.admit('noisy', {})).toMatchObject({ suppressed });
});
