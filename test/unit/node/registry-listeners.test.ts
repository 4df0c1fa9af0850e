import { MemoryStore, RaftNode, type Transport } from 'raftbeat';
import { describe, expect, test } from 'vitest';
import { NO_REVISION } from '../../../src/core/revision.ts';
import { A, B, C, H, L } from '../../support/constants.ts';
import { forbidUnhandledRejections, settle } from '../../support/promises.ts';
import { slowTest } from '../../support/sweeps.ts';
import { LOSE } from '../../support/virtual/network.ts';
import { NodeCluster, registryCluster } from '../../support/virtual/node-cluster.ts';
import type { TestStore } from '../../support/virtual/store.ts';

forbidUnhandledRejections();

type Pattern = Parameters<RaftNode['listen']>[0];
type Listener = Parameters<RaftNode['listen']>[1];

/**
 * Adds a listener, and returns a log of its calls. `k=1@2` means key k, value 1, timestamp 2; `k gone` is a
 * removal.
 */
function listen(node: RaftNode, pattern: Pattern = { prefix: '' }): string[] {
  const calls: string[] = [];
  node.listen(pattern, recordingTo(calls));
  return calls;
}

function recordingTo(calls: string[]): Listener {
  return (datum, key) => {
    calls.push(datum === null ? `${key} gone` : `${key}=${datum.value}@${datum.timestamp}`);
  };
}

/** Returns a heartbeat from node B that carries a committed write to the key `k`. */
function committing(): unknown {
  const peer = { ip: B, state: 'LEADER', term: 1, voteFor: B, leaderDueMs: 0, heartbeatDueMs: 0 };
  const batch = { revision: { term: 1, seq: 1 }, ops: [{ key: 'k', value: '1', timestamp: 1 }] };
  const data = {
    prev: { term: 0, seq: 0 },
    batches: [batch],
    committed: batch.revision,
    membersRevision: NO_REVISION,
  };
  return { type: 'beat', peer, datums: [], data };
}

