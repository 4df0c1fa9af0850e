import { RaftNode } from 'raftbeat';
import { formatReport, simulate } from 'raftbeat/testing';
import { afterEach, expect, test, vi } from 'vitest';
import { LeaderView } from '../../../src/runtime/leader-view.ts';

afterEach(() => vi.restoreAllMocks());

test.each([
  ['diskError', 'onStopped', 'stopped without'],
  ['diskStall', 'onSave', 'was replaced without'],
] as const)('after a %s, the simulator detects a missing leaderLost', async (kind, method, what) => {
  const schedule = [{ kind, at: 8_000, ms: 10_000, peer: 'leader', other: 0, choice: 0 }] as const;
  const options = { seed: 1, peers: 5, registry: true, schedule };
  const report = await simulate(options);
  expect(report.violations, formatReport(report)).toEqual([]);

  vi.spyOn(LeaderView.prototype, method).mockImplementation(() => {});
  const faulty = await simulate(options);
  expect(faulty.violations[0], formatReport(faulty)).toMatchObject({
    check: 'EVENTS',
    what: expect.stringContaining(what),
  });
});

test('the simulator detects a repeated leaderLost', async () => {
  class Repeater extends RaftNode {
    override start(): Promise<void> {
      this.once('leaderLost', (event) => this.emit('leaderLost', event));
      return super.start();
    }
  }
  const schedule = [{ kind: 'isolate', at: 8_000, ms: 5_000, peer: 'leader', other: 0, choice: 0 }] as const;
  const { violations } = await simulate({ seed: 1, nodes: Repeater, schedule });
  expect(violations.map(({ check }) => check)).toEqual(['EVENTS']);
});
