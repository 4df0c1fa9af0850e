import { formatReport, simulate } from 'raftbeat/testing';
import { afterEach, expect, test, vi } from 'vitest';
import { SeenHeartbeats } from '../../../src/runtime/driving/seen-heartbeats.ts';

afterEach(() => vi.restoreAllMocks());

test.each([{}, { registry: true }, { groups: 2 }])(
  'the simulator detects followers that accept redelivered heartbeats (%o)',
  async (kind) => {
    const bug = vi.spyOn(SeenHeartbeats.prototype, 'check').mockImplementation(() => {});
    const schedule = [
      { kind: 'abandon', peer: 'leader', other: 0, choice: 0, at: 20_000, ms: 0, redeliverUntil: 60_000 },
    ] as const;
    const options = { seed: 0, schedule, ...kind };
    let found: string | undefined;
    // In some seeds, the simulator may not keep the leader down.
    while (found === undefined && options.seed < 20) {
      options.seed++;
      found = (await simulate(options)).violations[0]?.check;
      bug.mockClear();
    }
    expect(found).toBe('L1');

    bug.mockRestore();
    const report = await simulate(options);
    expect(report.violations, formatReport(report)).toEqual([]);
  },
);
