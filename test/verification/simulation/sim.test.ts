import { RaftNode, type RaftNodeOptions } from 'raftbeat';
import {
  FAULT_KINDS,
  type Fault,
  type FaultKind,
  formatReport,
  type SimNodeClass,
  shrink,
  simulate,
} from 'raftbeat/testing';
import { describe, expect, test } from 'vitest';
import { Scheduler } from '../../../src/testing/sim/scheduler.ts';

/** Returns a node class whose instances are patched by `change`. */
function nodeThat(change: (node: RaftNode) => void): SimNodeClass {
  return class extends RaftNode {
    constructor(options: RaftNodeOptions) {
      super(options);
      change(this);
    }
  };
}

describe('a simulation', () => {
  test('gives an identical report when it is repeated with the same seed', async () => {
    for (const peers of [3, 5]) {
      const first = await simulate({ seed: 11, peers });
      const second = await simulate({ seed: 11, peers });
      expect(second).toEqual(first);
      expect(first.events).toBeGreaterThan(1_000);
    }
    const first = await simulate({ seed: 11, registry: true });
    expect(await simulate({ seed: 11, registry: true })).toEqual(first);
    const groups = await simulate({ seed: 11, groups: 3 });
    expect(await simulate({ seed: 11, groups: 3, schedule: groups.schedule })).toEqual(groups);
  });

  test('produces a different hash for a different seed', async () => {
    const { hash } = await simulate({ seed: 1 });
    expect((await simulate({ seed: 2 })).hash).not.toBe(hash);
  });

  test('can be replayed from the fault schedule in its report', async () => {
    const first = await simulate({ seed: 5, peers: 5 });
    const second = await simulate({ seed: 5, peers: 5, schedule: first.schedule });
    expect(second.hash).toBe(first.hash);
  });

  test('finds no violations when heartbeats are sent by broadcast', async () => {
    for (const registry of [false, true]) {
      const { violations, elections } = await simulate({ seed: 12, registry, broadcasts: true });
      expect(violations).toEqual([]);
      expect(elections).toBeGreaterThan(1);
    }
  });

  test('needs only one election if there are no faults', async () => {
    const { elections, violations } = await simulate({ seed: 3, faults: [], peers: 5, observers: 1 });
    expect({ elections, violations }).toEqual({ elections: 1, violations: [] });
  });

  test('needs only one election at the maximum supported network latency', async () => {
    const slow = await simulate({ seed: 3, faults: [], leaderTimeoutMs: 2_000, latencyMs: 25 });
    expect(slow.cluster).toContain('timeout 2000 ms');
    expect(slow.cluster).toContain('latency from 25 ms');
    expect({ elections: slow.elections, violations: slow.violations }).toEqual({
      elections: 1,
      violations: [],
    });
  });

  test('elects a leader even when every round trip takes longer than `requestTimeoutMs`', async () => {
    const report = await simulate({ seed: 3, peers: 5, latencyMs: 45, faults: ['crashAll'] });
    expect([report.violations, report.elections]).toEqual([[], 1]);
  });

  test('reports no violation if new faults begin while hosts are still rebalancing leadership', async () => {
    const { violations, healedAfterMs } = await simulate({ seed: 312, groups: 3, hours: 0.03 });
    expect(violations).toEqual([]);
    expect(healedAfterMs.length).toBeGreaterThan(1);
  });

  test('reports no violation if balancing returns a group to a suspect host long after the faults', async () => {
    const { violations } = await simulate({ seed: 67, groups: 6, peers: 3, hours: 0.05 });
    expect(violations).toEqual([]);
  });

  test('schedules every kind of fault at least once across eight seeds', async () => {
    const kinds = new Set<string>();
    for (let seed = 1; seed <= 8; seed++) {
      const { schedule } = await simulate({ seed, groups: seed % 2 });
      for (const { kind } of schedule) kinds.add(kind);
    }
    expect([...kinds].toSorted()).toEqual([...FAULT_KINDS].toSorted());
  });
});

