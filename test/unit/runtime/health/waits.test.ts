import { expect, test } from 'vitest';
import { describeStopWait } from '../../../../src/runtime/health/waits.ts';

test.each([
  [[], 'a reply, or for its connections to close'],
  [['a', 'b', 'c'], 'a, b, c'],
  [['a', 'b', 'c', 'd', 'e'], 'a, b, c and 2 more'],
])('a shutdown that awaits the jobs %j is said to wait for "%s"', (jobs, text) => {
  expect(describeStopWait(jobs, false)).toBe(text);
});
