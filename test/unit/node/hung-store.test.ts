import type { Elector, RaftNode, RaftWarning } from 'raftbeat';
import { describe, expect, test } from 'vitest';
import { A, B, C, H, L } from '../../support/constants.ts';
import { gate, outcome } from '../../support/promises.ts';
import { HostCluster } from '../../support/virtual/host-cluster.ts';
import { electedCluster, NodeCluster, registryCluster } from '../../support/virtual/node-cluster.ts';

/** Records whom a subscriber is told to follow, with null for `leaderLost`. */
function subscribe(raft: Elector): (string | null)[] {
  const told: (string | null)[] = [];
  raft.on('makeLeader', ({ leader }) => told.push(leader.ip));
  raft.on('leaderLost', () => told.push(null));
  return told;
}

function warningsOf(service: unknown): RaftWarning[] {
  const warnings: RaftWarning[] = [];
  (service as RaftNode).on('warning', (warning) => warnings.push(warning));
  return warnings;
}

async function nodes() {
  const { cluster, leader, followers } = await electedCluster();
  const all = [leader, ...followers].map(({ ip, node, store }) => ({ ip, raft: node, service: node, store }));
  return { cluster, old: all[0]!, next: all[1]!, follower: all[2]! };
}

async function groups() {
  const cluster = new HostCluster([A, B, C], { groups: 1, balance: false });
  await cluster.elect();
  await cluster.advance(H);
  const { leader, others } = cluster.rolesOf('g0');
  const all = [leader, ...others].map(({ ip, raft, store }) => ({
    ip,
    raft: raft.group('g0'),
    service: raft,
    store,
  }));
  return { cluster, old: all[0]!, next: all[1]!, follower: all[2]! };
}

describe.each([
  ['node', nodes],
  ['group', groups],
])('a following %s whose save hangs', (_kind, create) => {
  async function hang() {
    const setup = await create();
    const told = subscribe(setup.follower.raft);
    warningsOf(setup.follower.service);
    setup.follower.store.hangs = true;
    void setup.old.raft.resign(setup.next.ip);
    return { ...setup, told };
  }

  test('emits leaderLost after an election timeout, and its health names the store', async () => {
    const { cluster, follower, told } = await hang();
    await cluster.advance(0.99 * L);
    expect(told).toEqual([]);
    expect(follower.service.metrics().health.text).not.toContain('store');
    await cluster.advance(0.02 * L);
    expect([told, follower.raft.leader]).toEqual([[null], null]);
    expect(follower.service.metrics().health).toMatchObject({
      ok: false,
      text: expect.stringMatching(
        `The store of ${follower.ip} has not completed a save for 100\\d ms: check the disk.*thread pool`,
      ),
    });
  });

  test('announces only the current leader when the save ends, and then follows as usual', async () => {
    const { cluster, old, next, follower, told } = await hang();
    await cluster.advance(3 * L);
    void next.raft.resign(old.ip);
    await cluster.advance(3 * L);
    follower.store.release();
    await cluster.advance(3 * H);
    expect(told).toEqual([null, old.ip]);
    expect(follower.service.metrics().health).toMatchObject({
      ok: true,
      text: expect.not.stringContaining('store'),
    });
    void old.raft.resign(next.ip);
    await cluster.advance(H / 2);
    expect(told).toEqual([null, old.ip, null, next.ip]);
  });

  test('can become the leader right after the save has ended', async () => {
    const { cluster, next, follower, told } = await hang();
    await cluster.advance(2 * L + H / 2);
    follower.store.release();
    await cluster.advance(1);
    void next.raft.resign(follower.ip);
    await cluster.advance(L);
    expect(told).toEqual([null, follower.ip]);
  });

  test('says once that stop() is waiting for the store', async () => {
    const { cluster, follower } = await hang();
    const closing = gate();
    follower.store.close = () => closing.shut;
    await cluster.advance(H);
    const warnings = warningsOf(follower.service);
    const stopped = follower.service.stop();
    await cluster.advance(2_999);
    expect(warnings).toEqual([]);
    await cluster.advance(10_000);
    expect(warnings).toEqual([
      {
        code: 'STOP_DELAYED',
        message: expect.stringMatching(/the store's save\(\) has not returned.*disk.*thread pool/),
      },
    ]);
    closing.open();
    expect(await outcome(stopped)).toBe('resolved');
    follower.store.hangs = false;
    await follower.service.start();
    expect(follower.service.metrics().health.text).not.toContain('has not completed a save');
  });

  test.each(['open', 'close'] as const)("names the store's %s() if stop() waits for that", async (method) => {
    const { cluster, follower } = await create();
    if (method === 'open') await cluster.world.settle(follower.service.stop(), L);
    follower.store[method] = () => new Promise<never>(() => {});
    const warnings = warningsOf(follower.service);
    void follower.service.start();
    await cluster.advance(5_000);
    expect(warnings).toEqual([]);
    void follower.service.stop();
    await cluster.advance(3_001);
    expect(warnings).toEqual([
      { code: 'STOP_DELAYED', message: expect.stringContaining(`store's ${method}()`) },
    ]);
  });
});

describe('a follower whose save of a write hangs', () => {
  async function hang() {
    const { cluster, leader, followers } = await registryCluster();
    const told = subscribe(followers[0].node);
    followers[0].store.hangs = true;
    await cluster.settle(leader.node.publish('key', 1));
    return { cluster, leader, follower: followers[0], told };
  }

  test('announces the same leader again', async () => {
    const { cluster, leader, follower, told } = await hang();
    await cluster.advance(2 * L);
    const found = follower.node.waitForLeader();
    follower.store.release();
    await cluster.advance(3 * H);
    expect([told, await outcome(found)]).toEqual([[null, leader.ip], 'resolved']);
  });

  test('does not announce a leader that has gone, although its heartbeats are queued', async () => {
    const { cluster, leader, follower, told } = await hang();
    await cluster.advance(2 * L);
    cluster.network.isolate(leader.ip);
    await cluster.advance(H);
    follower.store.release();
    await cluster.until(() => follower.node.leader !== null);
    expect(told).toEqual([null, ...cluster.leaders]);
    expect(told).not.toContain(leader.ip);
  });

  test('emits nothing while each of many saves takes less than an election timeout', async () => {
    const { cluster, leader, follower, told } = await hang();
    for (let value = 0; value < 5; value++) {
      await cluster.settle(leader.node.publish('key', value));
      await cluster.advance(0.7 * L);
      follower.store.release();
      follower.store.hangs = true;
    }
    expect(told).toEqual([]);
  });
});

test('a leader whose transfer waits behind a save says so', async () => {
  const { cluster, leader } = await registryCluster();
  leader.store.hangs = true;
  leader.node.publish('key', 1).catch(() => {});
  await cluster.advance(1);
  void leader.node.stop();
  await cluster.advance(3_001);
  expect(leader.events).toContain('warning STOP_DELAYED');
});

test('the only voter keeps leading while a save hangs, and its health names the store', async () => {
  const cluster = new NodeCluster([A], { registry: true });
  const { leader } = await cluster.elect();
  leader.store.hangs = true;
  leader.node.publish('key', 1).catch(() => {});
  await cluster.advance(L);
  expect(leader.node.metrics().health.text).toMatch(
    /^a:1 is the leader. The store of a:1 has not completed a save/,
  );
});
