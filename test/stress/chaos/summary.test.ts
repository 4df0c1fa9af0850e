import { expect, test } from 'vitest';
import type { ChaosResult } from './launch.ts';
import { assertNoViolations, summary } from './summary.ts';

const SPLIT_BRAIN = 'S1: a and b both led in term 1';
const LOWER_TERM = 'S3: a reported term 4 after term 5';

function resultWith(...violations: string[]): ChaosResult {
  return {
    report: { rounds: [], accepted: [], rejected: 0, failedFaults: ['full disk'], unexpectedEvents: [] },
    journals: new Map(),
    undecided: 0,
    violations,
    records: violations.length === 0 ? null : 'chaos-1',
  };
}

test('when a chaos run fails, the summary ends with the violations', () => {
  expect(summary(resultWith(SPLIT_BRAIN, LOWER_TERM), 'the verdict').split('\n').slice(-4)).toEqual([
    'the records are in chaos-1',
    'the verdict',
    `violation: ${SPLIT_BRAIN}`,
    `violation: ${LOWER_TERM}`,
  ]);
});

test('when a chaos run has no violations, the summary ends with the verdict', () => {
  expect(summary(resultWith(), 'the verdict')).toMatch(/\nrecovery: .*\nthe verdict$/);
});

test('the summary of a chaos run lists only the first 20 violations and gives the total', () => {
  const violations = Array.from({ length: 25 }, (_, term) => `S1: a and b both led in term ${term}`);
  const lines = summary(resultWith(...violations), 'the verdict').split('\n');
  expect(lines.slice(-21)).toEqual([
    'the first 20 of 25 violations follow',
    ...violations.slice(0, 20).map((violation) => `violation: ${violation}`),
  ]);
});

test('when a chaos test fails, the error message ends with the seed and the violations', () => {
  expect(() => assertNoViolations(resultWith(), 7)).not.toThrow();
  expect(() => assertNoViolations(resultWith(SPLIT_BRAIN, LOWER_TERM), 7)).toThrow(
    new RegExp(`\nchaos: seed 7, 2 violations\nviolation: ${SPLIT_BRAIN}\nviolation: ${LOWER_TERM}$`),
  );
});
