import { describe, expect, test } from 'vitest';
import { A, B, C, H, L } from '../../support/constants.ts';
import { forbidUnhandledRejections } from '../../support/promises.ts';
import { slowTest } from '../../support/sweeps.ts';
import { Deployment } from '../../support/virtual/deployment.ts';
import { LOSE } from '../../support/virtual/network.ts';

forbidUnhandledRejections();

const D = 'd:1';
const MEMBERS = [{ ip: A, priority: 9 }, B, { ip: C, priority: 0 }, { ip: D, priority: 0 }];

/** Starts a cluster of the first `size` members, led by node A. Only node B can succeed it. */
async function ledByA(size = 4) {
  const members = MEMBERS.slice(0, size).reverse();
  const cluster = new Deployment({ members, registry: true, heartbeatMs: H / 4 }).keepStores();
  await cluster.start([A, B, C, D].slice(0, size));
  expect(await cluster.leader()).toBe(A);
  await cluster.settle(cluster.node(A).publish('k', 1));
  await cluster.world.advance(L);
  return cluster;
}

/**
 * Makes node A append its own removal. In a cluster of three, the removal needs node B, which receives no
 * data until `heal` is called. Plain heartbeats still reach it between the retransmissions.
 */
async function withPendingRemoval(caller = A) {
  const cluster = await ledByA(3);
  const heal = cluster.network.treat((_, to, request) =>
    to === B && request.type === 'beat' && request.data?.batches?.length ? LOSE : null,
  );
  const outcome = cluster
    .node(caller)
    .removePeer(A)
    .catch(({ code }) => code);
  await cluster.world.advance(H);
  return { cluster, heal, outcome };
}

const warnedNodes = (cluster: Deployment) =>
  cluster.warnings.flatMap(({ code, ip }) => (code === 'NO_LEADER' ? ip : [])).toSorted();

describe("while the leader's removal is waiting for a lagging voter", () => {
  slowTest(
    'the nodes that know of the removal warn after five election timeouts, and again later',
    async () => {
      const { cluster } = await withPendingRemoval();
      const informed = () => warnedNodes(cluster).filter((ip) => ip !== B);
      await cluster.world.advance(4 * L);
      expect(informed()).toEqual([]);
      await cluster.world.advance(L);
      expect(informed()).toEqual([A, C]);
      await cluster.world.advance(25 * L);
      expect(informed()).toEqual([A, A, C, C]);
    },
  );

  slowTest("the leader's warning gives the cause, and does not advise recovery", async () => {
    const { cluster } = await withPendingRemoval();
    await cluster.world.advance(5 * L);
    expect(cluster.messages(A, 'NO_LEADER')).toEqual([
      'There is no leader. a:1 is being removed, and is waiting for the other voters to catch up',
    ]);
  });

  test("a follower's health is not ok, and refers to the leader's health", async () => {
    const { cluster } = await withPendingRemoval();
    expect(cluster.health(C)).toMatchObject({
      ok: false,
      text: 'a:1 is the leader. a:1 is being removed, so no job runs. If this persists, see the health of a:1',
    });
  });

  test("a follower does not report the leader's heartbeats as those of an unknown peer", async () => {
    const { cluster } = await withPendingRemoval();
    await cluster.world.advance(2 * H);
    expect(cluster.messages(C, 'STRANGER')).toEqual([]);
  });

  slowTest('the removal commits and the warnings end when the voter catches up', async () => {
    const { cluster, heal, outcome } = await withPendingRemoval();
    await cluster.world.advance(6 * L);
    heal();
    expect(await cluster.settle(outcome)).toBeUndefined();
    await cluster.stop(A);
    expect(await cluster.leader()).toBe(B);
    cluster.warnings.length = 0;
    await cluster.world.advance(30 * L);
    expect(warnedNodes(cluster)).toEqual([]);
    expect([B, C].map((ip) => cluster.health(ip).ok)).toEqual([true, true]);
  });

  slowTest('a call that was forwarded to the leader fails with OUTCOME_UNKNOWN', async () => {
    const { cluster, outcome } = await withPendingRemoval(C);
    expect(await cluster.settle(outcome, 20 * L)).toBe('OUTCOME_UNKNOWN');
  });

  slowTest('stop() ends the pending call', async () => {
    const { cluster, outcome } = await withPendingRemoval();
    await cluster.stop(A);
    expect(await outcome).toBe('OUTCOME_UNKNOWN');
  });

  slowTest('if the voter crashes, the leader advises starting it, and not erasing a store', async () => {
    const { cluster } = await withPendingRemoval();
    await cluster.crash(B);
    await cluster.world.advance(7 * L);
    expect(cluster.messages(A, 'NO_LEADER')[0]?.split('. ').slice(0, 4)).toEqual([
      'There is no leader',
      'No quorum: 1 of 2 voters can vote, and an election needs 2',
      expect.stringMatching(/^b:1 has not responded since /),
      'Start or reconnect b:1',
    ]);
  });

  slowTest('if the leader crashes, the lagging voter takes over', async () => {
    const { cluster, heal } = await withPendingRemoval();
    await cluster.crash(A);
    heal();
    expect(await cluster.leader()).toBe(B);
    expect(cluster.node(B).members).toHaveLength(2);
  });
});

