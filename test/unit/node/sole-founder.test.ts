import { recoverCluster } from 'raftbeat';
import { describe, expect, test } from 'vitest';
import { encodeMembers, MEMBERS_KEY } from '../../../src/core/registry/members.ts';
import { SimRandom } from '../../../src/testing/sim/random.ts';
import { A, B, C, H, L } from '../../support/constants.ts';
import { forbidUnhandledRejections } from '../../support/promises.ts';
import { slowTest } from '../../support/sweeps.ts';
import { Deployment } from '../../support/virtual/deployment.ts';
import { LOSE } from '../../support/virtual/network.ts';

forbidUnhandledRejections();

function deployment(options = {}) {
  const random = new SimRandom(1, 'nodes');
  return new Deployment({
    members: [],
    registry: true,
    random: () => random.next(),
    ...options,
  }).keepStores();
}

const startAlone = (cluster: Deployment) => cluster.start([A], { members: [A] });

/**
 * Starts node A alone and grows the cluster to three voters. Then stops node A, unless `stopsFounder` is
 * false.
 */
async function grown(cluster = deployment(), stopsFounder = true) {
  await startAlone(cluster);
  await cluster.leader();
  await cluster.settle(cluster.node(A).publish('original', 1));
  await cluster.start([B, C]);
  for (const ip of [B, C]) {
    await cluster.settle(cluster.node(A).addPeer(ip));
    await cluster.world.advance(2 * L);
    await cluster.settle(cluster.node(A).promote(ip));
  }
  if (stopsFounder) await cluster.stop(A);
  await cluster.leader();
  return cluster;
}

/**
 * Starts node A as a single-node cluster, blocks heartbeats to node A, and writes to its registry.
 * Returns a function that heals the partition.
 */
async function writeInIsolation(cluster: Deployment) {
  const heal = cluster.network.treat((_, to) => (to === A ? LOSE : null));
  await startAlone(cluster);
  await cluster.until(() => cluster.node(A).isLeader(), H / 10);
  await cluster.settle(cluster.node(A).publish('second', 2));
  return heal;
}

