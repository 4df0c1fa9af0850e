import { formatReport, simulate } from 'raftbeat/testing';
import { afterEach, expect, test, vi } from 'vitest';
import { SeenHeartbeats } from '../../../src/runtime/seen-heartbeats.js';

afterEach(() => vi.restoreAllMocks());

test.each([{}, { registry: true }, { groups: 2 }])(
  'the simulator detects followers that accept redelivered heartbeats (%o)',
  async (kind) => {
    const bug = vi.spyOn(SeenHeartbeats.prototype, 'check').mockImplementation(() => {});
    const options = { seed: 0, faults: ['abandon', 'redeliver'] as const, ...kind };
    let found: string | undefined;
    while (found === undefined && options.seed < 40) {
      options.seed++;
      found = (await simulate(options)).violations[0]?.check;
      bug.mockClear();
    }
    expect(found).toMatch(/^L/);

    bug.mockRestore();
    const report = await simulate(options);
    expect(report.violations, formatReport(report)).toEqual([]);
  },
);
