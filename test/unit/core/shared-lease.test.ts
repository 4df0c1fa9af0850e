import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { SharedLease } from '../../../src/core/shared-lease.ts';
import { A, B, C, D, L, LEASE } from '../../support/core/cluster.ts';
import { ack, winner } from '../../support/core/helpers.ts';
import { SEED } from '../../support/messages.ts';
import { sweepOr } from '../../support/sweeps.ts';

const ELECTED = 2 * L;
const OBSERVER = 'o:1';

/**
 * Returns the winner of an election among four voters and an observer, together with the lease that all Raft
 * groups on its host share.
 */
function elected(acknowledgedBy: readonly string[] = [B, C]) {
  const { core } = winner(ELECTED, [A, B, C, D, { ip: OBSERVER, observer: true }], { group: 'g' });
  const shared = new SharedLease(core.peers, core.timing);
  for (const ip of acknowledgedBy) {
    core.receivedBeatReply(ip, { ...ack(ELECTED), ip }, ELECTED);
    shared.acknowledged(ip, ELECTED, ELECTED);
  }
  const quorumAt = (now: number): void => {
    for (const ip of [B, C]) shared.acknowledged(ip, now, now);
  };
  return { core, shared, quorumAt };
}

test('a lease has the same expiry whether it is extended from a shared lease or by individual heartbeat replies', async () => {
  const reply = fc.record({
    from: fc.constantFrom(B, C, D, OBSERVER),
    afterMs: fc.nat(L / 4),
    ageMs: fc.nat(L / 4),
  });
  const outcomes = new Set<boolean>();
  await fc.assert(
    fc.property(fc.array(reply, { minLength: 10, maxLength: 30 }), (replies) => {
      const eager = elected().core;
      const { core, shared } = elected();
      let now = ELECTED;
      for (const { from, afterMs, ageMs } of replies) {
        now += afterMs;
        eager.receivedBeatReply(from, { ...ack(now - ageMs), ip: from }, now);
        shared.acknowledged(from, now - ageMs, now);
      }
      core.extendLease(shared);
      expect(core.leaseLeftMs(now)).toBe(eager.leaseLeftMs(now));
      outcomes.add(core.isLeader(now));
    }),
    { seed: SEED, numRuns: sweepOr(200, 40) },
  );
  expect(outcomes.size).toBe(2);
});

test.each([
  [-1, true],
  [0, false],
])(
  'an acknowledgement extends a shared lease only before the lease expires (arrival relative to expiry: %d ms, extended: %s)',
  (offsetMs, isExtended) => {
    const { core, shared, quorumAt } = elected();
    quorumAt(shared.expiresAt + offsetMs);
    core.extendLease(shared);
    expect(core.isLeader(ELECTED + LEASE + 1)).toBe(isExtended);
  },
);

test('extendLease does not revive a lease after isLeader has reported it as expired', () => {
  const { core, shared, quorumAt } = elected();
  quorumAt(ELECTED + L / 2);
  expect(core.isLeader(ELECTED + L)).toBe(false);
  core.extendLease(shared);
  expect(core.isLeader(ELECTED + L)).toBe(false);
});

test('extendLease() has no effect on a leader that has not yet gained a lease', () => {
  const { core, shared, quorumAt } = elected([]);
  quorumAt(ELECTED);
  core.extendLease(shared);
  core.receivedBeatReply(B, ack(ELECTED), ELECTED);
  expect(core.isLeader(ELECTED)).toBe(false);
});

test('time spent in system suspend is deducted from a shared lease', () => {
  const { shared } = elected();
  shared.wallClockGained(100);
  expect(shared.expiresAt).toBeCloseTo(ELECTED + LEASE - 100);
  expect(shared.timeOf(ELECTED)).toBe(ELECTED + 100);
});