describe("when a cluster's first node is wiped and restarts as a second cluster", () => {
  test.each([false, true])(
    "the node steps down at the original cluster's next heartbeat (sendBeatOnly: %s)",
    async (sendBeatOnly) => {
      const cluster = await grown(deployment({ sendBeatOnly }));
      const [leader] = cluster.leaders;
      await cluster.wipe(A);
      const heal = await writeInIsolation(cluster);
      const { signal } = await cluster.node(A).elect();
      heal();
      await cluster.world.advance(1.1 * H);
      expect([cluster.leaders, signal.aborted]).toEqual([[leader], true]);

      await cluster.world.advance(3 * L);
      await expect(cluster.settle(cluster.node(A).publish('k', 1))).rejects.toMatchObject({
        code: 'NO_LEADER',
      });
      expect(cluster.node(A).keys()).toEqual(['second']);
      const advice = expect.stringMatching(
        new RegExp(`${leader} leads the original cluster.*members: \\[\\]`),
      );
      expect(cluster.messages(A, 'SECOND_CLUSTER')).toEqual([advice]);
      expect(cluster.messages(A, 'STRANGER')).toEqual([]);
      expect(cluster.health(A)).toMatchObject({ ok: false, text: advice });
      expect(cluster.health(leader!).text).toContain('founded a second cluster');
    },
  );

  test('the node steps down, and does not become the leader again after another restart', async () => {
    const cluster = await grown();
    await cluster.wipe(A);
    // Simulate a store that never compacts its log, which the store contract allows.
    cluster.store(A).fold = () => {};
    (await writeInIsolation(cluster))();
    await cluster.world.advance(2 * H);
    cluster.network.isolate(A);
    await startAlone(cluster);
    expect(await cluster.world.until(() => cluster.node(A).isLeader(), 3 * L)).toBe(false);
    expect(cluster.node(A).getDatum('second')?.value).toBe(2);
    expect(cluster.messages(A, 'SECOND_CLUSTER')).toHaveLength(2);
  });

  slowTest('the node can rejoin the original cluster after another wipe', async () => {
    const cluster = await grown();
    await cluster.wipe(A);
    await startAlone(cluster);
    await cluster.world.advance(L);
    await cluster.wipe(A);
    await cluster.start([A]);
    await cluster.world.advance(4 * L);
    await cluster.crash(await cluster.leader());
    await cluster.leader();
    expect(cluster.node(A).keys()).toEqual(['original']);
  });

  test('the node steps down even if the original cluster has no founder id', async () => {
    const cluster = deployment();
    const op = {
      key: MEMBERS_KEY,
      value: encodeMembers([{ ip: A, priority: 1, observer: false }]),
      timestamp: 1,
    };
    await cluster
      .store(A)
      .save(
        { term: 1, voteFor: A, promisedMs: 0 },
        { append: [{ revision: { term: 1, seq: 1 }, ops: [op] }] },
      );
    await grown(cluster);
    await cluster.wipe(A);
    await startAlone(cluster);
    await cluster.world.advance(2 * H);
    expect(cluster.node(A).isLeader()).toBe(false);
  });

  test('the node rejects calls forwarded by members of the original cluster', async () => {
    const cluster = await grown(deployment(), false);
    await cluster.crash(A);
    await cluster.wipe(A);
    await startAlone(cluster);
    await cluster.until(() => cluster.node(A).isLeader(), H / 10);
    const follower = cluster.node(B);
    expect(follower.leader).toMatchObject({ ip: A, term: cluster.node(A).term });
    for (const call of [
      () => follower.publish('k', 1),
      () => follower.readDatum('original'),
      () => follower.removePeer(C),
    ])
      await expect(cluster.settle<unknown>(call())).rejects.toMatchObject({ code: 'NOT_LEADER' });
    expect(cluster.node(A).keys()).toEqual([]);
  });

  slowTest('the node steps down even if the second cluster has already gained another voter', async () => {
    const D = 'd:1';
    const cluster = await grown();
    const [leader] = cluster.leaders;
    await cluster.wipe(A);
    const heal = cluster.network.treat((from, to) => (to === A && from !== D ? LOSE : null));
    await startAlone(cluster);
    await cluster.start([D]);
    await cluster.until(() => cluster.node(A).isLeader(), H);
    await cluster.settle(cluster.node(A).addPeer(D));
    await cluster.world.advance(2 * L);
    await cluster.settle(cluster.node(A).promote(D));
    await cluster.settle(cluster.node(A).publish('second', 2));
    heal();
    await cluster.world.advance(6 * L);
    expect(cluster.leaders).toEqual([leader]);
    expect(cluster.node(A).keys()).toEqual(['second']);
    expect(cluster.health(A).text).toContain('every node that it has added');
    expect(cluster.health(D).text).toContain('founded a second cluster');
    expect(cluster.health(D).text).not.toContain('raftbeat recover');
  });

  slowTest('the node cannot take over members of the original cluster with addPeer()', async () => {
    const cluster = await grown();
    const [leader] = cluster.leaders;
    const { term } = cluster.node(leader!);
    await cluster.wipe(A);
    await writeInIsolation(cluster);
    for (const ip of [B, C]) await cluster.settle(cluster.node(A).addPeer(ip));
    await cluster.world.advance(5 * L);
    for (const ip of [B, C]) {
      expect(cluster.node(ip).leader).toMatchObject({ ip: leader, term });
      expect(cluster.node(ip).keys()).toEqual(['original']);
    }
  });
});

describe.each([
  [
    'began with several nodes',
    async () => {
      const cluster = deployment();
      await cluster.start([A, B, C], { members: [A, B, C] });
      await cluster.settle(cluster.node(await cluster.leader()).publish('original', 1));
      return cluster;
    },
  ],
  [
    'once removed and re-added that member',
    async () => {
      const cluster = await grown(deployment(), false);
      await cluster.settle(cluster.node(A).removePeer(A));
      await cluster.world.advance(L);
      await cluster.settle(cluster.node(B).addPeer(A));
      await cluster.world.advance(L);
      await cluster.settle(cluster.node(B).promote(A));
      return cluster;
    },
  ],
])('when a wiped node restarts as a second cluster (the original cluster %s),', (_name, found) => {
  async function ledByA() {
    const cluster = await found();
    const leader = await cluster.leader();
    await cluster.world.advance(L);
    if (leader !== A) await cluster.settle(cluster.node(leader).resign(A));
    await cluster.world.advance(L);
    await cluster.crash(A);
    await cluster.wipe(A);
    await startAlone(cluster);
    await cluster.until(() => cluster.node(A).isLeader(), H / 10);
    return cluster;
  }

  slowTest(
    'the two clusters keep separate data, even after the wiped node adds the original members with addPeer()',
    async () => {
      const cluster = await ledByA();
      await cluster.settle(cluster.node(A).publish('second', 2));
      for (const ip of [B, C]) await cluster.settle(cluster.node(A).addPeer(ip));
      await cluster.world.advance(6 * L);
      expect(cluster.leaders.toSorted()).toEqual([A, expect.any(String)]);
      expect([A, B, C].map((ip) => cluster.node(ip).keys())).toEqual([
        ['second'],
        ['original'],
        ['original'],
      ]);
      expect(cluster.messages(A, 'STRANGER').at(-1)).toMatch(/leads another cluster.*members: \[\]/);
      await expect(cluster.settle(cluster.node(A).promote(B))).rejects.toMatchObject({ code: 'BUSY' });
    },
  );

  test('the wiped node rejects calls forwarded by the other members', async () => {
    const cluster = await ledByA();
    await expect(cluster.settle(cluster.node(B).readDatum('original'))).rejects.toMatchObject({
      code: 'NOT_LEADER',
    });
  });
});

