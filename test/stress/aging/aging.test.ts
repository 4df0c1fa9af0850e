// These tests must not run concurrently, because they measure the heap of their process.
import { describe, expect, test } from 'vitest';
import { IS_BRIEF } from '../../support/brief.ts';
import { KINDS } from '../../support/schedules/service.ts';
import { exceededLimits, formatAging } from './figures.ts';
import { ageByDailyRuns, ageByLeaderChanges } from './scenarios.ts';

const CHANGES = IS_BRIEF ? 100 : 10_000;
const DAYS = IS_BRIEF ? 7 : 365;

describe.each(KINDS)('%s neither grow nor slow down', (kind) => {
  test(`in ${CHANGES} leader changes`, async () => {
    const result = await ageByLeaderChanges(kind, CHANGES);
    console.log(`${result.runs} runs; ${formatAging(result)}`);
    expect(exceededLimits(result)).toEqual([]);
    expect(result.runs).toBeGreaterThan(CHANGES / 100);
    expect(result.abandonedCalls).toBeGreaterThan(CHANGES / 100);
  });

  test(`in ${DAYS} days of daily runs`, async () => {
    const result = await ageByDailyRuns(kind, DAYS);
    console.log(`${result.runs} runs; ${formatAging(result)}`);
    expect(exceededLimits(result)).toEqual([]);
    expect(result).toMatchObject({ runs: DAYS, elections: 0 });
    expect(result.abandonedCalls).toBeGreaterThanOrEqual(2 * DAYS);
  });
});
