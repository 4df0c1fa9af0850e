import { RaftCore, RaftError, RaftNode } from 'raftbeat';
import { describe, expect, test, vi } from 'vitest';
import { Lifecycle } from '../../../src/runtime/lifecycle.ts';
import type { ExitSignals } from '../../../src/runtime/process/exit-signals.ts';
import { A, B, DEADLINE, H, L } from '../../support/constants.ts';
import { forbidUnhandledRejections, gate, outcome, settle } from '../../support/promises.ts';
import { EVERY_MINUTE, elected } from '../../support/schedules/service.ts';
import { LOSE } from '../../support/virtual/network.ts';
import { NodeCluster } from '../../support/virtual/node-cluster.ts';
import { beat } from '../../support/virtual/requests.ts';

forbidUnhandledRejections();

/** Asserts that the node has released all its resources. */
function expectClosed(cluster: NodeCluster, ip: string): void {
  const { host, store, transport } = cluster.peer(ip);
  expect({ isOpen: store.isOpen, isServing: transport.isServing, timers: host.timers }).toEqual({
    isOpen: false,
    isServing: false,
    timers: 0,
  });
}

describe('RaftNode.start()', () => {
  test('opens the store and starts the transport only once, even if it is called repeatedly', async () => {
    const cluster = new NodeCluster();
    const { node, store, transport } = cluster.peer(A);
    await Promise.all([node.start(), node.start()]);
    await node.start();
    expect([store.opens, transport.starts]).toEqual([1, 1]);
  });

  test.each(['reject', 'throw'] as const)(
    'rejects if the store fails to open, and can be retried (failure mode: %s)',
    async (how) => {
      const cluster = new NodeCluster([A]);
      const { node, store, transport } = cluster.peer(A);
      const cause = new RaftError('STORE_CORRUPT', 'broken');
      store.openFault = { how, cause };
      await expect(node.start()).rejects.toBe(cause);
      expect(transport.starts).toBe(0);
      expectClosed(cluster, A);
      await expect(node.resign()).rejects.toMatchObject({ code: 'NOT_RUNNING' });
      store.openFault = null;
      await node.start();
      await cluster.until(() => node.isLeader());
    },
  );

  test.each(['reject', 'throw'] as const)(
    'rejects and cleans up if the transport fails to start, and can be retried (failure mode: %s)',
    async (how) => {
      const cluster = new NodeCluster([A]);
      const { node, store, transport } = cluster.peer(A);
      const cause = new Error('the port is taken');
      transport.startFault = { how, cause };
      await expect(node.start()).rejects.toBe(cause);
      expect([store.closes, transport.stops]).toEqual([1, 1]);
      expectClosed(cluster, A);
      transport.startFault = null;
      await node.start();
      await cluster.until(() => node.isLeader());
    },
  );

  test('rejects with the original error if cleanup also fails', async () => {
    const { node, store, transport } = new NodeCluster([A]).peer(A);
    transport.startFault = { how: 'reject', cause: new Error('the port is taken') };
    transport.stopFault = { how: 'throw', cause: new Error('never started') };
    store.closeFault = { how: 'reject', cause: new Error('stuck') };
    await expect(node.start()).rejects.toThrow('the port is taken');
    expect([store.closes, transport.stops]).toEqual([1, 1]);
  });

  test('must be called before the node takes part in elections', async () => {
    const cluster = new NodeCluster([A]);
    await cluster.advance(10 * L);
    expect(cluster.node(A).isLeader()).toBe(false);
    expect(cluster.peer(A).store.opens).toBe(0);
  });

  test('waits for a pending stop() before it starts the node', async () => {
    const cluster = new NodeCluster([A]);
    const { node, store, transport } = cluster.peer(A);
    const closing = gate();
    await node.start();
    store.closeGate = closing.shut;
    const stopped = node.stop();
    const started = node.start();
    expect(await outcome(started)).toBe('pending');
    expect(store.opens).toBe(1);
    closing.open();
    await Promise.all([stopped, started]);
    expect([store.opens, transport.starts, transport.isServing]).toEqual([2, 2, true]);
    await cluster.until(() => node.isLeader());
  });

  test('starts the node only once when called repeatedly during a stop()', async () => {
    const { node, store, transport } = new NodeCluster([A]).peer(A);
    const serving = gate();
    transport.startGate = serving.shut;
    const calls = [node.stop(), node.start()];
    await settle();
    calls.push(node.start());
    await settle();
    serving.open();
    await Promise.all(calls);
    expect([store.opens, transport.starts]).toEqual([1, 1]);
  });

  test('when it overlaps with an earlier and a later stop() call, the node ends up stopped', async () => {
    const cluster = new NodeCluster([A]);
    const { node, store } = cluster.peer(A);
    const closing = gate();
    await node.start();
    store.closeGate = closing.shut;
    const calls = [node.stop(), node.start(), node.stop()];
    await settle();
    closing.open();
    await Promise.all(calls);
    await cluster.advance(L);
    expectClosed(cluster, A);
    expect(node.isLeader()).toBe(false);
  });

  test('succeeds even if a pending stop() fails', async () => {
    const cluster = new NodeCluster([A]);
    const { node, transport } = cluster.peer(A);
    transport.stopFault = { how: 'reject', cause: new Error('stuck') };
    const stopped = node.stop();
    const started = node.start();
    await expect(stopped).rejects.toThrow('stuck');
    await expect(started).resolves.toBe(undefined);
    await cluster.until(() => node.isLeader());
  });

  test('rejects if the node fails while the transport is starting', async () => {
    const cluster = new NodeCluster();
    const { node, store, transport, errors } = cluster.peer(A);
    const serving = gate();
    transport.startGate = serving.shut;
    store.saveFault = { how: 'reject', cause: new Error('full') };
    const started = node.start();
    started.catch(() => {});
    await settle();
    await cluster.network.receive(A, beat(B, 1));
    serving.open();
    await expect(started).rejects.toBeInstanceOf(RaftError);
    await settle();
    expectClosed(cluster, A);
    expect(errors.map(({ code }) => code)).toEqual(['STORE_FAILED']);
  });
});

