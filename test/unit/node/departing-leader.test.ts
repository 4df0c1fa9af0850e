import { recoverCluster } from 'raftbeat';
import { describe, expect, test } from 'vitest';
import { A, B, C, H, L } from '../../support/constants.js';
import { forbidUnhandledRejections } from '../../support/promises.js';
import { Deployment } from '../../support/virtual/deployment.js';
import { LOSE } from '../../support/virtual/network.js';

forbidUnhandledRejections();

const D = 'd:1';
const MEMBERS = [{ ip: A, priority: 9 }, B, { ip: C, priority: 0 }, { ip: D, priority: 0 }];

/** Starts a cluster of the first `size` members, led by node A. Only node B can succeed it. */
async function ledByA(size = 4) {
  const members = MEMBERS.slice(0, size).reverse();
  const cluster = new Deployment({ members, registry: { maxMessageSize: 100 } }).keepStores();
  await cluster.start([A, B, C, D].slice(0, size));
  expect(await cluster.leader()).toBe(A);
  await cluster.settle(cluster.node(A).publish('k', 1));
  await cluster.world.advance(L);
  return cluster;
}

/** Makes node A append its own removal. Node B receives no data until `heal` is called. */
async function withPendingRemoval({ caller = A, size = 4 } = {}) {
  const cluster = await ledByA(size);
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

/** Like `withPendingRemoval`, but node B then crashes. */
async function withoutSuccessor(options = {}) {
  const { cluster, heal, outcome } = await withPendingRemoval(options);
  await cluster.crash(B);
  heal();
  return { cluster, outcome };
}

const warnedNodes = (cluster: Deployment) =>
  cluster.warnings.flatMap(({ code, ip }) => (code === 'NO_LEADER' ? ip : [])).toSorted();

describe('when the only successor crashes after the leader has appended its own removal', () => {
  test('every running node warns after five election timeouts', async () => {
    const { cluster } = await withoutSuccessor();
    await cluster.world.advance(4 * L);
    expect(warnedNodes(cluster)).toEqual([]);
    await cluster.world.advance(L);
    expect(warnedNodes(cluster)).toEqual([A, C, D]);
  });

  test('the warning repeats while the successor is down', async () => {
    const { cluster } = await withoutSuccessor();
    await cluster.world.advance(30 * L);
    expect(warnedNodes(cluster)).toEqual([A, A, C, C, D, D]);
  });

  test("the leader's warning says which node to start", async () => {
    const { cluster } = await withoutSuccessor();
    await cluster.world.advance(5 * L);
    expect(cluster.messages(A, 'NO_LEADER')[0]?.split('. ')).toEqual([
      'There is no leader',
      'a:1 is being removed, and no available voter can succeed it',
      expect.stringMatching(/^b:1 has not responded since /),
      'Start or reconnect b:1',
      expect.stringMatching(/^If no voter with a priority above 0 can return with its store, confirm /),
      'Add d:1 with `--priority 0`',
      'Recovery gives c:1 priority 1, so it becomes the leader',
      expect.stringMatching(/^To undo that, /),
      expect.stringMatching(/^Keep `follow` off /),
    ]);
  });

  test("a follower's health is not ok, and refers to the leader's health", async () => {
    const { cluster } = await withoutSuccessor();
    expect(cluster.health(C)).toMatchObject({
      ok: false,
      text: 'a:1 is the leader. a:1 is being removed, so no job runs. If this persists, see the health of a:1',
    });
  });

  test('the removal commits and the warnings end when the successor returns', async () => {
    const { cluster, outcome } = await withoutSuccessor();
    await cluster.world.advance(6 * L);
    await cluster.start([B]);
    expect(await cluster.settle(outcome)).toBeUndefined();
    await cluster.stop(A);
    expect(await cluster.leader()).toBe(B);
    cluster.warnings.length = 0;
    await cluster.world.advance(30 * L);
    expect(warnedNodes(cluster)).toEqual([]);
    expect([B, C, D].map((ip) => cluster.health(ip).ok)).toEqual([true, true, true]);
  });

  test('a call that was forwarded to the leader fails with OUTCOME_UNKNOWN', async () => {
    const { cluster, outcome } = await withoutSuccessor({ caller: C });
    expect(await cluster.settle(outcome, 20 * L)).toBe('OUTCOME_UNKNOWN');
  });

  test('a leader that has lost its quorum advises starting the successor, and not erasing a store', async () => {
    const { cluster } = await withoutSuccessor({ size: 3 });
    await cluster.world.advance(7 * L);
    expect(cluster.messages(A, 'NO_LEADER')[0]?.split('. ').slice(0, 4)).toEqual([
      'There is no leader',
      'No quorum: 1 of 2 voters can vote, and an election needs 2',
      expect.stringMatching(/^b:1 has not responded since /),
      'Start or reconnect b:1',
    ]);
  });

  test('if the leader then stops too, the followers advise starting it', async () => {
    const { cluster } = await withoutSuccessor();
    await cluster.stop(A);
    await cluster.start([B]);
    await cluster.world.advance(7 * L);
    expect(cluster.messages(C, 'NO_LEADER')[0]).toContain(
      'Start an up-to-date voter with a priority above 0, such as a:1, whose removal is not committed. ',
    );
    await cluster.start([A]);
    await cluster.until(() => cluster.leaders.includes(B));
  });

  test('a successor that returns with an empty store does not advise a membership change', async () => {
    const { cluster } = await withoutSuccessor();
    await cluster.wipe(B);
    await cluster.start([B]);
    await cluster.world.advance(3 * L);
    expect(cluster.health(B).text).toContain('see the health of a:1');
    expect(cluster.health(B).text).not.toContain('--remove');
  });

  test('stop() ends the pending call', async () => {
    const { cluster, outcome } = await withoutSuccessor();
    await cluster.stop(A);
    expect(await outcome).toBe('OUTCOME_UNKNOWN');
  });

  test('every running node still warns if the leader restarts and is elected again', async () => {
    const { cluster } = await withoutSuccessor();
    await cluster.start([A]);
    await cluster.until(() => cluster.node(A).state === 'LEADER');
    cluster.warnings.length = 0;
    await cluster.world.advance(5 * L);
    expect(warnedNodes(cluster)).toEqual([A, C, D]);
  });

  test.each([
    ['stays down', null],
    ['restarts with an empty store', MEMBERS],
    ['restarts with an empty store and no member list', []],
  ])('the advised recovery keeps the data if the successor %s', async (_, members) => {
    const { cluster } = await withoutSuccessor();
    await cluster.wipe(B);
    if (members !== null) await cluster.start([B], { members });
    await cluster.world.advance(5 * L);
    const advised = cluster.messages(A, 'NO_LEADER')[0]?.match(/raftbeat recover (\S+) PATH/)?.[1] ?? '';
    for (const ip of [A, B, C, D]) await cluster.stop(ip);
    await recoverCluster(cluster.store(advised), advised);
    await cluster.start([advised]);
    expect(cluster.node(await cluster.leader()).keys()).toEqual(['k']);
  });
});

test('if the successor responds but lags, the departing leader names it and does not advise recovery', async () => {
  const cluster = await ledByA();
  await cluster.stop(B);
  for (let key = 0; key < 200; key++)
    await cluster.settle(cluster.node(A).publish(`k${key}`, 'x'.repeat(40)));
  cluster.network.treat((_, to, request) =>
    to === B && request.type === 'beat' && request.data?.batches?.length
      ? { does: 'carry', replyMs: H / 2 }
      : null,
  );
  await cluster.start([B]);
  void cluster
    .node(A)
    .removePeer(A)
    .catch(() => {});
  await cluster.until(() => warnedNodes(cluster).includes(A), 7 * L);
  expect(cluster.messages(A, 'NO_LEADER')).toEqual([
    'There is no leader. a:1 is being removed, and is waiting for b:1 to catch up',
  ]);
});

test('a node that has not received the removal does not report that the leader lost its data', async () => {
  const { cluster } = await withPendingRemoval();
  await cluster.until(() => warnedNodes(cluster).includes(B), 8 * L);
  const [message] = cluster.messages(B, 'NO_LEADER');
  expect(message).toContain('a:1 has been removed from the cluster, according to its own member list');
  expect(message).not.toContain('lost its data');
});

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

test('a removed leader reports its removal even if the other nodes have no newer data', async () => {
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

test('a removed voter with priority 0 advises adding it again with that priority', async () => {
  const cluster = await ledByA();
  await cluster.settle(cluster.node(A).removePeer(C));
  await cluster.world.advance(7 * L);
  expect(cluster.messages(C, 'NO_LEADER')[0]).toContain(
    'add it again with `raftbeat members` and `--priority 0`',
  );
});

test('after its only peer is removed, the leader does not suggest erasing its own store', async () => {
  const cluster = await ledByA(2);
  await cluster.settle(cluster.node(A).removePeer(B));
  await cluster.world.advance(6 * L);
  expect(cluster.messages(A, 'STRANGER')).toEqual([expect.not.stringContaining('members: []')]);
});

test('if the successor catches up within five election timeouts, nobody warns', async () => {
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
