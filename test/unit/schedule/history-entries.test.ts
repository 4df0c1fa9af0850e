import type { ScheduleAttempt } from 'raftbeat';
import { describe, expect, test } from 'vitest';
import {
  attemptsOf,
  entryOf,
  recentOf,
  withLateEntry,
  withRecent,
} from '../../../src/schedule/state/recent.ts';
import { INITIAL, type Run } from '../../../src/schedule/state/state.ts';
import { wallMs } from '../../support/schedules/schedule-cluster.ts';
import { storedRun } from '../../support/schedules/stored-state.ts';

const RUNNING = { result: 'running', finishedAtMs: null } as const;

const entry = (seconds: number, change?: Partial<Run>) =>
  entryOf(storedRun(seconds, change), { instance: 'web-1' })!;
const historyAfter = (run: Run, recent: ScheduleAttempt[]) =>
  recentOf(withRecent({ ...INITIAL, run, recent }, 'full', null));

describe("after a former leader's late success,", () => {
  const resultOf = (unfinished: ScheduleAttempt, term: number | null) =>
    attemptsOf({ ...INITIAL, run: storedRun(20, { attempt: 2, term }), recent: [unfinished] }, term)[0]
      ?.result;

  test("the current leader's retry is still running", () => {
    expect(resultOf(entry(20, { ...RUNNING, attempt: 3 }), 7)).toBe('running');
  });

  test.each([
    ['an earlier attempt', entry(20, RUNNING), 7],
    ['another attempt with the same number', entry(20, { ...RUNNING, attempt: 2 }), 7],
    ['an attempt of another run', entry(10, { ...RUNNING, attempt: 3 }), 7],
    ['a manual run for the same time', entry(20, { ...RUNNING, attempt: 3, isManual: true }), 7],
    ['a retry whose leader has resigned', entry(20, { ...RUNNING, attempt: 3 }), null],
  ])('the result of %s is unknown', (_, unfinished, term) => {
    expect(resultOf(unfinished, term)).toBe('unknown');
  });
});

test('giving back a claim removes only its own entry', () => {
  const pending = storedRun(20, { result: 'pending', attempt: 0 });
  expect(historyAfter(pending, [entry(10), entry(20, RUNNING)])).toEqual([entry(10)]);
});

test.each([
  ['succeeded', wallMs(25)],
  ['interrupted', null],
] as const)("another instance's attempt that is stored as %s ends at %s", (result, finishedAtMs) => {
  const run = storedRun(20, { result, finishedAtMs: wallMs(25) });
  expect(historyAfter(run, [entry(20, RUNNING)])).toMatchObject([{ result, finishedAtMs }]);
});

test("this instance's own interrupted attempt keeps the time at which it ended", () => {
  const run = storedRun(20, { result: 'interrupted', finishedAtMs: wallMs(25) });
  const state = withRecent({ ...INITIAL, run, recent: [entry(20, RUNNING)] }, 'full', { instance: 'web-1' });
  expect(recentOf(state)).toMatchObject([{ result: 'interrupted', finishedAtMs: wallMs(25) }]);
});

test('a run with many retries keeps its last two attempts beside five lost runs', () => {
  const lost = [10, 20, 30, 40, 50].map((seconds) => entry(seconds, { result: 'failed' }));
  const failed = [1, 2, 3].map((attempt) => entry(60, { result: 'failed', attempt }));
  const retry = { ...RUNNING, attempt: 4 };
  expect(historyAfter(storedRun(60, retry), [...lost, ...failed, entry(60, retry)])).toEqual([
    ...lost,
    failed[2],
    entry(60, retry),
  ]);
});

test.each([
  { startedAtMs: wallMs(21) },
  { scheduledAtMs: wallMs(10) },
  { attempt: 2 },
  { isManual: true },
] as const)('a result does not replace an entry that differs in %j', (change) => {
  const other = entry(20, { ...RUNNING, ...change });
  expect(historyAfter(storedRun(20, { result: 'failed' }), [other])).toEqual([other]);
});

test('a late result completes its own entry, once', () => {
  const [late, notes] = [storedRun(10, { result: 'failed' }), { instance: 'web-1' }];
  const state = withLateEntry({ ...INITIAL, recent: [entry(10, RUNNING), entry(20)] }, late, notes)!;
  expect(recentOf(state)).toEqual([entry(10, { result: 'failed' }), entry(20)]);
  expect(withLateEntry(state, late, notes)).toBeNull();
});

test.each([
  [{}, [undefined, true, undefined]],
  [{ wasAborted: true }, [undefined, undefined, undefined]],
] as const)('only a complete success supersedes the failures of its run (%j)', (notes, flags) => {
  const failed = [10, 20].map((seconds) => entry(seconds, { result: 'failed' }));
  const history = historyAfter(storedRun(20, { attempt: 2 }), [
    ...failed,
    { ...entry(20, { attempt: 2 }), ...notes },
  ]);
  expect(history.map(({ isSuperseded }) => isSuperseded)).toEqual(flags);
});

test('an entry with an invalid end is ignored', () => {
  expect(recentOf({ recent: [{ ...entry(10), finishedAtMs: 'soon' }, entry(20)] })).toEqual([entry(20)]);
});

test('a first attempt keeps five earlier successes, and no more', () => {
  const successes = [10, 20, 30, 40, 50, 60].map((seconds) => entry(seconds));
  expect(historyAfter(storedRun(70, RUNNING), [...successes, entry(70, RUNNING)])).toEqual([
    ...successes.slice(1),
    entry(70, RUNNING),
  ]);
});
