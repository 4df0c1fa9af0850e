import { describe, expect, test, vi } from 'vitest';
import { type Fate, ReplicaCluster, TIMEOUT } from '../../support/virtual/replica-cluster.ts';

const REFUSED: Fate = { fails: 'before' };
const SILENT: Fate = { requestMs: Infinity };
const working = (): Fate => ({});

/** Returns two replicas in an outage that has outlasted the lease. Both have seen its last value. */
async function inOutage(fate: Fate, extraMs = 0) {
  const world = new ReplicaCluster();
  const [holder, follower] = await world.pair();
  holder.link = () => fate;
  await world.run(TIMEOUT / 4);
  follower.link = () => REFUSED;
  await world.run(2 * TIMEOUT + extraMs);
  expect(world.leader).toBeUndefined();
  return { world, holder, follower };
}

describe('after a database outage', () => {
  test.each([
    ['are refused', REFUSED],
    ['hang', SILENT],
  ])('a holder whose calls %s leads again, although a follower reconnects first', async (_, fate) => {
    for (const extraMs of [0, 125, 250, 375]) {
      const { world, holder, follower } = await inOutage(fate, extraMs);
      follower.link = working;
      await world.run(0.4 * TIMEOUT);
      holder.link = working;
      await world.run(0.6 * TIMEOUT);
      expect(world.leader?.replica.label).toBe(holder.replica.label);
    }
  });

  test('the holder goes first even if the outage swallowed the reply to its last renewal', async () => {
    const world = new ReplicaCluster();
    const [holder, follower] = await world.pair();
    follower.link = () => REFUSED;
    holder.link = () => {
      holder.link = () => REFUSED;
      return { fails: 'after' };
    };
    await world.run(3 * TIMEOUT);
    follower.link = working;
    await world.run(0.4 * TIMEOUT);
    holder.link = working;
    await world.run(TIMEOUT);
    expect(world.leader?.replica.label).toBe(holder.replica.label);
  });

  test('a dead holder is replaced after one more timeout, and is not announced again', async () => {
    const { world, follower } = await inOutage(REFUSED);
    const { replica } = follower;
    const onLeader = vi.fn();
    replica.on('makeLeader', onLeader);
    follower.link = working;
    await world.run(0.95 * TIMEOUT);
    expect([replica.leader, replica.metrics().health.ok, onLeader.mock.calls]).toEqual([null, false, []]);
    await world.run(0.3 * TIMEOUT);
    expect(replica.isLeader()).toBe(true);
  });

  test('a flapping connection delays the takeover only once', async () => {
    const { world, follower } = await inOutage(REFUSED);
    let reads = 0;
    follower.link = (call) => (call === 'read' && ++reads % 2 === 0 ? REFUSED : {});
    await world.run(1.7 * TIMEOUT);
    expect(follower.replica.isLeader()).toBe(true);
  });

  test('a lease that is released during the wait is taken at once', async () => {
    const { world, follower } = await inOutage(REFUSED);
    follower.link = working;
    await world.run(TIMEOUT / 4);
    world.record.value = world.record.value!.replace('"held"', '"released"');
    await world.run(TIMEOUT / 4);
    expect(follower.replica.isLeader()).toBe(true);
  });
});
