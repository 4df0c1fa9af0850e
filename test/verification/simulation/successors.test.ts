import { formatReport, type SimOptions, simulate } from 'raftbeat/testing';
import { afterEach, describe, expect, type MockInstance, test, vi } from 'vitest';
import { Lease } from '../../../src/core/lease.ts';
import { HostDriver } from '../../../src/host/host-driver.ts';
import { RaftController } from '../../../src/node/controller.ts';
import type { RaftReply } from '../../../src/wire/replies.ts';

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

const KINDS: [string, Partial<SimOptions>][] = [
  ['nodes', {}],
  ['nodes with a registry', { registry: true }],
  ['hosts', { groups: 2 }],
];

/** Returns the first violation that `bug` causes, and checks that the same seed passes without it. */
async function detect(bug: MockInstance, kind: Partial<SimOptions>): Promise<string | undefined> {
  let options = { seed: 0, peers: 5, schedule, ...kind };
  let found: string | undefined;
  while (found === undefined && options.seed < 40) {
    options = { ...options, seed: options.seed + 1 };
    found = (await simulate(options)).violations[0]?.what;
    vi.clearAllMocks();
  }
  bug.mockRestore();
  const report = await simulate(options);
  expect(report.violations, formatReport(report)).toEqual([]);
  return found;
}

function afterAcknowledgement(corrupt: (lease: Lease, ip: string) => void): MockInstance {
  const { acknowledged } = Lease.prototype;
  return vi.spyOn(Lease.prototype, 'acknowledged').mockImplementation(function (this: Lease, ip, ...times) {
    acknowledged.call(this, ip, ...times);
    corrupt(this, ip);
  });
}

/** The simulator's jobs never fail, so this makes about half of the peers report a job fault. */
function reportJobFaults(): void {
  const isFaulty = (ip = ''): boolean => [...ip].reduce((sum, char) => sum + char.charCodeAt(0), 0) % 2 === 0;
  const hint = (reply: RaftReply, fields: object): RaftReply =>
    'sentAt' in reply && isFaulty(reply.ip) ? { ...reply, ...fields } : reply;
  // Other replies must not be delayed, even by a microtask, because the simulator checks the order of messages.
  const isHeartbeat = (request: unknown): boolean => /^beats?$/.test((request as { type: string }).type);
  const { receive: onNode } = RaftController.prototype;
  vi.spyOn(RaftController.prototype, 'receive').mockImplementation(function (this: RaftController, ...args) {
    const reply = onNode.apply(this, args);
    return isHeartbeat(args[0]) ? reply.then((each) => hint(each, { jobFault: true })) : reply;
  });
  const { receive: onHost } = HostDriver.prototype;
  vi.spyOn(HostDriver.prototype, 'receive').mockImplementation(function (this: HostDriver, ...args) {
    const reply = onHost.apply(this, args);
    const faulty = [...this.groupDrivers.keys()];
    return isHeartbeat(args[0]) ? reply.then((each) => hint(each, { faulty })) : reply;
  });
}

describe.each(KINDS)('among %s', (_kind, kind) => {
  test('the simulator detects a handover that ignores the priorities', async () => {
    // Without a ready voter, a leader falls back to the most up-to-date one.
    const bug = afterAcknowledgement(({ state }, ip) => state.failing.add(ip));
    expect(await detect(bug, kind)).toMatch(
      /^hands over to .*, although .* is ready and has a higher priority$/,
    );
  });

  test('the simulator detects a handover that ignores job faults', async () => {
    reportJobFaults();
    const bug = afterAcknowledgement(({ state }) => state.jobFaults.clear());
    expect(await detect(bug, kind)).toMatch(/is ready and has no job fault$/);
  });

  test.each([1, 2, 3])('handovers avoid job faults under random failures (seed %i)', async (seed) => {
    reportJobFaults();
    const faults = ['transfer', 'restart', 'priority', 'leave', 'crash', 'isolate'] as const;
    const report = await simulate({ seed, peers: 5, faults, ...kind });
    expect(report.violations, formatReport(report)).toEqual([]);
  });
});
