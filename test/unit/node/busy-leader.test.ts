import { MemoryStore, type RaftNodeOptions } from 'raftbeat';
import { describe, expect, test } from 'vitest';
import { A, B, C, L } from '../../support/constants.ts';
import { forbidUnhandledRejections } from '../../support/promises.ts';
import { slowTest } from '../../support/sweeps.ts';
import { Deployment } from '../../support/virtual/deployment.ts';

forbidUnhandledRejections();

const D = 'd:1';
const SAVE_MS = L / 25;

/** Starts a cluster whose leader, node A, is always saving. Its history is too short for an empty node. */
async function busyCluster(options: Partial<RaftNodeOptions>, writesPerSave = 3) {
  const members = [{ ip: A, priority: 9 }, B, C];
  const cluster = new Deployment({ members, registry: { maxHistorySize: 2_000 }, ...options });
  const clock = cluster.world.host();
  class SlowStore extends MemoryStore {
    override async save(...what: Parameters<MemoryStore['save']>) {
      await new Promise<void>((resolve) => clock.setTimer(resolve, SAVE_MS));
      return super.save(...what);
    }
  }
  await cluster.start([A], { store: new SlowStore() });
  await cluster.start([B, C]);
  expect(await cluster.leader()).toBe(A);
  const leader = cluster.node(A);
  await cluster.settle(leader.publish('setting', 'x'.repeat(3_000)));
  const write = () => {
    for (let count = 0; count < writesPerSave / 3; count++)
      void leader.publish('progress', cluster.world.now);
    clock.setTimer(write, SAVE_MS / 3);
  };
  write();
  await cluster.world.advance(L);
  return { cluster, leader };
}

describe.each([false, true])('a leader that is always saving (sendBeatOnly: %s)', (sendBeatOnly) => {
  slowTest('readmits a wiped node', async () => {
    const { cluster } = await busyCluster({ sendBeatOnly });
    await cluster.start([C]);
    const wiped = cluster.node(C);
    await cluster.until(() => wiped.getDatum('setting') !== null && !wiped.metrics().learning, 3 * L);
    expect(cluster.leaders).toEqual([A]);
  });

  test('promotes a new node', async () => {
    const { cluster, leader } = await busyCluster({ sendBeatOnly });
    await cluster.start([D], { members: [] });
    await cluster.settle(leader.addPeer(D));
    await cluster.until(() => cluster.node(D).getDatum('setting') !== null, 2 * L);
    await cluster.world.advance(L / 2);
    await cluster.settle(leader.promote(D));
    expect(leader.members).toContainEqual(expect.objectContaining({ ip: D, observer: false }));
  });
});

// Each write to the same key is a batch of its own.
describe('a leader that always has more than 100 uncommitted batches', () => {
  slowTest('readmits a wiped node', async () => {
    const { cluster } = await busyCluster({ registry: true }, 120);
    await cluster.start([C]);
    const wiped = cluster.node(C);
    await cluster.until(() => wiped.getDatum('setting') !== null && !wiped.metrics().learning, 3 * L);
    expect(cluster.leaders).toEqual([A]);
  });

  slowTest('promotes a new node', async () => {
    const { cluster, leader } = await busyCluster({ registry: true }, 120);
    await cluster.start([D], { members: [] });
    await cluster.settle(leader.addPeer(D));
    await cluster.world.advance(L);
    await cluster.settle(leader.promote(D));
    expect(leader.members).toContainEqual(expect.objectContaining({ ip: D, observer: false }));
  });
});
