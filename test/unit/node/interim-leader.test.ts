import type { RaftNodeOptions } from 'raftbeat';
import { describe, expect, test } from 'vitest';
import { A, B, C, H, L } from '../../support/constants.ts';
import { forbidUnhandledRejections } from '../../support/promises.ts';
import { slowTest } from '../../support/sweeps.ts';
import { Deployment } from '../../support/virtual/deployment.ts';
import { LOSE } from '../../support/virtual/network.ts';

forbidUnhandledRejections();

const [D, E] = ['d:1', 'e:1'];
const IDS = [A, B, C, D, E];

type Options = Partial<RaftNodeOptions>;

/** Starts nodes A, B and so on with the given priorities, and publishes the key `k` through node A. */
async function ledByA(priorities: readonly number[], options: Options = {}) {
  const members = priorities.map((priority, at) => ({ ip: IDS[at] as string, priority }));
  const cluster = new Deployment({ members, registry: true, ...options }).keepStores();
  await cluster.start(members.map(({ ip }) => ip));
  expect(await cluster.leader()).toBe(A);
  await cluster.settle(cluster.node(A).publish('k', 1));
  await cluster.world.advance(L);
  return cluster;
}

/** Commits `count` writes that node B misses. */
async function leaveBehind(cluster: Deployment, count = 1) {
  const heal = cluster.network.treat((_, to) => (to === B ? LOSE : null));
  for (let key = 0; key < count; key++) await cluster.settle(cluster.node(A).publish(`missed${key}`, key));
  return heal;
}

/**
 * Returns a cluster that has an interim leader. Node B receives no data until `heal` is called. The short
 * heartbeat interval lets plain heartbeats reach it between the retransmissions.
 */
async function withInterimLeader(priorities = [2, 1, 0], options: Options = {}) {
  const cluster = await ledByA(priorities, { heartbeatMs: H / 4, ...options });
  const heal = cluster.network.treat((_, to, request) =>
    to === B && request.type === 'beat' && request.data?.batches.length ? LOSE : null,
  );
  await cluster.settle(cluster.node(A).publish('missed', 1));
  await cluster.crash(A);
  await cluster.until(() => interimLeaders(cluster).length > 0);
  await cluster.world.advance(H);
  return { cluster, heal };
}

/** Returns the nodes that have sent heartbeats as an interim leader. */
const interimLeaders = ({ network }: Deployment, since = 0) => [
  ...new Set(
    network.sent.flatMap(({ at, from, request }) =>
      at >= since && request.type === 'beat' && request.interim ? from : [],
    ),
  ),
];

/** Waits until `ip` leads and can commit, and returns its keys. */
async function keysOnceLeading(cluster: Deployment, ip: string, ms: number) {
  await cluster.until(() => cluster.leaders.includes(ip), ms);
  await cluster.settle(cluster.node(ip).readDatum('k'));
  return cluster.node(ip).keys();
}

