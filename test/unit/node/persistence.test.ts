import { type PeerReply, RaftError } from 'raftbeat';
import { describe, expect, test, vi } from 'vitest';
import { A, B, C, H, L, LATENCY } from '../../support/constants.ts';
import { forbidUnhandledRejections, outcome, settle } from '../../support/promises.ts';
import { Deployment } from '../../support/virtual/deployment.ts';
import { NodeCluster, type Peer } from '../../support/virtual/node-cluster.ts';
import { beat, vote } from '../../support/virtual/requests.ts';

forbidUnhandledRejections();

/** Returns a node that is past its startup wait, and can therefore vote. Its peers are not running. */
async function voter(): Promise<{ readonly cluster: NodeCluster; readonly own: Peer }> {
  const cluster = new NodeCluster([{ ip: A, priority: 0 }, B, C]);
  const own = cluster.peer(A);
  await own.node.start();
  await cluster.advance(L);
  return { cluster, own };
}

describe('while a node waits for its store to finish a save,', () => {
  test('a candidate neither requests votes nor counts its own vote', async () => {
    const cluster = new NodeCluster();
    for (const { store } of cluster.peers) store.hangs = true;
    await cluster.start();
    await cluster.until(() => cluster.peers.some(({ store }) => store.asked.length > 0));
    const candidate = cluster.peers.find(({ store }) => store.asked.length > 0)!;
    expect(candidate.store.asked).toMatchObject([{ term: 1, voteFor: candidate.ip }]);
    await settle();
    expect(cluster.sent(candidate.ip, 'vote')).toEqual([]);
    candidate.store.release();
    await settle();
    expect(cluster.sent(candidate.ip, 'vote')).toHaveLength(2);
    expect(cluster.tooEarly).toEqual([]);
  });

  test('it does not become the leader, even in a single-node cluster', async () => {
    const cluster = new NodeCluster([A]);
    const { node, store, events } = cluster.peer(A);
    store.hangs = true;
    await node.start();
    await cluster.advance(4 * L);
    expect(store.asked).toEqual([{ term: 1, voteFor: A, promisedMs: 0 }]);
    expect([node.isLeader(), node.state]).toEqual([false, 'CANDIDATE']);
    expect(events).toEqual([]);
    store.release();
    await settle();
    expect(node.isLeader()).toBe(true);
    expect(events.at(-1)).toBe(`makeLeader ${A} 1`);
  });

  test('it sends no reply to a vote request', async () => {
    const { cluster, own } = await voter();
    own.store.hangs = true;
    const reply = cluster.network.receive(A, vote(B, 4));
    expect(await outcome(reply)).toBe('pending');
    expect(own.store.asked.at(-1)).toMatchObject({ term: 4, voteFor: B });
    own.store.release();
    expect(await reply).toMatchObject({ granted: true, term: 4, voteFor: B });
  });

  test('it delays a vote rejection that would reveal the unsaved term', async () => {
    const { cluster, own } = await voter();
    await cluster.network.receive(A, vote(B, 4));
    own.store.hangs = true;
    const granted = cluster.network.receive(A, vote(C, 5));
    const refused = cluster.network.receive(A, vote(B, 4));
    expect([await outcome(granted), await outcome(refused)]).toEqual(['pending', 'pending']);
    own.store.release();
    expect([await granted, await refused]).toMatchObject([
      { granted: true, term: 5, voteFor: C },
      { granted: false, term: 5, voteFor: C },
    ]);
  });

  test("it neither acknowledges a new leader's heartbeat nor announces that leader", async () => {
    const { cluster, own } = await voter();
    own.store.hangs = true;
    const reply = cluster.network.receive(A, beat(B, 4));
    const waiting = own.node.waitForLeader();
    expect(await outcome(reply)).toBe('pending');
    expect(await outcome(waiting)).toBe('pending');
    expect(own.store.asked.at(-1)).toEqual({ term: 4, voteFor: B, promisedMs: L });
    expect(own.events).toEqual([]);
    own.store.release();
    expect(await reply).toMatchObject({ term: 4, voteFor: B, requestTerm: 4, sentAt: 0 });
    expect(own.events).toEqual([`makeLeader ${B} 4`]);
    expect((await waiting).ip).toBe(B);
  });

  test('it does not acknowledge a heartbeat that announces a longer election timeout', async () => {
    const { cluster, own } = await voter();
    await cluster.network.receive(A, beat(B, 4));
    own.store.hangs = true;
    const reply = cluster.network.receive(A, { ...beat(B, 4), leaderTimeoutMs: 3 * L });
    expect(await outcome(reply)).toBe('pending');
    expect(own.store.asked.at(-1)).toEqual({ term: 4, voteFor: B, promisedMs: 3 * L });
    own.store.release();
    expect(await outcome(reply)).toBe('resolved');
  });

  test('incoming requests are queued, and are later processed in order', async () => {
    const { cluster, own } = await voter();
    own.store.hangs = true;
    const order: string[] = [];
    const replies = [
      cluster.network.receive(A, vote(B, 4)).then(() => order.push('vote')),
      cluster.network.receive(A, { type: 'peer' }).then(() => order.push('peer')),
      cluster.network.receive(A, { type: 'state' }).then(() => order.push('state')),
      cluster.network.receive(A, beat(B, 4)).then(() => order.push('beat')),
    ];
    await cluster.advance(L);
    expect(order).toEqual([]);
    own.store.release();
    await Promise.all(replies);
    expect(order).toEqual(['vote', 'peer', 'state', 'beat']);
  });

  test('no message reveals unsaved state, even during network partitions', async () => {
    const cluster = new NodeCluster();
    await cluster.elect();
    for (let round = 0; round < 6; round++) {
      const slow = cluster.peers[round % 3]!;
      slow.store.hangs = true;
      const heal = cluster.network.isolate(cluster.leaders[0] ?? A);
      await cluster.advance(2.5 * L);
      heal();
      await cluster.advance(H);
      slow.store.release();
      await cluster.until(() => cluster.leaders.length === 1);
    }
    expect(cluster.tooEarly).toEqual([]);
  });

  test("a deposed leader aborts its job's signal without waiting for the save", async () => {
    const cluster = new NodeCluster();
    const { leader, followers } = await cluster.elect();
    const { signal } = await leader.node.elect();
    // Reading `signal.aborted` would check the lease, and abort the signal by itself.
    const onAbort = vi.fn();
    signal.addEventListener('abort', onAbort);
    leader.store.hangs = true;
    void cluster.network.receive(leader.ip, beat(followers[0].ip, 4));
    await settle();
    expect(onAbort).toHaveBeenCalledOnce();
  });

  test('it starts no second save', async () => {
    const { cluster, own } = await voter();
    own.store.hangs = true;
    void cluster.network.receive(A, vote(B, 4));
    void cluster.network.receive(A, vote(C, 5));
    void cluster.network.receive(A, beat(C, 6));
    await settle();
    expect(own.store.asked).toHaveLength(1);
    own.store.release();
    await settle();
    expect(own.store.asked.map(({ term }) => term)).toEqual([4, 5, 6]);
  });
});