test('in a cluster that grew from one node, followers can forward reads and writes to the leader', async () => {
  const cluster = await grown(deployment(), false);
  await cluster.settle(cluster.node(B).publish('k', 1));
  expect(await cluster.settle(cluster.node(C).readDatum('k'))).toMatchObject({ value: 1 });
});

describe('after the only voter in a cluster loses its store, an observer', () => {
  async function observed(options = {}) {
    const cluster = deployment(options);
    await startAlone(cluster);
    await cluster.leader();
    await cluster.start([B]);
    await cluster.settle(cluster.node(A).addPeer(B));
    await cluster.settle(cluster.node(A).publish('original', 1));
    await cluster.world.advance(2 * L);
    return cluster;
  }

  async function foundAgain(cluster: Deployment) {
    await startAlone(cluster);
    await cluster.leader();
    for (const value of [1, 2, 3]) await cluster.settle(cluster.node(A).publish('second', value));
    await cluster.settle(cluster.node(A).addPeer(B));
    await cluster.world.advance(4 * L);
  }

  test.each([false, true])(
    'still follows that voter and forwards calls to it (sendBeatOnly: %s)',
    async (sendBeatOnly) => {
      const cluster = await observed({ sendBeatOnly });
      await cluster.wipe(A);
      await foundAgain(cluster);
      const observer = cluster.node(B);
      expect(observer.leader?.ip).toBe(A);
      await cluster.settle(observer.publish('third', 3));
      expect(await cluster.settle(observer.readDatum('third'))).toMatchObject({ value: 3 });
    },
  );

  test("keeps the old data until the observer's own store is wiped", async () => {
    const cluster = await observed();
    await cluster.wipe(A);
    await foundAgain(cluster);
    await expect(cluster.settle(cluster.node(A).promote(B))).rejects.toMatchObject({ code: 'BUSY' });
    expect(cluster.node(B).keys()).toEqual(['original']);
    const advice = expect.stringMatching(/a:1 lost its store.*no longer updated.*empty store/);
    expect(cluster.messages(B, 'SECOND_CLUSTER')).toEqual([advice]);
    expect(cluster.health(B)).toMatchObject({ ok: false, text: advice });

    await cluster.wipe(B);
    await cluster.start([B]);
    await cluster.world.advance(4 * L);
    expect(cluster.node(B).keys()).toEqual(['second']);
    expect(cluster.health(B).ok).toBe(true);
  });

  test("receives updates again once the voter's original store is restored", async () => {
    const cluster = await observed();
    const original = cluster.store(A);
    await cluster.wipe(A);
    await foundAgain(cluster);
    await cluster.start([A], { members: [A], store: original });
    await cluster.world.advance(4 * L);
    await cluster.settle(cluster.node(B).publish('third', 3));
    await cluster.world.advance(L);
    expect(cluster.node(B).keys()).toEqual(['original', 'third']);
    expect(cluster.health(B).ok).toBe(true);
  });

  test('does not follow another node that has started a new cluster', async () => {
    const cluster = await observed();
    await cluster.stop(A);
    await cluster.start([C], { members: [C] });
    await cluster.until(() => cluster.node(C).isLeader(), H);
    for (const value of [1, 2, 3]) await cluster.settle(cluster.node(C).publish('second', value));
    await cluster.settle(cluster.node(C).addPeer(B));
    await cluster.world.advance(4 * L);
    expect([cluster.node(B).leader, cluster.node(B).keys()]).toEqual([null, ['original']]);
    expect(cluster.health(C).text).toContain(`${B} holds the data of another cluster`);
    expect(cluster.health(B).text).not.toContain('no longer updated');
  });
});