describe('when only voters with priority 0 have the latest data', () => {
  test.each([
    ['stop', false],
    ['crash', false],
    ['crash', true],
  ] as const)(
    'the successor leads soon after a %s of the leader (sendBeatOnly: %s)',
    async (end, sendBeatOnly) => {
      const cluster = await ledByA([2, 1, 0], { sendBeatOnly });
      const heal = await leaveBehind(cluster);
      await cluster[end](A);
      heal();
      expect(await keysOnceLeading(cluster, B, 1.5 * L)).toEqual(['k', 'missed0']);
    },
  );

  test('with sendBeatOnly, the successor receives the data even if the first messages are lost', async () => {
    const { cluster, heal } = await withInterimLeader([2, 1, 0], { sendBeatOnly: true });
    await cluster.world.advance(L);
    heal();
    expect(await keysOnceLeading(cluster, B, L)).toEqual(['k', 'missed']);
  });

  test('a successor that is behind the retained history receives a snapshot', async () => {
    const cluster = await ledByA([2, 1, 0], { registry: { maxHistorySize: 200 } });
    const heal = await leaveBehind(cluster, 20);
    await cluster.crash(A);
    heal();
    expect(await keysOnceLeading(cluster, B, 2 * L)).toHaveLength(21);
    expect(cluster.network.sent.some(({ to, request }) => to === C && request.type === 'keys')).toBe(true);
  });

  test.each([[[1, 0]], [[1, 0, 0]]])(
    'a leader that sent a write before saving it leads again after a restart (priorities %j)',
    async (priorities) => {
      const cluster = await ledByA(priorities);
      const store = cluster.store(A);
      store.save = () => Promise.reject(new Error('power loss'));
      cluster.node(A).on('error', () => {});
      await expect(cluster.settle(cluster.node(A).publish('unsaved', 1))).rejects.toThrow();
      await cluster.world.advance(H);
      Reflect.deleteProperty(store, 'save');
      await cluster.start([A]);
      expect(await keysOnceLeading(cluster, A, 2 * L)).toEqual(['k', 'unsaved']);
    },
  );

  test('an observer that missed its own promotion becomes the leader', async () => {
    const cluster = await ledByA([1, 0]);
    await cluster.start([C], { members: [] });
    await cluster.settle(cluster.node(A).addPeer(C));
    await cluster.world.advance(L);
    const heal = cluster.network.treat((_, to) => (to === C ? LOSE : null));
    await cluster.settle(cluster.node(A).promote(C));
    await cluster.crash(A);
    heal();
    expect(await keysOnceLeading(cluster, C, 2 * L)).toEqual(['k']);
  });
});

describe('when the only voter that can lead has lost its store', () => {
  test.each<[string, Options]>([
    ['its member list', {}],
    ['an empty member list', { members: [] }],
  ])('it leads again with all the data after it starts with %s', async (_, options) => {
    const cluster = await ledByA([1, 0, 0]);
    await cluster.wipe(A);
    await cluster.world.advance(10 * L);
    await cluster.start([A], options);
    expect(await keysOnceLeading(cluster, A, 3 * L)).toEqual(['k']);
  });

  test('the other voters advise starting it with an empty store', async () => {
    const cluster = await ledByA([1, 0, 0]);
    await cluster.wipe(A);
    await cluster.world.advance(7 * L);
    expect(cluster.messages(B, 'NO_LEADER')[0]).toContain('start it with an empty store and `members: []`');
  });

  test('it leads again even if it became a learner before the others could reach it', async () => {
    const cluster = await ledByA([1, 0, 0]);
    await cluster.wipe(A);
    const heal = cluster.network.treat((_, to) => (to === A ? LOSE : null));
    await cluster.start([A]);
    await cluster.until(() => cluster.node(A).metrics().learning);
    heal();
    expect(await keysOnceLeading(cluster, A, 3 * L)).toEqual(['k']);
  });

  test('it leads again if it was wiped while the previous leader was being removed', async () => {
    const cluster = await ledByA([2, 1, 0, 0]);
    const heal = cluster.network.treat((_, to, request) =>
      to === B && request.type === 'beat' && request.data?.batches.length ? LOSE : null,
    );
    await cluster.settle(cluster.node(A).removePeer(A));
    await cluster.wipe(B);
    heal();
    await cluster.start([B]);
    expect(await keysOnceLeading(cluster, B, 5 * L)).toEqual(['k']);
  });

  slowTest('with `readmit: false`, the interim leader steps down and the term stops rising', async () => {
    const cluster = await ledByA([1, 0, 0], { readmit: false });
    await cluster.wipe(A);
    await cluster.start([A]);
    await cluster.world.advance(5 * L);
    const [since, { term }] = [cluster.world.now, cluster.node(B)];
    await cluster.world.advance(20 * L);
    expect([interimLeaders(cluster, since), cluster.node(B).term]).toEqual([[], term]);
  });

  slowTest(
    'if it lists only itself, it stops leading its second cluster, and the advice restores it',
    async () => {
      const cluster = await ledByA([1]);
      for (const ip of [B, C]) {
        await cluster.start([ip], { members: [] });
        await cluster.settle(cluster.node(A).addPeer(ip, { priority: 0 }));
        await cluster.world.advance(L);
        await cluster.settle(cluster.node(A).promote(ip));
      }
      await cluster.world.advance(L);
      await cluster.wipe(A);
      await cluster.start([A]);
      await cluster.world.advance(6 * L);
      expect(cluster.leaders).toEqual([]);
      expect(cluster.messages(A, 'SECOND_CLUSTER')).toEqual([expect.stringContaining('members: []')]);
      await cluster.wipe(A);
      await cluster.start([A], { members: [] });
      expect(await keysOnceLeading(cluster, A, 3 * L)).toEqual(['k']);
    },
  );
});

