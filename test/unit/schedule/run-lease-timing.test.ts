import { expect, test, vi } from 'vitest';
import type { TaskHooks } from '../../../src/runtime/jobs/types.ts';
import { RunLease } from '../../../src/schedule/running/run-lease.ts';
import { World } from '../../support/virtual/time.ts';

/** Starts a run lease of 8 s, under a leader whose own lease was last renewed 300 ms ago. */
function start(clockDrift = 0) {
  const world = new World();
  const timing = { leaderTimeoutMs: 5_000, heartbeatMs: 1_000, clockDrift };
  const leaseLeftMs = () => (5_000 * (1 - clockDrift)) / (1 + clockDrift) - 300;
  const clock = world.host();
  const check = vi.fn(() => Math.round(world.now));
  const lease = new RunLease(
    8_000,
    { options: { clock, timing }, leaseLeftMs } as unknown as TaskHooks,
    check,
  );
  return { world, clock, lease, checkedAt: () => check.mock.results.map(({ value }) => value) };
}

test("a run that the leader's lease covers is checked once per heartbeat, and never expires", async () => {
  const { world, lease, checkedAt } = start();
  await world.advance(9_500);
  expect(lease).toMatchObject({ isHeld: true, needsRenewal: false, hasExpired: false });
  expect(checkedAt()).toHaveLength(9);
});

test.each([
  [0, 7_700],
  [0.25, 4_500],
])(
  "with a clock drift of %s, it expires after %i ms, counting the leader's last renewal",
  async (drift, ms) => {
    const { world, lease, checkedAt } = start(drift);
    lease.detach();
    await world.advance(ms - 1);
    expect(lease.hasExpired).toBe(false);
    await world.advance(1);
    expect([lease.hasExpired, checkedAt().at(-1)]).toEqual([true, ms]);
  },
);

test('the next renewal is due a quarter of the lease after the last one was sent', async () => {
  const { world, clock, lease, checkedAt } = start();
  lease.detach();
  await world.advance(1_700);
  expect(lease.needsRenewal).toBe(true);
  const sentAt = clock.now();
  await world.advance(500);
  lease.onRenewed(sentAt);
  expect(lease.needsRenewal).toBe(false);
  await world.advance(1_500);
  expect([lease.needsRenewal, checkedAt()]).toEqual([true, [1_000, 1_700, 3_200, 3_700]]);
});

test('a later leadership does not renew a detached run lease', async () => {
  const { world, lease } = start();
  lease.detach();
  await world.advance(7_700);
  lease.followLeaderLease();
  expect(lease.hasExpired).toBe(true);
});

test('an ended run lease stays ended, and leaves no timer', async () => {
  const { world, clock, lease, checkedAt } = start();
  lease.end();
  lease.detach();
  lease.onRenewed(clock.now());
  await world.advance(10_000);
  expect([lease.isHeld, lease.hasExpired, checkedAt()]).toEqual([false, false, []]);
});

test('a suspend of the machine counts toward the expiry', async () => {
  const { world, clock, lease } = start();
  lease.detach();
  clock.suspend();
  await world.advance(7_700);
  clock.resume();
  expect(lease.hasExpired).toBe(true);
});

test.each([
  [[2_249], null],
  [[2_250], 2_000],
  [[1_250, 1_500], 2_250],
])('blocks of %j ms are blamed once they exceed a quarter of the lease', async (blocks, blockedMs) => {
  const { world, clock, lease } = start();
  lease.detach();
  for (const ms of blocks) {
    await world.advance(500);
    clock.stall();
    await world.advance(ms);
    clock.resume();
  }
  expect(lease.blockedMs).toBe(blockedMs);
});
