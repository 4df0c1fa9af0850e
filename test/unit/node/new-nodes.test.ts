import { MemoryNetwork, MemoryStore, RaftNode, type RaftNodeOptions } from 'raftbeat';
import { describe, expect, test } from 'vitest';
import { A, B, C, L } from '../../support/constants.ts';
import { forbidUnhandledRejections } from '../../support/promises.ts';
import { slowTest } from '../../support/sweeps.ts';
import { Deployment } from '../../support/virtual/deployment.ts';
import { TestStore } from '../../support/virtual/store.ts';

forbidUnhandledRejections();

const members = [A, B, C];

describe.each(['node', 'group'] as const)('when each %s starts with an empty store', (kind) => {
  slowTest('fencing tokens keep increasing even if all nodes restart in quick succession', async () => {
    const cluster = new Deployment({ members }, kind);
    await cluster.start(members);
    for (let deploy = 0; deploy < 3; deploy++) {
      const token = cluster.peer(await cluster.leader()).term;
      for (const ip of members) {
        await cluster.start([ip]);
        await cluster.world.advance(0.4 * L);
      }
      expect(cluster.peer(await cluster.leader()).fencingToken).toBeGreaterThan(token);
    }
  });

  test('fencing tokens keep increasing during a rolling restart with `bootstrap: true`', async () => {
    const cluster = new Deployment({ members, bootstrap: true }, kind);
    await cluster.start(members);
    const leader = await cluster.leader();
    const token = cluster.peer(leader).term;
    for (const ip of members.filter((ip) => ip !== leader)) {
      await cluster.start([ip]);
      await cluster.world.advance(0.3 * L);
    }
    await cluster.stop(leader);
    expect(cluster.peer(await cluster.leader()).fencingToken).toBeGreaterThan(token);
  });

  slowTest.each([
    ['does not list them as members', [A], false],
    ['does not list them as members, even with `bootstrap: true`', [A], true],
    ['lists them as observers', [A, { ip: B, observer: true }, { ip: C, observer: true }], false],
  ])(
    'if an existing node %s, the new nodes do not form a second cluster',
    async (_name, running, bootstrap) => {
      const cluster = new Deployment({ members, bootstrap }, kind);
      await cluster.start([A], { members: running });
      const token = cluster.peer(await cluster.leader()).term;
      await cluster.start([B, C]);
      expect(await cluster.world.until(() => cluster.leaders.join() !== A, 7 * L)).toBe(false);
      expect(cluster.messages(B, 'NO_LEADER')[0]).toMatch(/a:1 (does not list|has different voters)/);
      if (running.length === 1) expect(cluster.messages(A, 'STRANGER')[0]).toContain('a:1, b:1, c:1');

      await cluster.start([A]);
      expect(cluster.peer(await cluster.leader()).fencingToken).toBeGreaterThan(token);
    },
  );

  test('a leader is elected even if replies omit `senderRole`', async () => {
    const cluster = new Deployment({ members }, kind);
    const alter = (reply: unknown): unknown =>
      JSON.parse(JSON.stringify(reply, (key, value) => (key === 'senderRole' ? undefined : value)));
    cluster.network.treat(() => ({ does: 'carry', alter }));
    await cluster.start(members);
    expect(members).toContain(await cluster.leader());
  });
});

describe('with a registry,', () => {
  test("nodes missing from the leader's member list stay learners until they are added and promoted", async () => {
    const cluster = new Deployment({ members, registry: true, bootstrap: true });
    await cluster.start([A], { members: [A] });
    await cluster.start([B, C]);
    await cluster.world.advance(3 * L);
    expect(cluster.leaders).toEqual([A]);
    for (const ip of [B, C]) {
      expect(cluster.node(ip).metrics()).toMatchObject({ rejoining: false, learning: true });
      await cluster.settle(cluster.node(A).addPeer(ip));
      await cluster.world.advance(L / 2);
      await cluster.settle(cluster.node(A).promote(ip));
    }
    await cluster.stop(A);
    expect([B, C]).toContain(await cluster.leader());
  });

  test.each([
    ['emitted once after a restart with a different member list', members, 1],
    ['emitted once after a restart with a different priority', [{ ip: A, priority: 2 }], 1],
    ['not emitted after a restart with the same members', [A], 0],
    ['not emitted after a restart with an empty member list', [], 0],
  ])('the MEMBERS_IGNORED warning is %s', async (_name, configured, count) => {
    const cluster = new Deployment({ registry: true, store: new MemoryStore() });
    await cluster.start([A], { members: [A] });
    await cluster.leader();
    await cluster.start([A], { members: configured });
    await cluster.leader();
    expect(cluster.messages(A, 'MEMBERS_IGNORED')).toHaveLength(count);
  });

  test('the MEMBERS_IGNORED warning shows both the configured and the replicated member list', async () => {
    const cluster = new Deployment({ members, registry: true });
    await cluster.start(members);
    await cluster.leader();
    await cluster.start([C], { members: [...members, 'd:1'] });
    await cluster.world.advance(3 * L);
    expect(cluster.messages(C, 'MEMBERS_IGNORED')).toEqual([
      expect.stringMatching(/\[a:1, b:1, c:1, d:1\].*\[a:1, b:1, c:1\]/),
    ]);
  });

  test.each([
    ['a:1, b:1 (priority 2), c:1', [A, { ip: B, priority: 2 }, C]],
    ['a:1, b:1 (observer), c:1', [A, { ip: B, observer: true }, C]],
  ])('the MEMBERS_IGNORED warning shows a member whose settings differ: [%s]', async (shown, configured) => {
    const cluster = new Deployment({ members, registry: true }).keepStores();
    await cluster.start(members);
    await cluster.leader();
    await cluster.world.advance(L);
    await cluster.start([C], { members: configured });
    expect(cluster.messages(C, 'MEMBERS_IGNORED')).toEqual([
      expect.stringContaining(`[${shown}] is ignored in favor of the registry's stored list [a:1, b:1, c:1]`),
    ]);
  });

  test.each<[string, Partial<RaftNodeOptions>, boolean]>([
    ['emitted for three nodes with memory stores', {}, true],
    ['emitted for a joining node with a memory store', { members: [] }, true],
    ['emitted for a single voter with an observer', { members: [A, { ip: B, observer: true }] }, true],
    ['not emitted for a single node', { members: [A] }, false],
    ['not emitted for a durable store', { store: new TestStore(null, true) }, false],
    ['not emitted on a MemoryNetwork', { transport: new MemoryNetwork().transport() }, false],
    ['not emitted once the `registry` option is set to false', { registry: false }, false],
  ])('the VOLATILE_REGISTRY warning is %s', async (_name, options, warns) => {
    const transport = {
      start: async () => {},
      stop: async () => {},
      request: () => Promise.reject(new Error('down')),
    };
    const messages: string[] = [];
    await using node = new RaftNode({ ip: A, members, registry: true, transport, ...options });
    await node
      .on('warning', ({ code, message }) => code === 'VOLATILE_REGISTRY' && messages.push(message))
      .start();
    expect(messages).toEqual(warns ? [expect.stringMatching(/no durable store.*Set the store option/)] : []);
  });
});
