import { type RaftError, RaftNode, type RaftNodeEvents } from 'raftbeat';
import { describe, expect, test } from 'vitest';
import { A, B, C, L, TIMING } from '../../support/constants.ts';
import { forbidUnhandledRejections, outcome, settle } from '../../support/promises.ts';
import { NodeCluster } from '../../support/virtual/node-cluster.ts';
import { beat, peer } from '../../support/virtual/requests.ts';

forbidUnhandledRejections();

type Listener = (node: RaftNode) => unknown;

const NAMES = [
  'stateChange',
  'leaderLost',
  'leaderElectFinished',
  'makeLeader',
] as const satisfies readonly (keyof RaftNodeEvents)[];

const BAD_LISTENERS: readonly (readonly [string, Listener])[] = [
  [
    'throws an error',
    () => {
      throw new Error('a listener');
    },
  ],
  [
    'throws undefined',
    () => {
      throw undefined;
    },
  ],
  [
    'throws an unprintable value',
    () => {
      throw Object.create(null);
    },
  ],
  [
    'rejects',
    async () => {
      throw new Error('a listener');
    },
  ],
  [
    'rejects with an unprintable value',
    async () => {
      throw Object.create(null);
    },
  ],
  [
    'returns a thenable that throws',
    () => ({
      // biome-ignore lint/suspicious/noThenProperty: the test needs a thenable
      then() {
        throw new Error('a listener');
      },
    }),
  ],
];

describe.each(BAD_LISTENERS)('when a listener %s', (_, fail) => {
  test.each(NAMES)(
    'during a %s event, the node emits LISTENER_FAILED, keeps running and calls the other listeners',
    async (name) => {
      const cluster = new NodeCluster();
      const after: string[] = [];
      for (const { node } of cluster.peers) {
        node.on(name, () => fail(node) as undefined);
        node.on(name, () => void after.push(node.ip));
      }
      const { leader } = await cluster.elect();
      const heal = cluster.network.isolate(leader.ip);
      await cluster.advance(3 * L);
      heal();
      await cluster.advance(L);
      expect(cluster.leaders).toHaveLength(1);
      expect(new Set(cluster.peers.map(({ node }) => node.leader?.ip))).toEqual(new Set(cluster.leaders));
      for (const { ip, events, errors } of cluster.peers) {
        const emitted = events.filter((event) => event.startsWith(name)).length;
        expect(errors.map(({ code }) => code)).toEqual(Array(emitted).fill('LISTENER_FAILED'));
        expect(after.filter((other) => other === ip)).toHaveLength(emitted);
      }
      expect(after.length).toBeGreaterThan(0);
    },
  );

  test('while handling an `error` event, no further error is emitted', async () => {
    const cluster = new NodeCluster();
    const { leader, followers } = await cluster.elect();
    followers[0].node.on('error', () => fail(followers[0].node) as undefined);
    await cluster.network.receive(followers[0].ip, beat(followers[1].ip, 1));
    expect(followers[0].errors).toHaveLength(1);
    await cluster.advance(2 * L);
    expect(cluster.leaders).toEqual([leader.ip]);
  });
});