describe('when a save to the store fails', () => {
  test.each(['reject', 'throw'] as const)(
    'the node stops and emits an error (failure mode: %s)',
    async (how) => {
      const { cluster, own } = await voter();
      const cause = new Error('the disk is full');
      own.store.saveFault = { how, cause };
      const reply = await cluster.network.receive(A, vote(B, 4));
      expect(reply).toMatchObject({ code: 'STORE_FAILED' });
      expect(reply).not.toHaveProperty('granted');
      expect(own.errors).toMatchObject([{ code: 'STORE_FAILED', cause }]);
      await settle();
      expect([own.node.isLeader(), own.transport.isServing, own.store.isOpen, own.host.timers]).toEqual([
        false,
        false,
        false,
        0,
      ]);
      await expect(own.node.resign()).rejects.toMatchObject({ code: 'NOT_RUNNING' });
      expect(await own.transport.receive?.(vote(B, 4), 'test')).toMatchObject({ code: 'NOT_RUNNING' });
    },
  );

  test('if the store rejected with a RaftError, the node emits that error unchanged', async () => {
    const { cluster, own } = await voter();
    const cause = new RaftError('STORE_CORRUPT', 'it holds something else');
    own.store.saveFault = { how: 'reject', cause };
    expect(await cluster.network.receive(A, vote(B, 4))).toMatchObject({ code: 'STORE_CORRUPT' });
    expect(own.errors).toEqual([cause]);
    expect(own.errors[0]).toBe(cause);
  });

  test('the node emits STORE_FAILED even if the thrown value is unprintable', async () => {
    const { cluster, own } = await voter();
    own.store.saveFault = { how: 'reject', cause: Object.create(null) };
    expect(await cluster.network.receive(A, vote(B, 4))).toMatchObject({ code: 'STORE_FAILED' });
    expect(own.errors).toMatchObject([{ code: 'STORE_FAILED' }]);
  });

  test('the node rejects queued requests and sends no queued messages', async () => {
    const cluster = new NodeCluster();
    for (const { store } of cluster.peers) store.hangs = true;
    await cluster.start();
    await cluster.until(() => cluster.peers.some(({ store }) => store.asked.length > 0));
    const candidate = cluster.peers.find(({ store }) => store.asked.length > 0)!;
    const later = cluster.network.receive(candidate.ip, { type: 'peer' });
    const sent = cluster.network.sent.length;
    candidate.store.fail(new Error('the disk is full'));
    expect(await later).toMatchObject({ code: 'NOT_RUNNING' });
    await settle();
    expect(cluster.network.sent.length).toBe(sent);
    expect(candidate.node.state).not.toBe('LEADER');
    expect(candidate.errors).toMatchObject([{ code: 'STORE_FAILED' }]);
    expect(candidate.transport.isServing).toBe(false);
  });

  test("a follower that cannot save a new leader's term does not announce that leader", async () => {
    const { cluster, own } = await voter();
    const waiting = own.node.waitForLeader();
    waiting.catch(() => {});
    own.store.saveFault = { how: 'reject', cause: new Error('full') };
    await cluster.network.receive(A, beat(B, 4));
    await settle();
    expect(own.node.leader).toBe(null);
    expect(own.events).toEqual([]);
    await expect(waiting).rejects.toMatchObject({ code: 'STORE_FAILED' });
  });

  test('a follower that was switching to a new leader still emits leaderLost for the old one', async () => {
    const cluster = new NodeCluster();
    const { leader, followers } = await cluster.elect();
    const [own, other] = followers;
    own.store.saveFault = { how: 'reject', cause: new Error('full') };
    await cluster.network.receive(own.ip, beat(other.ip, 4));
    await settle();
    expect(own.events.at(-1)).toBe(`leaderLost ${leader.ip} 1`);
  });

  test('a leader steps down and emits leaderLost', async () => {
    const cluster = new NodeCluster();
    const { leader, followers } = await cluster.elect();
    leader.store.saveFault = { how: 'reject', cause: new Error('full') };
    await cluster.network.receive(leader.ip, beat(followers[0].ip, 4));
    await settle();
    expect([leader.node.isLeader(), leader.node.leader]).toEqual([false, null]);
    expect(leader.events).toContain(`leaderLost ${leader.ip} 1`);
    expect(leader.events).not.toContain(`makeLeader ${followers[0].ip} 4`);
    await cluster.until(() => cluster.leaders.length === 1);
  });

  test('the node can still be stopped and restarted', async () => {
    const { cluster, own } = await voter();
    own.store.saveFault = { how: 'reject', cause: new Error('full') };
    await cluster.network.receive(A, vote(B, 4));
    await own.node.stop();
    own.store.saveFault = null;
    await own.node.start();
    expect(await cluster.network.receive(A, { type: 'peer' })).toMatchObject({ ip: A, term: 0 });
    await cluster.advance(L);
    expect(await cluster.network.receive(A, vote(B, 4))).toMatchObject({ granted: true });
  });

  test('the node keeps running if it was restarted while that save was pending', async () => {
    const cluster = new NodeCluster([A], { registry: true });
    const { node, store, errors } = cluster.peer(A);
    await cluster.elect();
    store.hangs = true;
    node.publish('k', 1).catch(() => {});
    await settle();
    const stopped = node.stop();
    const started = node.start();
    store.fail(new Error('full'));
    await Promise.all([stopped, started]);
    await node.start();
    expect([store.opens, store.closes, errors.map(({ code }) => code)]).toEqual([2, 1, ['STORE_FAILED']]);
    await cluster.until(() => node.isLeader());
    await node.stop();
    expect(store.isOpen).toBe(false);
  });

  test('an error listener can restart the node', async () => {
    const { cluster, own } = await voter();
    own.store.saveFault = { how: 'reject', cause: new Error('full') };
    let started: Promise<void> | null = null;
    own.node.once('error', () => {
      own.store.saveFault = null;
      started = own.node.start();
    });
    await cluster.network.receive(A, vote(B, 4));
    await started;
    await settle();
    expect([own.store.opens, own.transport.isServing, own.store.isOpen]).toEqual([2, true, true]);
    expect(await cluster.network.receive(A, { type: 'peer' })).toMatchObject({ ip: A });
  });

  test('the node shuts down without an unhandled rejection, even if closing the store and transport also fails', async () => {
    const { cluster, own } = await voter();
    own.store.saveFault = { how: 'reject', cause: new Error('full') };
    own.store.closeFault = { how: 'throw', cause: new Error('stuck') };
    own.transport.stopFault = { how: 'throw', cause: new Error('stuck') };
    await cluster.network.receive(A, vote(B, 4));
    await settle();
    expect([own.store.closes, own.transport.stops]).toEqual([1, 1]);
    expect(own.errors).toHaveLength(1);
  });
});

