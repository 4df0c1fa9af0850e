import { type Member, recoverCluster } from 'raftbeat';
import { expect, test } from 'vitest';
import { A, B, C, L } from '../../support/constants.ts';
import { forbidUnhandledRejections } from '../../support/promises.ts';
import { Deployment } from '../../support/virtual/deployment.ts';
import { LOSE } from '../../support/virtual/network.ts';

forbidUnhandledRejections();

const D = 'd:1';

async function withData(members: readonly (string | Member)[], options = {}) {
  const cluster = new Deployment({ members, registry: true, ...options }).keepStores();
  await cluster.start([A, B, C]);
  await cluster.settle(cluster.node(await cluster.leader()).publish('k', 1));
  await cluster.world.advance(L);
  return cluster;
}

/**
 * Follows the recovery advice in the health text of the node `adviser`: runs `recoverCluster` on the
 * recommended node. Then restarts the recovered node alone, and returns its keys.
 */
async function followAdvice(cluster: Deployment, adviser: string) {
  const { text } = cluster.health(adviser);
  const ip = text.match(/raftbeat recover (\S+) PATH/)?.[1];
  expect(ip, text).toBeDefined();
  for (const node of [A, B, C, D]) await cluster.stop(node);
  await recoverCluster(cluster.store(ip!), ip!);
  await cluster.start([ip!], { members: [] });
  return cluster.node(await cluster.leader()).keys();
}

test('with `readmit: false`, the health text advises recovery when the only voter that can lead has lost its data', async () => {
  const cluster = await withData([A, { ip: B, priority: 0 }, { ip: C, priority: 0 }], { readmit: false });
  await cluster.wipe(A);
  await cluster.start([A]);
  await cluster.world.advance(5 * L);
  for (const ip of [A, B, C]) expect(cluster.health(ip).text).not.toContain('raise the priority');
  expect(await followAdvice(cluster, A)).toEqual(['k']);
});

test('the health text advises recovery when a quorum restarts with empty stores and no member list', async () => {
  const cluster = await withData([A, B, C]);
  for (const ip of [B, C]) await cluster.wipe(ip);
  await cluster.world.advance(2 * L);
  await cluster.start([B, C], { members: [] });
  await cluster.world.advance(6 * L);
  expect(cluster.health(B).text).toContain('If the cluster has no leader, see the health of a member');
  expect(cluster.health(A).text).not.toContain('the same list');
  expect(await followAdvice(cluster, A)).toEqual(['k']);
});

/** Waits for a leader, publishes a key through `ip`, and waits until every running member has the key. */
async function publishVia(cluster: Deployment, ip: string) {
  await cluster.world.advance(3 * L);
  await cluster.settle(cluster.node(ip).publish('later', 2));
  await cluster.world.advance(L);
}

test("if the cluster loses its quorum after removing a node, the removed node's health text refers to a member, whose advice keeps the newer data", async () => {
  const cluster = await withData([A, B, C]);
  await cluster.settle(cluster.node(B).removePeer(A));
  await publishVia(cluster, B);
  await cluster.crash(C);
  await cluster.world.advance(6 * L);
  const { text } = cluster.health(A);
  expect(text).toContain('see the health of a member');
  expect(text).not.toMatch(/the same list|raftbeat recover/);
  expect((await followAdvice(cluster, B)).toSorted()).toEqual(['k', 'later']);
});

test.each([A, D])(
  'if quorum is lost and an observer has the newest data, the health text on node %s advises recovering from that observer',
  async (adviser) => {
    const cluster = await withData([A, B, C]);
    await cluster.start([D], { members: [] });
    await cluster.settle(cluster.node(B).addPeer(D));
    await cluster.world.advance(L);
    await cluster.stop(A);
    await publishVia(cluster, B);
    for (const ip of [B, C]) await cluster.crash(ip);
    await cluster.start([A]);
    await cluster.world.advance(6 * L);
    expect((await followAdvice(cluster, adviser)).toSorted()).toEqual(['k', 'later']);
  },
);

test('if a node does not know that it was removed, its health text advises recovering from the member with newer data', async () => {
  const cluster = await withData([A, { ip: B, priority: 9 }, C]);
  await cluster.settle(cluster.node(B).removePeer(A));
  await publishVia(cluster, B);
  await cluster.crash(C);
  await cluster.world.advance(6 * L);
  expect((await followAdvice(cluster, A)).toSorted()).toEqual(['k', 'later']);
});

test('after quorum loss, the health text asks the operator to check whether another surviving node has newer data', async () => {
  const cluster = await withData([A, B, C]);
  for (const ip of [B, C]) await cluster.crash(ip);
  await cluster.world.advance(6 * L);
  expect(cluster.health(A).text).toContain(
    `\`raftbeat state\` that no survivor has a higher revision than ${A}`,
  );
});

test("when a cluster's first node is wiped and starts a second cluster, the remaining node's health text explains the fix", async () => {
  const cluster = new Deployment({ members: [], registry: true }).keepStores();
  await cluster.start([A], { members: [A] });
  await cluster.settle(cluster.node(await cluster.leader()).publish('k', 1));
  await cluster.start([B]);
  await cluster.settle(cluster.node(A).addPeer(B));
  await cluster.world.advance(2 * L);
  await cluster.settle(cluster.node(A).promote(B));
  await cluster.wipe(A);
  await cluster.start([A], { members: [A] });
  await cluster.world.advance(6 * L);
  expect(cluster.health(B).text).toMatch(/If a:1 is new or has lost its store, .*`members: \[\]`/);
  expect(cluster.health(B).text).not.toContain('the same list');

  await cluster.wipe(A);
  await cluster.start([A]);
  await cluster.world.advance(3 * L);
  expect(await followAdvice(cluster, B)).toEqual(['k']);
});