describe('RaftNode.stop()', () => {
  test('closes the store and the transport only once, even if it is called concurrently or repeatedly', async () => {
    const cluster = new NodeCluster();
    const { node, store, transport } = cluster.peer(A);
    await node.start();
    await Promise.all([node.stop(), node.stop()]);
    expect([store.closes, transport.stops]).toEqual([1, 1]);
    await node.stop();
    expectClosed(cluster, A);
  });

  test('is safe before start()', async () => {
    const cluster = new NodeCluster([A]);
    const { node } = cluster.peer(A);
    await expect(node.stop()).resolves.toBeUndefined();
    expectClosed(cluster, A);
    await node.start();
    await cluster.until(() => node.isLeader());
    expect(node.metrics()).toMatchObject({ isRunning: true, isLeader: true, errors: {} });
  });

  test('waits for a pending start(), then closes the store and the transport', async () => {
    const cluster = new NodeCluster();
    const { node, store, transport } = cluster.peer(A);
    const opening = gate();
    store.openGate = opening.shut;
    const started = node.start();
    const stopped = node.stop();
    expect(await outcome(stopped)).toBe('pending');
    opening.open();
    await Promise.all([started, stopped]);
    expect([store.opens, store.closes, transport.starts, transport.stops]).toEqual([1, 1, 1, 1]);
    expectClosed(cluster, A);
  });

  test('succeeds even if a pending start() fails', async () => {
    const cluster = new NodeCluster();
    const { node, store } = cluster.peer(A);
    store.openFault = { how: 'reject', cause: new Error('broken') };
    const started = node.start();
    const stopped = node.stop();
    await expect(started).rejects.toThrow('broken');
    await stopped;
    expectClosed(cluster, A);
  });

  test('can be retried after a failure', async () => {
    const cluster = new NodeCluster([A]);
    const { node, transport } = cluster.peer(A);
    await node.start();
    transport.stopFault = { how: 'reject', cause: new Error('stuck') };
    await expect(node.stop()).rejects.toThrow('stuck');
    transport.stopFault = null;
    await expect(node.stop()).resolves.toBe(undefined);
    expect(transport.stops).toBe(2);
  });

  test.each(['reject', 'throw'] as const)(
    'closes both the store and the transport even if closing one of them fails (%s)',
    async (how) => {
      const cluster = new NodeCluster();
      const { node, store, transport } = cluster.peer(A);
      const cause = new Error('stuck');
      await node.start();
      transport.stopFault = { how, cause };
      await expect(node.stop()).rejects.toBe(cause);
      expect(store.closes).toBe(1);
      transport.stopFault = null;

      await node.start();
      store.closeFault = { how, cause };
      await expect(node.stop()).rejects.toBe(cause);
      expect(transport.stops).toBe(2);
      store.closeFault = null;

      await node.start();
      expect(transport.isServing).toBe(true);
    },
  );

  test("rejects with the transport's error if both the transport and the store fail", async () => {
    const { node, store, transport } = new NodeCluster().peer(A);
    await node.start();
    transport.stopFault = { how: 'reject', cause: new Error('of the transport') };
    store.closeFault = { how: 'reject', cause: new Error('of the store') };
    await expect(node.stop()).rejects.toThrow('of the transport');
  });

  test('transfers leadership well within an election timeout', async () => {
    const cluster = new NodeCluster();
    const { leader, followers } = await cluster.elect();
    await cluster.advance(2 * H);
    const stopped = leader.node.stop();
    const took = await cluster.until(() => followers.some(({ node }) => node.isLeader()));
    await stopped;
    expect(took).toBeLessThan(H);
    expectClosed(cluster, leader.ip);
  });

  test('makes isLeader() false synchronously', async () => {
    const cluster = new NodeCluster();
    const { leader } = await cluster.elect();
    void leader.node.stop();
    expect(leader.node.isLeader()).toBe(false);
  });

  test('finishes within one request timeout if no peer answers the leadership transfer', async () => {
    const cluster = new NodeCluster();
    const { leader } = await cluster.elect();
    cluster.network.treat((_from, _to, { type }) => (type === 'transfer' ? LOSE : null));
    const stopped = leader.node.stop();
    expect(await outcome(stopped)).toBe('pending');
    await cluster.advance(DEADLINE);
    expect(await outcome(stopped)).toBe('resolved');
    expectClosed(cluster, leader.ip);
  });

  test('is immediate on a follower, and does not affect the cluster', async () => {
    const cluster = new NodeCluster();
    const { leader, followers } = await cluster.elect();
    await followers[0].node.stop();
    expectClosed(cluster, followers[0].ip);
    await cluster.advance(10 * L);
    expect(cluster.leaders).toEqual([leader.ip]);
  });

  test('aborts in-flight requests and sends no more', async () => {
    const cluster = new NodeCluster();
    const { leader } = await cluster.elect();
    cluster.network.treat((_from, _to, { type }) => (type === 'beat' ? LOSE : null));
    await cluster.advance(2 * H);
    const open = cluster.sent(leader.ip, 'beat').filter(({ at }) => at > cluster.now - 2 * H);
    expect(open.length).toBeGreaterThan(0);
    expect(open.map(({ signal }) => signal.aborted)).not.toContain(true);
    const stopped = leader.node.stop();
    await cluster.until(() => !leader.transport.isServing);
    await stopped;
    expect(open.map(({ signal }) => signal.aborted)).not.toContain(false);
    const count = cluster.network.sent.filter(({ from }) => from === leader.ip).length;
    await cluster.advance(5 * L);
    expect(cluster.network.sent.filter(({ from }) => from === leader.ip)).toHaveLength(count);
    expect(leader.host.timers).toBe(0);
  });

  test('makes the node forget the leader and reject further requests', async () => {
    const cluster = new NodeCluster();
    const { leader, followers } = await cluster.elect();
    for (const { ip, node, transport } of [leader, followers[0]]) {
      const stopped = node.stop();
      await cluster.advance(DEADLINE);
      await stopped;
      expect([node.isLeader(), node.leader, node.fencingToken]).toEqual([false, null, null]);
      await expect(node.resign()).rejects.toMatchObject({ code: 'NOT_RUNNING' });
      expect(await transport.receive?.({ type: 'peer' }, 'test')).toMatchObject({ code: 'NOT_RUNNING' });
      expectClosed(cluster, ip);
    }
  });

  test('is called at the end of an `await using` block', async () => {
    const cluster = new NodeCluster();
    {
      await using node = cluster.node(A);
      await node.start();
      expect(cluster.peer(A).transport.isServing).toBe(true);
    }
    expectClosed(cluster, A);
  });
});