describe('when a save to the store hangs', () => {
  test('isLeader() and stop() still return', async () => {
    const cluster = new NodeCluster();
    const { leader, followers } = await cluster.elect();
    leader.store.hangs = true;
    const reply = cluster.network.receive(leader.ip, beat(followers[0].ip, 4));
    reply.catch(() => {});
    const waiting = cluster.network.receive(leader.ip, { type: 'peer' });
    await settle();
    expect(leader.node.isLeader()).toBe(false);
    await leader.node.stop();
    expect(await waiting).toMatchObject({ code: 'NOT_RUNNING' });
    expect([leader.transport.isServing, leader.store.isOpen, leader.host.timers]).toEqual([false, false, 0]);
  });

  test('stop() rejects the requests that are waiting for the save', async () => {
    const { cluster, own } = await voter();
    own.store.hangs = true;
    const reply = cluster.network.receive(A, vote(B, 4));
    await settle();
    await own.node.stop();
    expect(await outcome(reply)).toBe('resolved');
    expect(await reply).toMatchObject({ code: 'NOT_RUNNING' });
  });

  test('the node queues 1,000 requests and rejects further requests with BUSY', async () => {
    const { cluster, own } = await voter();
    own.store.hangs = true;
    const first = cluster.network.receive(A, vote(B, 4));
    const waiting = Array.from({ length: 1_000 }, () => cluster.network.receive(A, { type: 'peer' }));
    await settle();
    expect(await outcome(Promise.race(waiting))).toBe('pending');
    expect(await cluster.network.receive(A, { type: 'peer' })).toMatchObject({ code: 'BUSY' });
    expect(await cluster.network.receive(A, beat(B, 4))).toMatchObject({ code: 'BUSY' });
    own.store.release();
    expect(await first).toMatchObject({ granted: true });
    const replies = (await Promise.all(waiting)) as PeerReply[];
    expect(new Set(replies.map(({ term }) => term))).toEqual(new Set([4]));
    expect(await cluster.network.receive(A, { type: 'peer' })).toMatchObject({ ip: A });
  });

  test('if the stalled node is the leader, another node is elected', async () => {
    const cluster = new NodeCluster();
    const { leader } = await cluster.elect();
    leader.store.hangs = true;
    void cluster.network.receive(leader.ip, beat(B === leader.ip ? C : B, 4));
    await cluster.until(() => cluster.leaders.length === 1 && cluster.leaders[0] !== leader.ip);
    expect(cluster.tooEarly).toEqual([]);
  });

  test('a stopped node emits no events when the save finally completes', async () => {
    const { cluster, own } = await voter();
    own.store.hangs = true;
    const reply = cluster.network.receive(A, beat(B, 4));
    await settle();
    await own.node.stop();
    own.store.release();
    expect(await reply).toMatchObject({ code: 'NOT_RUNNING' });
    expect([own.node.leader, own.events, own.errors]).toEqual([null, [], []]);
  });

  test('a stopped node does not become the leader when the save finally completes', async () => {
    const cluster = new NodeCluster([A]);
    const { node, store, events } = cluster.peer(A);
    store.hangs = true;
    await node.start();
    await cluster.until(() => store.asked.length > 0);
    await node.stop();
    store.release();
    await settle();
    expect([node.isLeader(), node.leader, events]).toEqual([false, null, []]);
  });

  test('a stopped node emits no error when the save finally fails', async () => {
    const { cluster, own } = await voter();
    own.store.hangs = true;
    const reply = cluster.network.receive(A, beat(B, 4));
    await settle();
    await own.node.stop();
    own.store.fail(new Error('closed'));
    await settle();
    expect([own.node.leader, own.events, own.errors]).toEqual([null, [], []]);
    expect(await reply).toHaveProperty('code');
  });

  test.each([
    ['completes', (own: Peer) => own.store.release()],
    ['fails', (own: Peer) => own.store.fail(new Error('closed'))],
  ])('a restarted node is unaffected if the old save later %s', async (_, end) => {
    const { cluster, own } = await voter();
    own.store.hangs = true;
    void cluster.network.receive(A, beat(B, 4));
    await settle();
    await own.node.stop();
    await own.node.start();
    end(own);
    await settle();
    expect([own.node.leader, own.events, own.errors]).toEqual([null, [], []]);
    expect([own.transport.isServing, own.store.isOpen]).toEqual([true, true]);
    expect(await cluster.network.receive(A, { type: 'peer' })).toMatchObject({ ip: A });
  });
});

test('a node starts from its stored state', async () => {
  const cluster = new NodeCluster([A, B, C], { stored: { term: 41, voteFor: B, promisedMs: 3 * L } });
  await cluster.start();
  expect(await cluster.network.receive(A, { type: 'peer' })).toMatchObject({
    term: 41,
    voteFor: B,
    empty: false,
  });
  await cluster.advance(3 * L - LATENCY);
  expect(cluster.network.sent).toEqual([]);
  await cluster.until(() => cluster.leaders.length === 1);
  expect(cluster.node(cluster.leaders[0]!).fencingToken).toBe(42);
});

test('a node starts with a stored registry that is too large to copy in one step', async () => {
  const cluster = new Deployment({ members: [A], registry: true }).keepStores();
  await cluster.start([A]);
  const node = cluster.node(await cluster.leader());
  await cluster.settle(Promise.all(Array.from({ length: 2_500 }, (_, key) => node.publish(`k${key}`, key))));
  await cluster.settle(node.publish('last', 1));
  await cluster.start([A]);
  expect(cluster.node(await cluster.leader()).keys()).toHaveLength(2_501);
});