describe('when a single-node cluster is contacted by another cluster', () => {
  async function expectUndisturbed(cluster: Deployment, keys: readonly string[]) {
    await cluster.world.advance(3 * L);
    expect(cluster.node(A).isLeader()).toBe(true);
    expect(cluster.node(A).keys()).toEqual(keys);
    expect(cluster.messages(A, 'SECOND_CLUSTER')).toEqual([]);
    expect(cluster.messages(A, 'STRANGER')[0]).toContain('If this node belonged to that cluster');
  }

  test('the node remains the leader if it was one of several founders of the other cluster', async () => {
    const cluster = deployment();
    await cluster.start([A, B, C], { members: [A, B, C] });
    await cluster.leader();
    await cluster.wipe(A);
    await cluster.leader();
    (await writeInIsolation(cluster))();
    await expectUndisturbed(cluster, ['second']);
  });

  test('the node remains the leader if it is not the founder of the other cluster', async () => {
    const cluster = deployment();
    await cluster.start([B], { members: [B] });
    (await writeInIsolation(cluster))();
    await cluster.settle(cluster.node(B).addPeer(A));
    await expectUndisturbed(cluster, ['second']);
  });

  test('the node keeps leading if the other cluster lists it as an observer', async () => {
    const cluster = await grown();
    const leader = cluster.node(cluster.leaders[0]!);
    await cluster.settle(leader.removePeer(A));
    await cluster.wipe(A);
    (await writeInIsolation(cluster))();
    await cluster.settle(leader.addPeer(A));
    await expectUndisturbed(cluster, ['second']);
  });

  slowTest('the node keeps leading if it was restored with recoverCluster()', async () => {
    const cluster = await grown();
    await recoverCluster(cluster.store(A), A);
    await startAlone(cluster);
    await expectUndisturbed(cluster, ['original']);
  });

  slowTest(
    'if the node steps down and recoverCluster() is then run, the node becomes the leader again and stays the leader',
    async () => {
      const cluster = await grown();
      await cluster.wipe(A);
      (await writeInIsolation(cluster))();
      await cluster.world.advance(2 * H);
      await cluster.stop(A);
      cluster.warnings.length = 0;
      await recoverCluster(cluster.store(A), A);
      await startAlone(cluster);
      await expectUndisturbed(cluster, ['second']);
    },
  );

  test("if the node's store was wiped and then prepared with recoverCluster(), the node remains the leader", async () => {
    const cluster = await grown();
    await cluster.wipe(A);
    await cluster.store(A).save({ term: 0, voteFor: A, promisedMs: 0 });
    await recoverCluster(cluster.store(A), A);
    await startAlone(cluster);
    await expectUndisturbed(cluster, []);
  });

  test('the node still elects itself if the contact happens during startup', async () => {
    const cluster = deployment();
    await cluster.start([B], { members: [B] });
    (await writeInIsolation(cluster))();
    for (let key = 0; key < 5; key++) await cluster.settle(cluster.node(B).publish(`k${key}`, key));
    await cluster.settle(cluster.node(B).addPeer(A));
    const { request } = cluster.network.sent.findLast(
      ({ to, request }) => to === A && request.type === 'beat',
    )!;
    let reply: unknown;
    const transport = {
      start: async (_ip: string, receive: (raw: unknown, from: string) => Promise<unknown>) => {
        reply = await receive(request, B);
      },
      request: () => Promise.reject(new Error('down')),
      stop: async () => {},
    };
    await cluster.start([A], { members: [A], transport });
    expect(reply).toMatchObject({ code: 'UNKNOWN_PEER' });
    await cluster.until(() => cluster.node(A).isLeader(), H);
    expect(cluster.node(A).keys()).toEqual(['second']);
  });
});

test("a cluster's first node rejoins after a restart with an intact store, even if `members` names no other node", async () => {
  const cluster = await grown();
  await startAlone(cluster);
  await cluster.world.advance(2 * L);
  expect(cluster.health(await cluster.leader()).ok).toBe(true);
  expect(cluster.node(A).members[0]).toEqual({ ip: A, priority: 1, observer: false });
});
