import { formatReport, type SimOptions, type SimReport, simulate } from 'raftbeat/testing';
import { describe, expect, test } from 'vitest';
import type { CheckName } from '../../../src/testing/sim/checks.ts';
import { seedCount } from '../../support/brief.ts';

const TIME_FAULTS = ['isolate', 'mute', 'deafen', 'cut', 'crash', 'drift', 'weather'] as const;

/** Runs a simulation and expects no violations. */
async function expectNoViolations(options: SimOptions): Promise<SimReport> {
  const report = await simulate(options);
  expect(report.violations, formatReport(report)).toEqual([]);
  return report;
}

describe('elections violate no invariant under random faults', () => {
  test.each([
    [1, 3_001, seedCount(10)],
    [2, 4_001, seedCount(30)],
    [3, 1, seedCount(120)],
    [5, 1_001, seedCount(60)],
    [7, 2_001, seedCount(20)],
  ])('with %i nodes (first seed %i, %i seeds)', async (peers, from, count) => {
    for (let seed = from; seed < from + count; seed++) {
      await expectNoViolations({ seed, peers });
    }
  });
});

describe('the registry violates no invariant under random faults', () => {
  test.each([
    [1, 3_001, seedCount(15)],
    // The first few of these seeds have no catch-up.
    [2, 4_001, 10],
    [3, 1, seedCount(30)],
    [5, 1_001, seedCount(15)],
    [7, 2_001, seedCount(5)],
  ])('with %i nodes (first seed %i, %i seeds)', async (peers, from, count) => {
    let catchUps = 0;
    for (let seed = from; seed < from + count; seed++) {
      const report = await expectNoViolations({ seed, peers, registry: true });
      catchUps += report.data?.catchUps ?? 0;
    }
    expect(catchUps).toBeGreaterThan(0);
  });
});

describe('RaftHost groups violate no invariant under random faults', () => {
  test.each([
    [1, 3_001, seedCount(5)],
    [2, 4_001, seedCount(10)],
    [3, 1, seedCount(40)],
    [5, 1_001, seedCount(20)],
    [7, 2_001, seedCount(6)],
  ])('with %i hosts (first seed %i, %i seeds)', async (peers, from, count) => {
    for (let seed = from; seed < from + count; seed++) {
      await expectNoViolations({ seed, peers, groups: 1 + (seed % 6) });
    }
  });
});

test('a store failure may end a host that is waiting for a job step in order to leave a group', async () => {
  await expectNoViolations({ seed: 91_004_124, peers: 5, groups: 2 });
});

test('two wiped nodes are readmitted in time while writes continue', async () => {
  await expectNoViolations({ seed: 93_000_088, peers: 5, registry: true });
});

test('a snapshot that is much larger than the history is fetched while writes continue', async () => {
  await expectNoViolations({ seed: 93_002_592, peers: 1, registry: true });
});

test('a host that leaves a group just after winning it again does not transfer during a job step', async () => {
  await expectNoViolations({ seed: 1_386, peers: 3, groups: 4 });
});

test('a second process with the same id may win an election after it has been readmitted', async () => {
  await expectNoViolations({ seed: 17_300_111, peers: 3, registry: true });
});

describe('when clock drift exceeds the `clockDrift` option', () => {
  test('split brain is the only violation', async () => {
    const seen = new Set<CheckName>();
    for (let seed = 1; seed <= 40; seed++) {
      const report = await simulate({
        seed,
        peers: 3,
        clockError: 0.5,
        allowed: ['S2'],
        faults: TIME_FAULTS,
      });
      for (const { check } of report.violations) seen.add(check);
    }
    expect([...seen]).toEqual(['S2']);
  });
});
