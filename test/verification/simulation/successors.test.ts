import { formatReport, type SimOptions, simulate } from 'raftbeat/testing';
import { afterEach, expect, test, vi } from 'vitest';
import { Lease } from '../../../src/core/lease.js';

afterEach(() => vi.restoreAllMocks());

/** The leader resigns or restarts every five seconds, and names no successor. */
const schedule = Array.from(
  { length: 5 },
  (_, at) =>
    ({
      kind: at % 2 === 0 ? 'transfer' : 'restart',
      at: 5_000 * (at + 1),
      ms: 100,
      peer: 'leader',
      other: 0,
      choice: 0.9,
    }) as const,
);

test.each<[string, Partial<SimOptions>]>([
  ['nodes', {}],
  ['nodes with a registry', { registry: true }],
  ['hosts', { groups: 2 }],
])('the simulator detects a handover among %s that ignores the priorities', async (_kind, kind) => {
  // Without a ready voter, a leader falls back to the most up-to-date one.
  const { acknowledged } = Lease.prototype;
  const bug = vi.spyOn(Lease.prototype, 'acknowledged').mockImplementation(function (
    this: Lease,
    ip,
    ...times
  ) {
    acknowledged.call(this, ip, ...times);
    this.state.failing.add(ip);
  });
  let options = { seed: 0, peers: 5, schedule, ...kind };
  let found: string | undefined;
  while (found === undefined && options.seed < 40) {
    options = { ...options, seed: options.seed + 1 };
    found = (await simulate(options)).violations[0]?.what;
    bug.mockClear();
  }
  expect(found).toMatch(/^hands over to .*, although .* is ready and has a higher priority$/);

  bug.mockRestore();
  const report = await simulate(options);
  expect(report.violations, formatReport(report)).toEqual([]);
});
