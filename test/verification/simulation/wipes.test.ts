import { type FaultKind, formatReport, simulate } from 'raftbeat/testing';
import { expect, test } from 'vitest';
import { drawData } from '../../../src/testing/sim/data.ts';
import { drawFaults } from '../../../src/testing/sim/faults.ts';
import { seedCount } from '../../support/brief.ts';

const RUNS = seedCount(12);
const KINDS: readonly FaultKind[] = ['crash', 'cut', 'weather', 'transfer', 'clone'];

test.each([3, 5])('%i nodes recover from repeated disk wipes without an operator', async (peers) => {
  // Choose only seeds in which no node joins later. If a node joins later, the simulation includes an
  // operator who changes the membership.
  const seeds = Array.from({ length: 10 * RUNS }, (_, at) => 1_000 * peers + at)
    .filter((seed) => drawData(seed, peers, false).joiners === 0)
    .slice(0, RUNS);
  expect(seeds).toHaveLength(RUNS);
  for (const seed of seeds) {
    const wipes = Array.from({ length: 14 }, (_, at) => {
      return { kind: 'wipe', at: 2_000 * (at + 1), ms: 50, peer: at % peers, other: 0, choice: 0 } as const;
    });
    const others = drawFaults({ seed, peers, from: 0, to: 30_000, kinds: KINDS, leaderTimeoutMs: 500 });
    const report = await simulate({ seed, peers, registry: true, schedule: [...wipes, ...others] });
    expect(report.violations, formatReport(report, 40)).toEqual([]);
    expect(report.healedAfterMs, formatReport(report, 40)).toHaveLength(1);
  }
});
