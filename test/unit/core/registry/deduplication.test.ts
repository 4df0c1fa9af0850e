import { expect, test } from 'vitest';
import type { AnswerOutput } from '../../../../src/core/outputs.ts';
import { Forwards } from '../../../../src/core/registry/forwards.ts';
import { formatResult } from '../../../support/core/registry.ts';
import { slowTest } from '../../../support/sweeps.ts';

/** The capacity of the outcome cache. */
const MANY = 10_000;

/** Returns the deduplicator of a leader in term 5, and a list that collects its results as `id outcome`. */
function leader() {
  const answers: string[] = [];
  const forwards = new Forwards(({ id, result }) => answers.push(`${id} ${formatResult(result)}`));
  forwards.begin(5);
  return { forwards, answers };
}

const forward = (number: number, process = 1, term = 5) => ({ process, number, term });

function done(id: number): AnswerOutput {
  return { type: 'answer', id, result: { timestamp: id, revision: { term: 5, seq: id } } };
}

/** Registers and completes forwarded writes, using each write's number as its id. */
function serve(forwards: Forwards, from: number, to: number, process = 1): void {
  for (let number = from; number <= to; number++) {
    expect(forwards.isRepeated(number, forward(number, process))).toBe(false);
    forwards.note(number, forward(number, process));
    forwards.answered(done(number));
  }
}

test('the write deduplicator leaves the result of a local (not forwarded) write unchanged', () => {
  const { forwards, answers } = leader();
  forwards.answered(done(3));
  expect(answers).toEqual(['3 ok 3']);
});

test('every duplicate of a forwarded write gets exactly one answer', () => {
  const { forwards, answers } = leader();
  forwards.note(1, forward(7));
  expect(forwards.isRepeated(2, forward(7))).toBe(true);
  expect(answers).toEqual([]);
  forwards.answered(done(1));
  expect(forwards.isRepeated(3, forward(7))).toBe(true);
  expect(answers).toEqual(['1 ok 1', '2 ok 1', '3 ok 1']);
  forwards.answered(done(1));
  expect(answers.slice(3)).toEqual(['1 ok 1']);
});

test.each([
  { term: 1, outcome: 'may be a duplicate' },
  { term: 4, outcome: 'may be a duplicate' },
  { term: 5, outcome: 'is new' },
  { term: 6, outcome: 'may be a duplicate' },
])('the leader of term 5 assumes that a write forwarded in term $term $outcome', ({ term, outcome }) => {
  const { forwards, answers } = leader();
  expect(forwards.isRepeated(1, forward(1, 1, term))).toBe(outcome === 'may be a duplicate');
  expect(answers).toEqual(outcome === 'may be a duplicate' ? ['1 OUTCOME_UNKNOWN'] : []);
});

test('a process that has never been the leader treats every forwarded write as a possible duplicate', () => {
  const answers: string[] = [];
  const forwards = new Forwards(({ id, result }) => answers.push(`${id} ${formatResult(result)}`));
  expect(forwards.isRepeated(1, forward(1, 1, 0))).toBe(true);
  expect(answers).toEqual(['1 OUTCOME_UNKNOWN']);
});

test('after a leader is re-elected, it answers OUTCOME_UNKNOWN to writes that were forwarded in an earlier term', () => {
  const { forwards, answers } = leader();
  serve(forwards, 1, 1);
  forwards.begin(6);
  expect(forwards.isRepeated(2, forward(1))).toBe(true);
  expect(forwards.isRepeated(3, forward(2))).toBe(true);
  expect(forwards.isRepeated(4, forward(1, 1, 6))).toBe(false);
  expect(answers).toEqual(['1 ok 1', '2 OUTCOME_UNKNOWN', '3 OUTCOME_UNKNOWN']);
});

test('a re-elected leader does not answer duplicate writes left over from its earlier term', () => {
  const { forwards, answers } = leader();
  forwards.note(1, forward(1));
  forwards.isRepeated(2, forward(1));
  forwards.begin(6);
  forwards.answered(done(1));
  expect(answers).toEqual(['1 ok 1']);
});

slowTest(
  'the write deduplicator remembers the latest 10,000 outcomes, and answers older duplicates with OUTCOME_UNKNOWN',
  () => {
    const { forwards, answers } = leader();
    serve(forwards, 1, MANY);
    answers.length = 0;
    forwards.isRepeated(-1, forward(1));
    expect(answers).toEqual(['-1 ok 1']);
    serve(forwards, MANY + 1, MANY + 2);
    answers.length = 0;
    for (const number of [1, 2, 3]) forwards.isRepeated(-number, forward(number));
    expect(answers).toEqual(['-1 OUTCOME_UNKNOWN', '-2 OUTCOME_UNKNOWN', '-3 ok 3']);
  },
);

slowTest(
  'evicting a write from the deduplication cache does not affect writes from other senders or later terms',
  () => {
    const { forwards } = leader();
    serve(forwards, 1, MANY + 2);
    expect(forwards.isRepeated(-1, forward(1, 2))).toBe(false);
    forwards.begin(6);
    expect(forwards.isRepeated(-1, forward(1, 1, 6))).toBe(false);
  },
);

slowTest(
  'after the deduplication cache evicts writes out of order, a retry gets OUTCOME_UNKNOWN if its write number is at most the highest evicted number',
  () => {
    const { forwards, answers } = leader();
    for (const number of [9, 4]) serve(forwards, number, number);
    serve(forwards, 10, MANY + 9);
    answers.length = 0;
    for (const number of [8, 9]) expect(forwards.isRepeated(-number, forward(number))).toBe(true);
    expect(answers).toEqual(['-8 OUTCOME_UNKNOWN', '-9 OUTCOME_UNKNOWN']);
  },
);

slowTest('the deduplication cache evicts nothing while its oldest write is still pending', () => {
  const { forwards, answers } = leader();
  forwards.note(1, forward(1));
  serve(forwards, 2, MANY + 5);
  answers.length = 0;
  expect(forwards.isRepeated(-1, forward(1))).toBe(true);
  expect(forwards.isRepeated(-2, forward(2))).toBe(true);
  expect(answers).toEqual(['-2 ok 2']);
  forwards.answered(done(1));
  expect(answers.slice(1)).toEqual(['1 ok 1', '-1 ok 1']);
});
