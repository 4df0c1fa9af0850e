import { describe, expect, test } from 'vitest';
import { Lease } from '../../../src/core/lease.ts';
import { resolveTiming } from '../../../src/core/timing.ts';
import { LEASE, TIMING } from '../../support/constants.ts';

const NOW = 500;
const timing = resolveTiming(TIMING);

/** Returns a lease whose peers are all voters. It needs a quorum of them and the leader. */
function leaseOf(others: readonly string[]): Lease {
  const lease = new Lease(timing);
  lease.begin(0, others, others, Math.ceil(others.length / 2));
  return lease;
}

function change(lease: Lease, others: readonly string[], voters = others): void {
  lease.changeMembers(others, voters, Math.ceil(voters.length / 2));
}

describe.each([
  ['the first peer is removed', ['c', 'd']],
  ['a peer in the middle is removed', ['b', 'd']],
  ['a peer is added at the front', ['new', 'b', 'c', 'd']],
  ['a peer is replaced', ['new', 'c', 'd']],
  ['the peers are reordered', ['d', 'b', 'c']],
])('when %s,', (_, others) => {
  test('each remaining peer keeps its own acknowledgement, and a new peer has none', () => {
    const sentAt: Record<string, number> = { b: 300, c: 200, d: 100 };
    const lease = leaseOf(['b', 'c', 'd']);
    for (const [ip, at] of Object.entries(sentAt)) lease.acknowledged(ip, at, NOW);
    change(lease, others);
    const expected = others.map((ip) => sentAt[ip] ?? -Infinity);
    expect(others.map((ip) => lease.sentAt(ip))).toEqual(expected);
    const quorumAt = expected.toSorted((x, y) => y - x)[Math.ceil(others.length / 2) - 1]!;
    expect(lease.expiresAt).toBeCloseTo(quorumAt + LEASE, 6);
  });

  test.each(['b', 'c', 'd'])('an earlier disconnection of %s voids only its own late reply', (lost) => {
    const lease = leaseOf(['b', 'c', 'd']);
    lease.disconnected(lost, 200);
    change(lease, others);
    for (const ip of others) lease.acknowledged(ip, 100, NOW);
    expect(others.map((ip) => lease.sentAt(ip))).toEqual(others.map((ip) => (ip === lost ? -Infinity : 100)));
  });
});

test("a removed voter's acknowledgement no longer supports the lease, even if the voter is added again", () => {
  const lease = leaseOf(['b', 'c']);
  lease.acknowledged('b', 300, NOW);
  change(lease, ['c']);
  expect(lease.tryAcquire(NOW)).toBe(false);
  change(lease, ['b', 'c']);
  expect(lease.tryAcquire(NOW)).toBe(false);
});

test("an observer's acknowledgement does not count when the observer takes a voter's position", () => {
  const lease = leaseOf(['b', 'c']);
  change(lease, ['b', 'c', 'observer'], ['b', 'c']);
  lease.acknowledged('c', 100, NOW);
  lease.acknowledged('observer', 300, NOW);
  change(lease, ['observer', 'c'], ['c']);
  expect(lease.majoritySentAt).toBe(100);
});

test('merging a lease that lists the peers in another order credits the right peers', () => {
  const [lease, other] = [leaseOf(['b', 'c']), leaseOf(['d', 'c', 'b'])];
  other.acknowledged('d', 300, NOW);
  other.acknowledged('b', 100, NOW);
  lease.merge(other);
  expect([lease.sentAt('b'), lease.sentAt('c')]).toEqual([100, -Infinity]);
});

test('two leases in one process share no acknowledgements or disconnections', () => {
  const [first, second] = [leaseOf(['b', 'c']), leaseOf(['b', 'c'])];
  first.acknowledged('b', 300, NOW);
  first.disconnected('c', 200);
  second.acknowledged('c', 100, NOW);
  expect([second.sentAt('b'), second.sentAt('c'), first.sentAt('c')]).toEqual([-Infinity, 100, -Infinity]);
});