describe('there is no interim leader', () => {
  test('in a new cluster, even if the only voter that can lead starts after a bootstrap', async () => {
    const members = [A, { ip: B, priority: 0 }, { ip: C, priority: 0 }];
    const cluster = new Deployment({ members, registry: true, bootstrap: true });
    await cluster.start([B, C]);
    await cluster.world.advance(5 * L);
    await cluster.start([A]);
    expect([await cluster.leader(), interimLeaders(cluster)]).toEqual([A, []]);
  });

  test('while the only voter that can lead is down, or after it returns up to date', async () => {
    const cluster = await ledByA([1, 0, 0]);
    await cluster.crash(A);
    await cluster.world.advance(10 * L);
    // Hold back the campaigns of node A, so that the other voters ask for its pre-vote first.
    const heal = cluster.network.treat((from) => (from === A ? LOSE : null));
    await cluster.start([A]);
    await cluster.world.advance(3 * L);
    heal();
    expect([await cluster.leader(), cluster.node(A).term, interimLeaders(cluster)]).toEqual([A, 2, []]);
  });
});

describe('a voter with priority 0 requests no votes', () => {
  const members = [A, { ip: B, priority: 0 }, { ip: C, priority: 0 }];

  /** Stops node A, and returns the vote requests that the other nodes have sent ten timeouts later. */
  async function votesAfterStop(cluster: Deployment) {
    await cluster.stop(A);
    await cluster.world.advance(10 * L);
    return cluster.network.sent.filter(({ from, request }) => from !== A && request.type === 'vote');
  }

  test('without a registry', async () => {
    const cluster = new Deployment({ members });
    await cluster.start([A, B, C]);
    await cluster.leader();
    expect(await votesAfterStop(cluster)).toEqual([]);
  });

  test('if no voter can lead', async () => {
    const cluster = await ledByA([1, 0, 0]);
    await cluster.settle(cluster.node(A).removePeer(A));
    expect(await votesAfterStop(cluster)).toEqual([]);
  });
});