slowTest(
  'a node that has not received the removal does not report that the leader lost its data',
  async () => {
    const { cluster } = await withPendingRemoval();
    cluster.network.treat((_, to, { type }) => (to === B && type === 'beat' ? LOSE : null));
    await cluster.until(() => warnedNodes(cluster).includes(B), 8 * L);
    const [message] = cluster.messages(B, 'NO_LEADER');
    expect(message).toContain('a:1 has been removed from the cluster, according to its own member list');
    expect(message).not.toContain('lost its data');
  },
);

test('a removed leader that keeps running reports its removal, and does not advise erasing a store', async () => {
  const cluster = await ledByA(2);
  await cluster.settle(cluster.node(A).removePeer(A));
  await cluster.world.advance(6 * L);
  const [message] = cluster.messages(A, 'NO_LEADER');
  expect(message).toContain(
    'this node was probably removed: stop it, or add it again with `raftbeat members`',
  );
  expect(message).not.toContain('members: []');
});

slowTest('a removed leader reports its removal even if the other nodes have no newer data', async () => {
  const cluster = await ledByA();
  cluster.network.treat((from, _, request) => (from === B && request.type === 'vote' ? LOSE : null));
  await cluster.settle(cluster.node(A).removePeer(A));
  await cluster.world.advance(6 * L);
  expect(cluster.messages(A, 'NO_LEADER')[0]).toContain("This node's own list omits it too");
});

test('if a removed leader leaves only a priority 0 voter, its health refers to that of a member', async () => {
  const cluster = await ledByA(3);
  await cluster.settle(cluster.node(A).removePeer(B));
  await cluster.settle(cluster.node(A).removePeer(A));
  await cluster.world.advance(6 * L);
  expect(cluster.health(A).text).toMatch(
    /^There is no leader\. a:1 is not in its own member list\. .*If the cluster has no leader, see the health of a member$/,
  );
  expect(cluster.health(C).text).toContain('raftbeat recover c:1');
});

slowTest('a removed voter with priority 0 advises adding it again with that priority', async () => {
  const cluster = await ledByA();
  await cluster.settle(cluster.node(A).removePeer(C));
  await cluster.world.advance(7 * L);
  expect(cluster.messages(C, 'NO_LEADER')[0]).toContain(
    'add it again with `raftbeat members` and `--priority 0`',
  );
});

describe('after its only peer is removed, the leader does not suggest erasing its own store', () => {
  async function warningsAfterRemoval(cluster: Deployment) {
    await cluster.world.advance(L);
    await cluster.settle(cluster.node(A).removePeer(B));
    await cluster.world.advance(6 * L);
    return cluster.messages(A, 'STRANGER');
  }

  test('if both nodes founded the cluster', async () => {
    const cluster = new Deployment({ members: [{ ip: A, priority: 9 }, B], registry: true });
    await cluster.start([A, B]);
    expect(await cluster.leader()).toBe(A);
    expect(await warningsAfterRemoval(cluster)).toEqual([expect.not.stringContaining('members: []')]);
  });

  test('if it joined a cluster that the peer had founded', async () => {
    const cluster = new Deployment({ registry: true });
    await cluster.start([B], { members: [B] });
    await cluster.leader();
    await cluster.start([A], { members: [B, { ip: A, observer: true }] });
    await cluster.settle(cluster.node(B).addPeer(A));
    await cluster.world.advance(L);
    await cluster.settle(cluster.node(B).promote(A));
    await cluster.settle(cluster.node(B).resign(A));
    expect(await warningsAfterRemoval(cluster)).toEqual([expect.not.stringContaining('members: []')]);
  });
});

slowTest('if the successor catches up within five election timeouts, nobody warns', async () => {
  const { cluster, heal } = await withPendingRemoval();
  await cluster.world.advance(3 * L);
  heal();
  await cluster.until(() => cluster.leaders.includes(B));
  await cluster.stop(A);
  await cluster.world.advance(10 * L);
  expect(warnedNodes(cluster)).toEqual([]);
});

test('a node that copies old member lists does not report that the leader is being removed', async () => {
  const cluster = new Deployment({ members: [], registry: { maxMessageSize: 100 } }).keepStores();
  await cluster.start([A], { members: [A] });
  await cluster.leader();
  await cluster.start([B, C]);
  await cluster.settle(cluster.node(A).addPeer(B));
  for (let key = 0; key < 10; key++) await cluster.settle(cluster.node(A).publish(`k${key}`, 'x'.repeat(40)));
  await cluster.world.advance(L);
  await cluster.settle(cluster.node(A).promote(B));
  await cluster.settle(cluster.node(A).resign(B));
  await cluster.until(() => cluster.leaders.includes(B));
  await cluster.world.advance(L);
  cluster.network.treat((_, to) => (to === C ? { does: 'carry', replyMs: 10 } : null));
  await cluster.settle(cluster.node(B).addPeer(C));
  await cluster.until(() => cluster.node(C).members.some(({ ip }) => ip === B));
  expect(cluster.node(C).members).toContainEqual(expect.objectContaining({ ip: B, observer: true }));
  expect(cluster.health(C)).toMatchObject({ ok: true, text: 'b:1 is the leader' });
});