describe('a registry listener', () => {
  slowTest('receives the current data immediately, then each change exactly once and in order', async () => {
    const { cluster, leader, followers } = await registryCluster();
    await cluster.settle(leader.node.publish('a', 1));
    await cluster.settle(leader.node.publish('b', 1));
    await cluster.advance(H);
    const all = [leader, ...followers].map(({ node }) => listen(node));
    for (const calls of all) expect(calls).toEqual(['a=1@1', 'b=1@1']);
    await cluster.settle(leader.node.publish('a', 2));
    await cluster.settle(followers[0].node.remove('b'));
    await cluster.settle(Promise.all([1, 2, 3].map((value) => leader.node.publish('c', value))));
    await cluster.advance(2 * H);
    const changes = ['a=2@2', 'b gone', 'c=1@2', 'c=2@3', 'c=3@4'];
    for (const calls of all) expect(calls.slice(2)).toEqual(changes);
  });

  test('receives changes only for the key or prefix that it subscribed to', async () => {
    const { cluster, leader } = await registryCluster();
    const one = listen(leader.node, 'a/1');
    const some = listen(leader.node, { prefix: 'a/' });
    for (const key of ['a/1', 'a/2', 'b/1', 'a/11']) await cluster.settle(leader.node.publish(key, 1));
    expect([one, some]).toEqual([['a/1=1@1'], ['a/1=1@1', 'a/2=1@1', 'a/11=1@1']]);
  });

  test('is called before publish() resolves, if the listener is on the leader', async () => {
    const { cluster, leader } = await registryCluster();
    const calls = listen(leader.node);
    const seen: number[] = [];
    await cluster.settle(leader.node.publish('k', 1).then(() => seen.push(calls.length)));
    expect(seen).toEqual([1]);
  });

  test('never receives uncommitted data', async () => {
    const { cluster, leader, followers } = await registryCluster();
    const all = [leader, ...followers].map(({ node }) => listen(node));
    cluster.network.treat((from, _to, request) =>
      from === leader.ip && request.type === 'beat' ? LOSE : null,
    );
    leader.node.publish('k', 1).catch(() => {});
    await cluster.advance(3 * L);
    expect(all.slice(1)).toEqual([[], []]);
    expect(all[0]).toEqual([]);
  });

  test('receives a write exactly once, even if the listener is added while the write is being saved', async () => {
    const cluster = new NodeCluster([A, B, C], { registry: true });
    const { node, store, transport } = cluster.peer(A);
    const early = listen(node);
    await cluster.settle(node.start());
    store.hangs = true;
    void transport.receive?.(committing(), B);
    await settle();
    const late = listen(node);
    expect([early, late]).toEqual([[], ['k=1@1']]);
    store.release();
    await settle();
    expect([early, late]).toEqual([['k=1@1'], ['k=1@1']]);
    await cluster.settle(node.stop());
  });

  test('that throws or rejects causes a LISTENER_FAILED error, and the node keeps running', async () => {
    const { cluster, leader } = await registryCluster();
    leader.node.listen('k', () => {
      throw new Error('no');
    });
    leader.node.listen('k', () => Promise.reject(new Error('never')));
    const calls = listen(leader.node);
    await cluster.settle(leader.node.publish('k', 1));
    await cluster.settle(leader.node.publish('k', 2));
    await settle();
    expect(calls).toEqual(['k=1@1', 'k=2@2']);
    expect(leader.errors.map(({ code }) => code)).toEqual(Array(4).fill('LISTENER_FAILED'));
    expect(leader.node.isLeader()).toBe(true);
  });

  test('may call publish, listen and unlisten', async () => {
    const { cluster, leader } = await registryCluster();
    const inner: string[][] = [];
    const once: Listener = () => {
      leader.node.unlisten('k', once);
      inner.push(listen(leader.node));
      void leader.node.publish('echo', 1);
    };
    leader.node.listen('k', once);
    await cluster.settle(leader.node.publish('k', 1));
    await cluster.settle(leader.node.publish('k', 2));
    await cluster.advance(H);
    expect(inner).toEqual([['k=1@1', expect.any(String), expect.any(String)]]);
    expect(inner[0]?.slice(1).sort()).toEqual(['echo=1@1', 'k=2@2']);
  });

  test('is not called after unlisten(), which returns whether the listener was registered', async () => {
    const { cluster, leader } = await registryCluster();
    const calls: string[] = [];
    const listener = recordingTo(calls);
    leader.node.listen({ prefix: 'k' }, listener);
    expect(leader.node.unlisten('k', listener)).toBe(false);
    expect(leader.node.unlisten({ prefix: 'k' }, listener)).toBe(true);
    expect(leader.node.unlisten({ prefix: 'k' }, listener)).toBe(false);
    await cluster.settle(leader.node.publish('k', 1));
    expect(calls).toEqual([]);
  });

  test('receives its own copy of the value', async () => {
    const { cluster, leader } = await registryCluster();
    leader.node.listen('k', (datum) => {
      const value = datum?.value as number[];
      value.push(0);
    });
    const values: unknown[] = [];
    leader.node.listen('k', (datum) => values.push(datum?.value));
    await cluster.settle(leader.node.publish('k', [1]));
    expect([values, leader.node.getDatum('k')?.value]).toEqual([[[1]], [1]]);
  });
});