describe('an interim leader', () => {
  test('is never announced, and runs no job', async () => {
    const cluster = await ledByA([2, 1, 0]);
    const events: string[] = [];
    for (const ip of [B, C]) {
      const node = cluster.node(ip);
      node.on('makeLeader', ({ leader }) => events.push(`${ip} follows ${leader.ip}`));
      node.on('leaderElectFinished', () => events.push(`${ip} wins`));
      void node.whileLeader(() => events.push(`${ip} runs the job`));
    }
    const states: string[] = [];
    cluster.node(C).on('stateChange', ({ from, to }) => states.push(`${from} to ${to}`));
    const heal = await leaveBehind(cluster);
    await cluster.crash(A);
    heal();
    await cluster.until(() => cluster.leaders.includes(B));
    expect(interimLeaders(cluster)).toEqual([C]);
    expect(events.toSorted()).toEqual(['b:1 follows b:1', 'b:1 runs the job', 'b:1 wins', 'c:1 follows b:1']);
    expect(states).toEqual(['FOLLOWER to CANDIDATE', 'CANDIDATE to FOLLOWER']);
  });

  test('reports itself as a candidate without a leader or a lease', async () => {
    const { cluster } = await withInterimLeader();
    const node = cluster.node(C);
    const shown = { state: 'CANDIDATE', leader: null };
    expect([node.state, node.leader, node.isLeader(), node.fencingToken]).toEqual([
      'CANDIDATE',
      null,
      false,
      null,
    ]);
    expect(node.metrics()).toMatchObject({ ...shown, isLeader: false, leaseLeftMs: 0 });
    const reply = await cluster.settle(cluster.network.receive(C, { type: 'state' }));
    expect(reply).toMatchObject({ ...shown, isLeader: false });
    expect(cluster.node(B).leader).toBeNull();
  });

  test.each([B, C])('makes the calls on %s fail as they do without a leader', async (ip) => {
    const { cluster } = await withInterimLeader();
    const node = cluster.node(ip);
    const calls = [node.publish('k', 2), node.readDatum('k'), node.removePeer(A), node.resign()];
    const codes = Promise.all(calls.map((call) => call.catch(({ code }) => code)));
    expect(await cluster.settle(codes)).toEqual(['NO_LEADER', 'NO_LEADER', 'NO_LEADER', 'NOT_LEADER']);
  });

  test('rejects the calls that a peer forwards to it', async () => {
    const { cluster } = await withInterimLeader([2, 1, 0], { releaseOnDisconnect: true });
    const forward = { process: 1, term: cluster.node(C).term };
    const ask = (request: object) => cluster.settle(cluster.network.receive(C, request as never));
    expect(
      await ask({ type: 'writes', ...forward, writes: [{ number: 1, key: 'k', value: '2' }] }),
    ).toMatchObject({
      outcomes: [{ code: 'NO_LEADER' }],
    });
    for (const request of [
      { type: 'read', key: 'k' },
      { type: 'member', ...forward, number: 2, change: { action: 'remove', ip: A } },
      { type: 'hold', ip: B, wait: false },
    ])
      expect(await ask(request), request.type).toMatchObject({ code: 'NOT_LEADER' });
  });

  slowTest('keeps its term while a successor responds, and warns if the catch-up takes long', async () => {
    const { cluster } = await withInterimLeader();
    const { term } = cluster.node(C);
    await cluster.world.advance(10 * L);
    expect(cluster.node(C).term).toBe(term);
    expect(cluster.messages(C, 'NO_LEADER')[0]).toMatch(
      /^There is no leader\. c:1 has priority 0, and is passing its data to a voter that can lead\. a:1 has not responded [^.]*$/,
    );
  });

  test("is named in a follower's health until it stops", async () => {
    const { cluster } = await withInterimLeader([2, 1, 0, 0, 0]);
    const [interim] = interimLeaders(cluster) as [string];
    const follower = interim === C ? D : C;
    expect(cluster.health(follower).text).toContain(`${interim} has priority 0, and is passing its data`);
    for (const ip of [B, interim]) await cluster.crash(ip);
    await cluster.world.advance(L + H);
    expect(cluster.health(follower).text).not.toContain('passing its data');
  });

  slowTest(
    'steps down if it cannot reach a successor, so that another voter can pass the data on',
    async () => {
      const { cluster, heal } = await withInterimLeader([2, 1, 0, 0, 0]);
      const [interim] = interimLeaders(cluster);
      cluster.network.treat((from, to) =>
        [from, to].includes(B) && [from, to].includes(interim!) ? LOSE : null,
      );
      heal();
      expect(await keysOnceLeading(cluster, B, 4 * L)).toEqual(['k', 'missed']);
    },
  );

  test('is succeeded even if its transfer is lost', async () => {
    const { cluster, heal } = await withInterimLeader();
    cluster.network.treat((_from, _to, { type }) => (type === 'transfer' ? LOSE : null));
    heal();
    expect(await keysOnceLeading(cluster, B, 2 * L)).toEqual(['k', 'missed']);
  });
});