describe('a restarted node', () => {
  test('resumes from the stored term, and leads with a higher fencing token', async () => {
    const cluster = new NodeCluster([A]);
    const { node } = cluster.peer(A);
    const tokens: (number | null)[] = [];
    for (let round = 0; round < 3; round++) {
      await node.start();
      await cluster.until(() => node.isLeader());
      tokens.push(node.fencingToken);
      await node.stop();
    }
    expect(tokens).toEqual([1, 2, 3]);
  });

  test('rejoins its cluster and follows the leader', async () => {
    const cluster = new NodeCluster();
    const { leader, followers } = await cluster.elect();
    const { node } = followers[0];
    await node.stop();
    await cluster.advance(2 * L);
    await node.start();
    expect(node.leader).toBe(null);
    await cluster.advance(2 * H);
    expect(node.leader?.ip).toBe(leader.ip);
    expect(cluster.tooEarly).toEqual([]);
  });
});

test('a single-node cluster needs neither a transport nor a store', async () => {
  const cluster = new NodeCluster([A]);
  const node = new RaftNode({ ip: 'me', clock: cluster.world.host() });
  await node.start();
  await cluster.until(() => node.isLeader());
  expect(node.leader?.ip).toBe('me');
  await node.stop();
  expect(node.isLeader()).toBe(false);
});