describe('an event listener', () => {
  test("that throws causes a LISTENER_FAILED error with the event's name", async () => {
    const cluster = new NodeCluster([A]);
    const { node, errors } = cluster.peer(A);
    const cause = new Error('a listener');
    node.on('makeLeader', () => {
      throw cause;
    });
    await cluster.elect();
    expect(errors).toMatchObject([{ code: 'LISTENER_FAILED', cause }]);
    expect(errors[0]?.message).toContain('makeLeader');
  });

  test('added with `once()` is called only one time, even if it fails', async () => {
    const cluster = new NodeCluster();
    let calls = 0;
    const { node } = cluster.peer(A);
    node.once('makeLeader', () => {
      calls++;
      throw new Error('a listener');
    });
    const { leader } = await cluster.elect();
    cluster.network.isolate(leader.ip);
    await cluster.until(() => cluster.leaders.length === 1 && cluster.leaders[0] !== leader.ip);
    expect(calls).toBe(1);
  });

  test('does not block the node, even if it returns a promise that never settles', async () => {
    const cluster = new NodeCluster();
    for (const { node } of cluster.peers)
      for (const name of NAMES) node.on(name, () => new Promise<void>(() => {}) as unknown as undefined);
    const { leader } = await cluster.elect();
    await cluster.advance(5 * L);
    expect(cluster.leaders).toEqual([leader.ip]);
  });

  test('gets false from isLeader() after blocking the event loop past the lease expiry', async () => {
    const cluster = new NodeCluster();
    const answers: boolean[] = [];
    for (const { node } of cluster.peers) {
      node.on('makeLeader', ({ leader }) => {
        if (leader.ip !== node.ip || answers.length > 0) return;
        answers.push(node.isLeader());
        cluster.world.now += 2 * L;
        answers.push(node.isLeader());
      });
    }
    await cluster.elect().catch(() => {});
    expect(answers).toEqual([true, false]);
    await cluster.until(() => cluster.leaders.length === 1);
  });

  test.each(NAMES)('for %s can call methods of the node', async (name) => {
    const cluster = new NodeCluster();
    const answers: unknown[] = [];
    for (const { node } of cluster.peers) {
      node.on(name, () => {
        answers.push([node.isLeader(), node.leader, node.term, node.peers.length]);
        node.resign('nobody:1').catch((error: RaftError) => answers.push(error.code));
        node.start().catch((error: RaftError) => answers.push(error.code));
      });
    }
    const { leader } = await cluster.elect();
    cluster.network.isolate(leader.ip);
    await cluster.until(() => cluster.leaders.length === 1 && cluster.leaders[0] !== leader.ip);
    expect(answers.length).toBeGreaterThan(0);
    expect(cluster.peers.flatMap(({ errors }) => errors)).toEqual([]);
    expect(cluster.peers.map(({ store }) => store.opens)).toEqual([1, 1, 1]);
  });

  test.each(NAMES)('can stop its own node on a %s event without affecting other nodes', async (name) => {
    const cluster = new NodeCluster();
    const stopped = new Set<string>();
    const stops: Promise<void>[] = [];
    for (const { node, ip } of cluster.peers) {
      node.on(name, () => {
        if (stopped.size > 0 && !stopped.has(ip)) return;
        stopped.add(ip);
        stops.push(node.stop());
      });
    }
    await cluster.start();
    await cluster.until(() => cluster.leaders.length === 1);
    const [first] = cluster.leaders;
    if (stopped.size === 0) cluster.network.isolate(first!);
    await cluster.until(() => stopped.size === 1);
    await cluster.advance(5 * L);
    await Promise.all(stops);
    const [ip] = stopped;
    const { node, transport, store, host } = cluster.peer(ip!);
    expect([node.leader, node.isLeader(), transport.isServing, store.isOpen, host.timers]).toEqual([
      null,
      false,
      false,
      false,
      0,
    ]);
    expect(cluster.peers.flatMap(({ errors }) => errors)).toEqual([]);
    expect(cluster.leaders).toHaveLength(1);
  });

  test('can call resign() on each makeLeader event, as soon as its node is elected', async () => {
    const cluster = new NodeCluster();
    let resigns = 0;
    for (const { node } of cluster.peers) {
      node.on('makeLeader', ({ leader }) => {
        if (leader.ip === node.ip && resigns++ < 5) void node.resign();
      });
    }
    await cluster.start();
    await cluster.until(() => resigns > 5, 3 * L);
    expect(cluster.leaders).toHaveLength(1);
    expect(cluster.tooEarly).toEqual([]);
    expect(cluster.peers.flatMap(({ errors }) => errors)).toEqual([]);
  });

  test('can trigger a second event, and all listeners still receive the two events in order', async () => {
    const cluster = new NodeCluster();
    const { leader, followers } = await cluster.elect();
    const { node } = followers[0];
    const order: string[] = [];
    node.on('makeLeader', ({ term }) => {
      order.push(`first ${term}`);
      if (term === 5) void cluster.network.receive(node.ip, beat(leader.ip, 6));
    });
    node.on('makeLeader', ({ term }) => void order.push(`second ${term}`));
    await cluster.network.receive(node.ip, beat(followers[1].ip, 5));
    await settle();
    expect(order).toEqual(['first 5', 'second 5', 'first 6', 'second 6']);
  });

  test('cannot block waitForLeader() or whileLeader() by throwing', async () => {
    const cluster = new NodeCluster([A]);
    const { node } = cluster.peer(A);
    node.on('makeLeader', () => {
      throw new Error('a listener');
    });
    let ran = 0;
    void node.whileLeader(() => {
      ran++;
    });
    const waiting = node.waitForLeader();
    await cluster.elect();
    expect([await outcome(waiting), ran]).toEqual(['resolved', 1]);
  });
});

test('modifying an event payload does not affect the node', async () => {
  const cluster = new NodeCluster();
  for (const { node } of cluster.peers)
    for (const name of ['leaderLost', 'leaderElectFinished', 'makeLeader'] as const)
      node.on(
        name,
        ({ leader, local }) =>
          Object.assign(leader, peer('x:1')) && Object.assign(local, peer('y:1')) && undefined,
      );
  await cluster.start();
  await cluster.until(() => cluster.leaders.length === 1);
  await cluster.advance(5 * L);
  expect(cluster.leaders).toHaveLength(1);
  expect(cluster.peers.map(({ node }) => node.ip)).toEqual([A, B, C]);
  expect(cluster.peers.map(({ node }) => node.peers.map(({ ip }) => ip))).toEqual(Array(3).fill([A, B, C]));
});

test('two nodes in one process do not share events', async () => {
  const cluster = new NodeCluster([A]);
  const other = new RaftNode({ ...TIMING, ip: A, clock: cluster.world.host(), random: () => 0 });
  await cluster.elect();
  expect(other.isLeader()).toBe(false);
  await other.start();
  await cluster.until(() => other.isLeader());
  await other.stop();
  expect(cluster.node(A).isLeader()).toBe(true);
});
