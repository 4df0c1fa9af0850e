import type { RaftRequest } from 'raftbeat';
import { expect, test } from 'vitest';
import type { GroupMember, SimState } from '../../../src/testing/sim/state.ts';
import { SuccessorChecker } from '../../../src/testing/sim/successor-checker.ts';
import type { RaftReply } from '../../../src/wire/replies.ts';
import { A, B, C, L } from '../../support/constants.ts';

/** A leads, and B has a higher priority than C. Both have acknowledged batch 1. */
function setUp(balance: boolean) {
  const reports: string[] = [];
  const scheduler = { now: 10 * L };
  const machine = { ip: A, leaderTimeoutMs: L };
  const checker = new SuccessorChecker({
    scheduler,
    machines: [machine],
    machine: () => machine,
    options: { groups: { options: { balance } } },
    report: (_check: string, _by: string, what: string) => reports.push(what),
  } as unknown as SimState);
  const last = { seq: 1 };
  const members = [A, C, B].map((ip, at) => ({ ip, priority: at + 1 }));
  const leader = {
    ip: A,
    process: { ip: A, members, disk: {}, dataChecker: { held: { last } } },
    leadership: { since: 0, until: Infinity },
    namedSuccessors: new Set(),
  } as unknown as GroupMember;
  const send = (to: string, isAnswered: boolean): void => {
    const request = { type: 'beat', data: { batches: [{ revision: last }] } } as unknown as RaftRequest;
    checker.onRequestSent(leader.process, to, request);
    if (isAnswered)
      checker.onReplyReceived(to, leader.process, request, { data: { ok: true, match: last } } as RaftReply);
  };
  for (const ip of [B, C]) send(ip, true);
  return { reports, scheduler, last, send, handOver: (to: string) => checker.onTransferSent(leader, to) };
}

test.each([
  [0, [expect.stringContaining('b:1 lacks the newest batch')]],
  [L / 10, []],
])('a leader may pass over a lagging voter only after it has waited (waited: %i ms)', (ms, expected) => {
  const { reports, scheduler, last, send, handOver } = setUp(false);
  last.seq++;
  send(B, false);
  send(C, true);
  scheduler.now += ms;
  handOver(C);
  expect(reports).toEqual(expected);
});

test.each([
  [0, []],
  [L, [expect.stringContaining('has not gone silent')]],
])('balancing may ignore priority, but must not pick a silent host (silence: %i ms)', (ms, expected) => {
  const { reports, scheduler, send, handOver } = setUp(true);
  scheduler.now += ms;
  send(B, true);
  handOver(C);
  expect(reports).toEqual(expected);
});