describe('when start() is queued behind a pending stop()', () => {
  /** Calls start, stop and start again while the first start is still pending. */
  function restarting() {
    let isListening = false;
    const signals = { listen: () => (isListening = true), unlisten: () => (isListening = false) };
    const lifecycle = new Lifecycle(signals as unknown as ExitSignals);
    const [first, stop] = [gate(), gate()];
    const failing = lifecycle.start(async () => {
      await first.shut;
      throw new Error('too late');
    });
    const stopping = lifecycle.stop(() => stop.shut);
    const starting = lifecycle.start(() => new Promise(() => {}));
    return { lifecycle, first, stop, failing, stopping, starting, listens: () => isListening };
  }

  test('the start() stays queued even if an earlier start() fails', async () => {
    const { lifecycle, first, failing, starting, listens } = restarting();
    first.open();
    await expect(failing).rejects.toThrow('too late');
    expect([lifecycle.start(async () => {}) === starting, listens()]).toEqual([true, true]);
  });

  test('a second and a third stop() call return the same promise', async () => {
    const { lifecycle, stop, stopping } = restarting();
    const later = lifecycle.stop(() => new Promise(() => {}));
    stop.open();
    await stopping;
    expect(lifecycle.stop(async () => {}) === later).toBe(true);
  });

  test('a node failure does not cancel the queued start()', async () => {
    const { lifecycle, first, stop, failing, stopping, starting } = restarting();
    lifecycle.fail(() => Promise.reject(new Error('closed twice')));
    expect(lifecycle.start(async () => {})).toBe(starting);
    first.open();
    stop.open();
    await Promise.all([stopping, expect(failing).rejects.toThrow('too late')]);
    expect(lifecycle.start(async () => {})).toBe(starting);
  });

  test('the node still listens for exit signals after the stop() finishes', async () => {
    const { stop, stopping, listens } = restarting();
    stop.open();
    await stopping;
    expect(listens()).toBe(true);
  });
});

test('when the Raft core throws unexpectedly, the node stops and emits an INTERNAL error with the cause', async () => {
  const cluster = new NodeCluster();
  const { leader } = await cluster.elect();
  const cause = new TypeError('undefined is not a function');
  const tick = vi.spyOn(RaftCore.prototype, 'tick').mockImplementation(() => {
    throw cause;
  });
  await cluster.until(() => leader.errors.length > 0);
  tick.mockRestore();
  expect(leader.errors).toMatchObject([{ code: 'INTERNAL', cause }]);
  expect(leader.transport.isServing).toBe(false);
});

test('stop() warns that it waits for a scheduled run with runLeaseMs, and resolves when the result is stored', async () => {
  const service = await elected('nodes', { usesRecord: true });
  service.add({ ...EVERY_MINUTE, runLeaseMs: 8_000 }, (_, instance) => instance.work(6_000));
  const { control, process } = service.leader;
  await service.finish(control.runNow());
  await service.runTo(6);
  await service.finish(process.stop());
  expect(service.record.value).toContain('"succeeded"');
  expect(service.messages('STOP_DELAYED')).toEqual([expect.stringContaining('Set timeoutMs')]);
});