describe('when a node restarts, a registry listener', () => {
  test('receives the stored data first, even if a change arrives while the transport is starting', async () => {
    const datum = { key: 'old', value: '1', timestamp: 1, revision: NO_REVISION };
    const base = { revision: NO_REVISION, stampFloor: 0, datums: new Map([['old', datum]]) };
    const store = new MemoryStore();
    await store.save({ term: 1, voteFor: B, promisedMs: L }, { base });
    const transport: Transport = {
      start: async (_, receive) => void (await receive(committing(), B)),
      request: () => new Promise(() => {}),
      stop: async () => {},
    };
    const node = new RaftNode({ ip: A, members: [A, B, C], registry: true, store, transport });
    const calls = listen(node);
    await node.start();
    expect(calls).toEqual(['old=1@1', 'k=1@1']);
    await node.stop();
  });

  test('that was added before start() receives the stored data', async () => {
    const { cluster, leader } = await registryCluster();
    await cluster.settle(leader.node.publish('k', 1));
    await cluster.settle(leader.node.stop());
    const calls = listen(leader.node);
    await cluster.settle(leader.node.start());
    await cluster.advance(2 * L);
    expect(calls).toEqual(['k=1@1']);
  });

  test('receives the changes made while the node was stopped, without duplicates', async () => {
    const { cluster, leader, followers } = await registryCluster();
    const [follower] = followers;
    await cluster.settle(leader.node.publish('old', 1));
    await cluster.settle(leader.node.publish('gone', 1));
    await cluster.advance(H);
    const calls = listen(follower.node);
    await cluster.settle(follower.node.stop());
    await cluster.settle(leader.node.publish('new', 1));
    await cluster.settle(leader.node.remove('gone'));
    await cluster.settle(follower.node.start());
    await cluster.advance(2 * L);
    expect(calls).toEqual(['old=1@1', 'gone=1@1', 'new=1@1', 'gone gone']);
  });

  test('receives no change twice, even if the stored data is out of date', async () => {
    const { cluster, leader, followers } = await registryCluster();
    const [follower] = followers;
    follower.store.fold = () => {};
    const calls = listen(follower.node);
    for (const value of [1, 2, 3]) await cluster.settle(leader.node.publish('k', value));
    await cluster.settle(leader.node.remove('k'));
    await cluster.advance(H);
    await cluster.settle(follower.node.stop());
    await cluster.settle(follower.node.start());
    expect(follower.node.getDatum('k')).toBeNull();
    await cluster.advance(2 * L);
    await cluster.settle(leader.node.publish('k', 4));
    await cluster.advance(H);
    expect(calls).toEqual(['k=1@1', 'k=2@2', 'k=3@3', 'k gone', 'k=4@4']);
  });

  test('still receives a change that the node failed to save before the restart', async () => {
    const { cluster, leader, followers } = await registryCluster();
    const [follower] = followers;
    const calls = listen(follower.node);
    await cluster.settle(leader.node.publish('k', 1));
    await cluster.advance(H);
    follower.store.saveFault = { how: 'reject', cause: new Error('full') };
    await cluster.settle(leader.node.publish('k', 2));
    await cluster.advance(H);
    follower.store.saveFault = null;
    await cluster.settle(follower.node.start());
    await cluster.advance(2 * L);
    expect(calls).toEqual(['k=1@1', 'k=2@2']);
  });

  slowTest('misses no change, even if stop() interrupted the handling of a heartbeat', async () => {
    for (let steps = 0; steps < 25; steps++) {
      const cluster = new NodeCluster([A, B, C], { registry: true });
      const { node, transport } = cluster.peer(A);
      const calls = listen(node);
      await cluster.settle(node.start());
      void transport.receive?.(committing(), B);
      for (let step = 0; step < steps; step++) await null;
      await cluster.settle(node.stop());
      await cluster.settle(node.start());
      void transport.receive?.(committing(), B);
      await cluster.advance(1);
      expect([steps, ...calls]).toEqual([steps, 'k=1@1']);
      await cluster.settle(node.stop());
    }
  });

  /** Restarts `follower` after it has missed the removal of one key, and more writes than the history holds. */
  async function restartBehindHistory(cluster: NodeCluster, leader: RaftNode, follower: RaftNode) {
    await cluster.settle(leader.publish('gone', 1));
    await cluster.advance(H);
    await cluster.settle(follower.stop());
    await cluster.settle(leader.remove('gone'));
    for (let number = 0; number < 20; number++) await cluster.settle(leader.publish('k', number));
    await cluster.settle(follower.start());
  }

  test.each([true, false])(
    'receives only changed and removed keys after the node catches up from a snapshot (store compacts its log: %s)',
    async (compacts) => {
      const { cluster, leader, followers } = await registryCluster({ registry: { maxHistorySize: 500 } });
      const [follower] = followers;
      if (!compacts) follower.store.fold = () => {};
      const calls = listen(follower.node);
      await restartBehindHistory(cluster, leader.node, follower.node);
      await cluster.advance(2 * L);
      expect(cluster.sent(follower.ip, 'keys').length).toBeGreaterThan(0);
      expect(calls).toEqual(['gone=1@1', 'gone gone', 'k=19@21']);
    },
  );

  test.each([
    ['succeeded', (store: TestStore) => store.release()],
    ['failed', (store: TestStore) => store.fail(new Error('gone'))],
  ])(
    'receives each change in a snapshot exactly once, even if the node stopped during a snapshot save that later %s',
    async (_, end) => {
      const { cluster, leader, followers } = await registryCluster({ registry: { maxHistorySize: 500 } });
      const [follower] = followers;
      const calls = listen(follower.node);
      await restartBehindHistory(cluster, leader.node, follower.node);
      await cluster.until(() => cluster.sent(follower.ip, 'datums').length > 0);
      follower.store.hangs = true;
      await cluster.until(() => follower.node.getDatum('k') !== null);
      expect(calls).toEqual(['gone=1@1']);
      await cluster.settle(follower.node.stop());
      end(follower.store);
      await cluster.settle(follower.node.start());
      await cluster.advance(2 * L);
      await cluster.settle(leader.node.publish('k', 20));
      await cluster.advance(H);
      expect(calls).toEqual(['gone=1@1', 'gone gone', 'k=19@21', 'k=20@22']);
    },
  );

  slowTest('receives each change exactly once, even after a failed save', async () => {
    const { cluster, leader, followers } = await registryCluster();
    const [{ ip, node, store }] = followers;
    const calls = listen(node);
    await cluster.settle(leader.node.publish('k', 1));
    await cluster.advance(H);
    const heal = cluster.network.isolate(ip);
    await cluster.settle(leader.node.publish('k', 2));
    store.hangs = true;
    heal();
    await cluster.until(() => node.getDatum('k')?.value === 2);
    await cluster.settle(node.stop());
    store.fail(new Error('full'));
    for (const value of [3, 4]) await cluster.settle(leader.node.publish('k', value));
    await cluster.settle(node.start());
    const late = listen(node);
    await cluster.advance(2 * L);
    expect(calls).toEqual(['k=1@1', 'k=2@2', 'k=3@3', 'k=4@4']);
    expect(late).toEqual(['k=2@2', 'k=3@3', 'k=4@4']);
  });

  test('is told that every key was removed if all stores in the cluster were wiped', async () => {
    const cluster = new NodeCluster([A], { registry: true });
    const { node, store } = cluster.peer(A);
    await cluster.elect();
    for (const key of ['a', 'b', 'c']) await cluster.settle(node.publish(key, 1));
    const calls = listen(node);
    await cluster.settle(node.stop());
    store.state = null;
    store.kept = null;
    await cluster.settle(node.start());
    await cluster.until(() => node.isLeader());
    await cluster.settle(node.publish('b', 2));
    expect(calls.slice(3)).toEqual(['a gone', 'b gone', 'c gone', 'b=2@1']);
    expect(node.keys()).toEqual(['b']);
  });
});