describe('nodes with releaseOnDisconnect', () => {
  test('fail over at least five times faster after a crash than nodes without the option', async () => {
    const medianMs = async (releaseOnDisconnect: boolean): Promise<number> => {
      const delays: number[] = [];
      for (let seed = 1; seed <= 7; seed++) {
        const crash = { kind: 'crash', at: 5_000, ms: 5_000, peer: 'leader', other: 1, choice: 0.5 } as const;
        const report = await simulate({
          seed,
          peers: 3,
          observers: 0,
          releaseOnDisconnect,
          schedule: [crash],
        });
        expect(report.violations).toEqual([]);
        const next = report.timeline.find(({ at, what }) => at > crash.at && what.startsWith('wins'));
        delays.push((next?.at ?? Number.NaN) - crash.at);
      }
      return delays.toSorted((a, b) => a - b)[3] ?? Number.NaN;
    };
    expect(await medianMs(true)).toBeLessThan((await medianMs(false)) / 5);
  });

  test('violate no invariant under random faults, with or without a registry', async () => {
    for (let seed = 1; seed <= 6; seed++) {
      const registry = seed === 6;
      const report = await simulate({ seed, peers: 5, registry, releaseOnDisconnect: true });
      expect(report.violations).toEqual([]);
    }
  });
});

test('a leader that is being removed from the cluster does not start a job', async () => {
  // In this run, an uncommitted membership change removes a node. That node is elected anyway, because no
  // other node's log is recent enough to win.
  const fault = (
    kind: FaultKind,
    at: number,
    ms: number,
    peer: number | 'leader',
    other: number,
    choice: number,
  ) => ({ kind, at, ms, peer, other, choice }) as const;
  const schedule: readonly Fault[] = [
    fault('crashAll', 367.5872773998214, 6.391858257102553, 'leader', 3, 0.012626437935978174),
    fault('diskError', 592.6611843476338, 612.6522535875276, 1, 2, 0.01991092204116285),
    fault('crashAll', 607.7244550909029, 130.57548107193688, 0, 3, 0.844944930402562),
    { ...fault('suspend', 1416.5418570013348, 3266.4407814247397, 2, 3, 0.3396074930205941), when: 'saves' },
  ];
  const { violations } = await simulate({ seed: 72, peers: 3, registry: true, schedule });
  expect(violations).toEqual([]);
});

describe('shrink()', () => {
  test('reduces a failing run to a few faults that reproduce the same violation', async () => {
    const forgetful = nodeThat((node) => {
      node.isLeader = () => node.state === 'LEADER';
    });
    const options = { seed: 1, nodes: forgetful };
    const report = await simulate(options);
    const shrunk = await shrink(options, report);
    expect(shrunk.report.schedule.length).toBeLessThanOrEqual(3);
    expect(shrunk.report.violations.map(({ check }) => check)).toEqual(
      report.violations.map(({ check }) => check),
    );
    expect((await simulate(shrunk.options)).hash).toBe(shrunk.report.hash);
    expect(formatReport(shrunk.report)).toContain('seed 1: S2 at');
  });
});

describe("the simulator's event scheduler", () => {
  test('runs events in time order, and simultaneous events in scheduling order', () => {
    const scheduler = new Scheduler();
    const order: number[] = [];
    for (const at of [5, 1, 3, 1, 4]) scheduler.at(at, () => void order.push(at * 10 + order.length));
    while (scheduler.next < Number.POSITIVE_INFINITY) scheduler.take()();
    expect(order.map((entry) => Math.floor(entry / 10))).toEqual([1, 1, 3, 4, 5]);
    expect(scheduler.now).toBe(5);
  });
});

test('if a host is elected during shutdown, the host waits for the job to end', async () => {
  const { violations } = await simulate({ seed: 41_653, peers: 3, groups: 2 });
  expect(violations).toEqual([]);
});