test('the health text advises recovery when a quorum restarts with empty stores and an outdated member list', async () => {
  const cluster = await withData([A, B, C]);
  await cluster.start([D], { members: [] });
  await cluster.settle(cluster.node(A).addPeer(D));
  await cluster.world.advance(2 * L);
  await cluster.settle(cluster.node(A).promote(D));
  for (const ip of [A, B]) await cluster.wipe(ip);
  await cluster.world.advance(2 * L);
  await cluster.start([A, B]);
  await cluster.world.advance(6 * L);
  expect(await followAdvice(cluster, D)).toEqual(['k']);
});

test('when a node was removed while offline, its health text reports the removal instead of advising recovery', async () => {
  const cluster = await withData([A, B, C]);
  await cluster.stop(C);
  await cluster.settle(cluster.node(await cluster.leader()).removePeer(C));
  await cluster.start([C]);
  await cluster.world.advance(5 * L);
  expect(cluster.health(C).text).toContain('this node was probably removed');
  expect(cluster.health(C).text).not.toMatch(/aside|recover/);
});

test('when a voter has been down since before the election, the new leader reports the voter as missing', async () => {
  const cluster = await withData([A, B, C]);
  const leader = await cluster.leader();
  const [down, next] = [A, B, C].filter((ip) => ip !== leader) as [string, string];
  await cluster.stop(down);
  await cluster.settle(cluster.node(leader).resign(next));
  await cluster.until(() => cluster.node(next).isLeader());
  await cluster.world.advance(L / 20);
  expect(cluster.health(next)).toMatchObject({ ok: false, missing: [down], failuresTolerated: 0 });
});

test("the leader's health stays ok after one lost heartbeat, even if the wall clock has jumped", async () => {
  const cluster = new Deployment({ members: [A, B, C] });
  const clock = cluster.world.host();
  await cluster.start([A], { clock, members: [{ ip: A, priority: 9 }, B, C] });
  await cluster.start([B, C], { members: [{ ip: A, priority: 9 }, B, C] });
  expect(await cluster.leader()).toBe(A);
  await cluster.world.advance(L);
  clock.stepWall(-60_000);
  await cluster.stop(C);
  await cluster.until(() => cluster.node(A).metrics().peers[1]?.problem !== null);
  expect(cluster.health(A).ok).toBe(true);
});

const ONE_ELECTABLE = [A, { ip: B, priority: 0 }, { ip: C, priority: 0 }];

test.each([A, B])(
  'removing the last voter with a priority above 0 through node %s succeeds, but warns that the cluster needs recovery',
  async (via) => {
    const cluster = await withData(ONE_ELECTABLE);
    await cluster.settle(cluster.node(via).removePeer(A));
    expect(cluster.messages(via, 'NO_LEADER')).toEqual([
      expect.stringMatching(/^a:1 was the last voter with a priority above 0.*raftbeat recover/),
    ]);
    await cluster.world.advance(5 * L);
    expect(cluster.leaders).toEqual([]);
    for (const ip of [A, B, C]) {
      expect(cluster.health(ip).text).toContain('no voter has a priority above 0');
      expect(cluster.health(ip).text).not.toContain('Start a voter');
    }
    expect(await followAdvice(cluster, via)).toEqual(['k']);
  },
);

test('a node that removes the last voter with a priority above 0 warns even if its own member list lags', async () => {
  const cluster = await withData([A, { ip: B, priority: 0 }, { ip: C, observer: true }]);
  cluster.network.treat((_, to, { type }) => (to === C && type === 'beat' ? LOSE : null));
  await cluster.settle(cluster.node(C).removePeer(A));
  expect(cluster.node(C).members).toHaveLength(3);
  expect(cluster.messages(C, 'NO_LEADER')).toEqual([expect.stringMatching(/^a:1 was the last voter/)]);
});

test('the health text advises recovery if no voter has a priority above 0', async () => {
  const cluster = await withData(ONE_ELECTABLE);
  await cluster.settle(cluster.node(A).removePeer(A));
  for (const ip of [A, C]) await cluster.stop(ip);
  await cluster.world.advance(5 * L);
  expect(cluster.health(B).text).toContain('no voter has a priority above 0');
  expect(await followAdvice(cluster, B)).toEqual(['k']);
});

test.each([A, B])(
  'with requireElectable, removePeer() refuses to remove the last voter with a priority above 0 (called on node %s)',
  async (via) => {
    const cluster = await withData(ONE_ELECTABLE, { requireElectable: true });
    await expect(cluster.settle(cluster.node(via).removePeer(A))).rejects.toMatchObject({
      code: 'BAD_TARGET',
      message: expect.stringContaining('cannot remove "a:1": it is the last voter with a priority above 0'),
    });
    await cluster.settle(cluster.node(via).removePeer(C));
    expect([cluster.leaders, cluster.messages(via, 'NO_LEADER')]).toEqual([[A], []]);
  },
);