describe('getDatum() and keys()', () => {
  /**
   * Stops a follower whose reads have already returned the value 2 for the key `k`. Then calls `spoil` to
   * modify the follower's store, and restarts the follower. Returns every distinct result of `getDatum()` and
   * `keys()` from the stop onward.
   */
  async function readsAcrossRestart(spoil: (store: TestStore) => void) {
    const { cluster, leader, followers } = await registryCluster({ registry: { maxHistorySize: 500 } });
    const [{ node, store }] = followers;
    store.fold = () => {};
    for (const value of [1, 2]) await cluster.settle(leader.node.publish('k', value));
    await cluster.advance(H);
    const shown = new Set<unknown>();
    const look = (): boolean => {
      shown.add(`${node.getDatum('k')?.value} ${node.keys()}`);
      return false;
    };
    await cluster.settle(node.stop());
    look();
    spoil(store);
    await cluster.settle(node.start());
    await cluster.world.until(look, 3 * L);
    await cluster.settle(leader.node.publish('k', 3));
    await cluster.world.until(look, H);
    return [...shown];
  }

  test.each<[string, (store: TestStore) => void]>([
    ['did not record that the data was committed', () => {}],
    [
      'lost everything',
      (store) => {
        store.kept = null;
        store.state = null;
      },
    ],
  ])('never go back to older data after a restart, even if the store %s', async (_, spoil) => {
    expect(await readsAcrossRestart(spoil)).toEqual(['2 k', '3 k']);
  });
});
