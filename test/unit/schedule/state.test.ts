import { describe, expect, test } from 'vitest';
import { Calendar } from '../../../src/schedule/calendar/calendar.ts';
import { withOutcome, withRun } from '../../../src/schedule/state/outcomes.ts';
import {
  decodeState,
  isSameWrite,
  type Run,
  type State,
  withDefinition,
} from '../../../src/schedule/state/state.ts';

const CALENDAR = new Calendar('* * * * * *', 'UTC');
const RUN: Run = {
  attemptId: 'first',
  attempt: 1,
  term: 3,
  scheduledAtMs: 1_000,
  result: 'running',
  startedAtMs: 1_001,
  finishedAtMs: null,
  retryAtMs: null,
};
const LOSS = { cause: 'skipped', firstMs: 0, lastMs: 0, clearedFromMs: 1_000 } as const;
const STATE: State = {
  version: 1,
  writeId: 'write',
  cursorMs: 1_000,
  definitions: [{ id: 'old', firstSeenAtMs: 10, replacedAtMs: null }],
  run: RUN,
  lastSuccessAtMs: 20,
  requestedRunAtMs: 30,
  loss: LOSS,
};

test('decodeState() accepts a schedule state in which every field is set', () => {
  expect(decodeState(STATE)).toBe(STATE);
});

test.each([
  { version: 0 },
  { cursorMs: '1000' },
  { cursorMs: 1e20 },
  { lastSuccessAtMs: 'never' },
  { requestedRunAtMs: null },
  { loss: null },
  { loss: { ...LOSS, lastMs: null } },
  { definitions: {} },
  { definitions: [STATE.definitions[0], null] },
  { run: undefined },
  { run: { ...RUN, scheduledAtMs: null } },
  { run: { ...RUN, attempt: 1.5 } },
  { run: { ...RUN, retryAtMs: 'soon' } },
])('decodeState() rejects a schedule state with %j as corrupt', (change) => {
  expect(() => decodeState({ ...STATE, ...change })).toThrow(
    expect.objectContaining({ code: 'STORE_CORRUPT' }),
  );
});

test.each([
  [{}, true],
  [{ writeId: 'other' }, false],
  [{ pausedAtMs: 1 }, false],
  [{ requestedRunAtMs: 31 }, false],
  [{ canceled: 'first' }, false],
])('after the change %j, isSameWrite() is %s', (change, isSame) => {
  expect(isSameWrite(STATE, { ...STATE, ...change })).toBe(isSame);
});

test.each([
  [3_599_999, 10],
  [3_600_000, 99],
])(
  'if a cron expression is changed and then changed back within an hour, it keeps its `firstSeenAtMs` (elapsed: %d ms, expected: %d)',
  (ms, firstSeenAtMs) => {
    const replaced = withDefinition(STATE, 'new', 50, 2_000);
    expect(withDefinition(replaced, 'old', 99, 2_000 + ms).definitions).toEqual([
      { id: 'old', firstSeenAtMs, replacedAtMs: null },
      { id: 'new', firstSeenAtMs: 50, replacedAtMs: 2_000 + ms },
    ]);
  },
);

test.each([
  [{ result: 'succeeded' }, undefined],
  [
    { result: 'succeeded', scheduledAtMs: 999 },
    { ...LOSS, isOvertaken: true },
  ],
  [{ result: 'succeeded', scheduledAtMs: 999, isManual: true }, undefined],
  [{ result: 'running' }, LOSS],
  [{ result: 'failed', retryAtMs: 2_000 }, LOSS],
  [{ result: 'failed' }, { ...LOSS, cause: 'mixed', lastMs: 1_000 }],
] as const)(
  'given the run %j, withRun() sets `loss` to %j (`loss` tracks failed or skipped runs)',
  (change, loss) => {
    expect(withRun(STATE, { ...RUN, ...change }, CALENDAR).loss).toEqual(loss);
  },
);

describe('the outcome of an attempt', () => {
  test.each<[string, Partial<Run>, Partial<Run>, boolean]>([
    ['replaces the stored result "running"', {}, { result: 'failed' }, true],
    [
      'is stored even after a handover has interrupted the attempt',
      { term: null },
      { result: 'failed' },
      true,
    ],
    ['records a handover', {}, { term: null }, true],
    ['records a handover only once', { term: null }, { term: null }, false],
    ['does not replace a later attempt', { attemptId: 'second' }, { result: 'failed' }, false],
    [
      'replaces a later attempt if the earlier attempt succeeded',
      { attemptId: 'second' },
      { result: 'succeeded' },
      true,
    ],
    ['does not replace a manual run for the same time', { isManual: true }, { result: 'succeeded' }, false],
    [
      'does not replace the result that a later leader has stored',
      { result: 'interrupted' },
      { result: 'failed' },
      false,
    ],
    [
      'replaces "interrupted" if the attempt never started',
      { result: 'interrupted' },
      { result: 'pending' },
      true,
    ],
  ])('%s', (_name, stored, change, isStored) => {
    const outcome = { ...RUN, ...change };
    expect(withOutcome({ ...STATE, run: { ...RUN, ...stored } }, outcome, CALENDAR)?.run).toEqual(
      isStored ? outcome : undefined,
    );
  });
});

test.each<[string, Partial<Run>, boolean | undefined, boolean]>([
  ['a retry that succeeded', {}, undefined, true],
  ['a retry that returned after its signal was aborted', {}, true, false],
  ['a retry that failed', { result: 'failed' }, false, false],
  ['the same attempt', { attempt: 2 }, false, false],
  ['an earlier attempt', { attempt: 1 }, false, false],
])('only a complete retry replaces a stored success (%s)', (_, change, wasAborted, isStored) => {
  const run: Run = { ...RUN, attempt: 2, result: 'succeeded' };
  const outcome = { ...run, attemptId: 'other', attempt: 3, ...change };
  expect(withOutcome({ ...STATE, run }, outcome, CALENDAR, wasAborted)?.run).toEqual(
    isStored ? outcome : undefined,
  );
});
