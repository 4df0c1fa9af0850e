import { formatReport, simulate } from 'raftbeat/testing';
import { expect, test } from 'vitest';
import { sweep } from '../support/sweeps.ts';

test.each(
  sweep<[string, object]>([
    ['nodes', {}],
    ['nodes with a registry', { registry: true }],
    ['hosts with groups', { groups: 2 }],
  ]),
)(
  'a short simulation of %s fails over under injected failures, and violates no guarantee',
  async (_, options) => {
    const report = await simulate({ seed: 1, peers: 3, ...options });
    expect(report.violations, formatReport(report)).toEqual([]);
    expect(report.elections).toBeGreaterThan(1);
  },
);
