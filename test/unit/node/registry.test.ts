import { describe, expect, test } from 'vitest';
import { MESSAGE_FRAME_BYTES } from '../../../src/wire/limits.ts';
import { A, B, C, H, L } from '../../support/constants.ts';
import { forbidUnhandledRejections, outcome, settle } from '../../support/promises.ts';
import { HOLD, LOSE } from '../../support/virtual/network.ts';
import { NodeCluster, registryCluster } from '../../support/virtual/node-cluster.ts';

forbidUnhandledRejections();

describe('publish()', () => {
  test.each(['leader', 'follower'])(
    'called on the %s resolves when a quorum has the write, and the write then reaches every node',
    async (role) => {
      const { cluster, leader, followers } = await registryCluster();
      const { node } = role === 'leader' ? leader : followers[0];
      expect(await cluster.resultOf(node.publish('k', { a: [1, null] }))).toEqual({
        key: 'k',
        timestamp: 1,
        revision: { term: 1, seq: 2 },
      });
      await cluster.advance(H);
      for (const peer of cluster.peers) {
        expect(peer.node.getDatum('k')).toEqual({
          key: 'k',
          value: { a: [1, null] },
          timestamp: 1,
          revision: { term: 1, seq: 2 },
        });
      }
      expect(cluster.tooEarly).toEqual([]);
    },
  );

  test.each([
    { who: 'both followers', hang: [false, true, true] },
    { who: 'the leader and a follower', hang: [true, true, false] },
  ])('stays pending while the stores of $who are hung', async ({ hang }) => {
    const { cluster, leader, followers } = await registryCluster();
    const hanging = [leader, ...followers].filter((_, at) => hang[at]);
    for (const { store } of hanging) store.hangs = true;
    const published = leader.node.publish('k', 1);
    await cluster.advance(H / 2);
    expect(await outcome(published)).toBe('pending');
    expect(cluster.peers.map(({ node }) => node.getDatum('k'))).toEqual([null, null, null]);
    for (const { store } of hanging) store.release();
    expect(await cluster.resultOf(published)).toMatchObject({ timestamp: 1 });
  });

  test('batches concurrent writes into one save', async () => {
    const { cluster, leader } = await registryCluster();
    const { length } = leader.store.asked;
    const all = Promise.all(Array.from({ length: 20 }, (_, at) => leader.node.publish(`k${at}`, at)));
    await cluster.resultOf(all);
    expect(leader.store.asked.length - length).toBe(1);
  });

  test.each(['', 'raftbeat:members', undefined, 7])('rejects the key %j with BAD_REQUEST', async (key) => {
    const { cluster, leader } = await registryCluster();
    expect(await cluster.resultOf(leader.node.publish(key as string, 1))).toBe('BAD_REQUEST');
    expect(await cluster.resultOf(leader.node.remove(key as string))).toBe('BAD_REQUEST');
  });

  test('accepts a key that contains the reserved prefix `raftbeat:` but does not start with it', async () => {
    const { cluster, leader } = await registryCluster();
    expect(await cluster.resultOf(leader.node.publish('of-raftbeat:', 1))).toMatchObject({ timestamp: 1 });
  });

  test('rejects reserved and empty keys even when another node forwards the write', async () => {
    const { cluster, leader } = await registryCluster();
    for (const key of ['raftbeat:members', '']) {
      const request = { type: 'writes', process: 1, term: 1, writes: [{ number: 1, key, value: '1' }] };
      expect(await cluster.resultOf(cluster.network.receive(leader.ip, request))).toMatchObject({
        code: 'BAD_REQUEST',
      });
    }
  });

  test.each([
    { what: 'undefined', value: undefined },
    { what: 'a function', value: () => 1 },
    { what: 'a bigint', value: 1n },
  ])('rejects $what with BAD_REQUEST, because it is not JSON-serializable', async ({ value }) => {
    const { cluster, leader } = await registryCluster();
    expect(await cluster.resultOf(leader.node.publish('k', value))).toBe('BAD_REQUEST');
  });

  test('explains why a value cannot be serialized', async () => {
    const { leader } = await registryCluster();
    const cause = new Error('no text');
    const value = {
      toJSON: () => {
        throw cause;
      },
    };
    await expect(leader.node.publish('k', value)).rejects.toMatchObject({ code: 'BAD_REQUEST', cause });
  });

  test.each([-1, 1.5, Number.NaN, '1'])('rejects ifTimestamp %j with BAD_REQUEST', async (ifTimestamp) => {
    const { cluster, leader } = await registryCluster();
    expect(await cluster.resultOf(leader.node.publish('k', 1, { ifTimestamp: ifTimestamp as number }))).toBe(
      'BAD_REQUEST',
    );
  });

  test('rejects a large value with too many property names, on both the leader and a follower', async () => {
    const { cluster, leader, followers } = await registryCluster({ registry: { maxValueLength: 1_000_000 } });
    const named = (count: number) =>
      Object.fromEntries(Array.from({ length: count }, (_, at) => [`n${at}`, 1]));
    for (const { node } of [leader, followers[0]]) {
      await expect(node.publish('k', named(30_000))).rejects.toMatchObject({
        code: 'TOO_LARGE',
        message: expect.stringContaining('too many property names'),
      });
      expect(await cluster.resultOf(node.publish('k', named(15_000)))).toMatchObject({ key: 'k' });
    }
  });

  test.each([
    ['x', 993],
    ['€', 331],
    ['"', 248],
  ])(
    "rejects a value that exceeds the transport's byte limit (a string of repeated %s)",
    async (letter, most) => {
      const cluster = new NodeCluster([A], { registry: true });
      Object.assign(cluster.peer(A).transport, { maxRequestBytes: MESSAGE_FRAME_BYTES + 1_000 });
      const { node } = (await cluster.elect()).leader;
      expect(await cluster.resultOf(node.publish('k', letter.repeat(most)))).toMatchObject({ key: 'k' });
      expect(await cluster.resultOf(node.publish('k', letter.repeat(most + 1)))).toBe('TOO_LARGE');
    },
  );

  test('rejects an oversized key or value with TOO_LARGE, on both a follower and the leader', async () => {
    const { cluster, leader, followers } = await registryCluster({
      registry: { maxKeyLength: 5, maxValueLength: 10 },
    });
    for (const { node } of [leader, followers[0]]) {
      expect(await cluster.resultOf(node.publish('123456', 1))).toBe('TOO_LARGE');
      expect(await cluster.resultOf(node.publish('k', '123456789'))).toBe('TOO_LARGE');
      expect(await cluster.resultOf(node.publish('12345', '12345678'))).toMatchObject({ key: '12345' });
    }
    // The follower rejected the oversized writes itself, so it forwarded only the valid one.
    expect(cluster.sent(followers[0].ip, 'writes')).toHaveLength(1);
    const writes = ['123456', 'k'].map((key, at) => ({ number: at + 1, key, value: '1' }));
    const request = { type: 'writes', process: 1, term: 1, writes };
    expect(await cluster.resultOf(cluster.network.receive(leader.ip, request))).toMatchObject({
      outcomes: [{ code: 'TOO_LARGE' }, { timestamp: 1 }],
    });
  });

  test.each([
    ['key is 6 characters long; the limit is 5', '123456', 1],
    ['value is 902 characters long as JSON; the limit is 900', 'k', 'x'.repeat(900)],
    ["key and value need 1207 bytes, which exceeds the transport's limit of 1000", 'k', '€'.repeat(400)],
  ])('names the exceeded limit: %s', async (message, key, value) => {
    const cluster = new NodeCluster([A], { registry: { maxKeyLength: 5, maxValueLength: 900 } });
    Object.assign(cluster.peer(A).transport, { maxRequestBytes: MESSAGE_FRAME_BYTES + 1_000 });
    const { node } = (await cluster.elect()).leader;
    await expect(node.publish(key, value)).rejects.toMatchObject({ code: 'TOO_LARGE', message });
  });

  test.each(['leader', 'follower'])(
    'rejects a failed compare-and-swap with CONFLICT on the %s',
    async (role) => {
      const { cluster, leader, followers } = await registryCluster();
      const { node } = role === 'leader' ? leader : followers[0];
      await cluster.resultOf(node.publish('k', 1, { ifTimestamp: 0 }));
      expect(await cluster.resultOf(node.publish('k', 2, { ifTimestamp: 0 }))).toBe('CONFLICT');
      expect(await cluster.resultOf(node.publish('k', 2, { ifTimestamp: 1 }))).toMatchObject({
        timestamp: 2,
      });
      expect(await cluster.resultOf(node.remove('k', { ifTimestamp: 1 }))).toBe('CONFLICT');
    },
  );

  test('rejects with BUSY when too much data is uncommitted', async () => {
    const { cluster, leader } = await registryCluster({ registry: { maxTailSize: 500 } });
    cluster.network.treatType('beat', () => LOSE);
    const outcomes = Array.from({ length: 10 }, (_, at) => leader.node.publish(`k${at}`, 'x'.repeat(100)));
    const codes = await Promise.all(outcomes.map((promise) => cluster.resultOf(promise)));
    expect(new Set(codes)).toEqual(new Set(['OUTCOME_UNKNOWN', 'BUSY']));
  });

  test('rejects a write that would grow the registry beyond maxDataSize', async () => {
    const { cluster, leader } = await registryCluster({ registry: { maxDataSize: 3_000 } });
    const { node } = leader;
    const warnings: string[] = [];
    node.on('warning', ({ code }) => warnings.push(code));
    const value = 'x'.repeat(800);
    await cluster.resultOf(node.publish('a', value));
    expect(warnings).toEqual([]);
    await cluster.resultOf(node.publish('b', value));
    await cluster.resultOf(node.publish('c', value));
    expect(warnings).toEqual(['LARGE_REGISTRY']);
    await expect(Promise.race([node.publish('d', value), cluster.advance(L)])).rejects.toMatchObject({
      code: 'TOO_LARGE',
      message: expect.stringMatching(/registry\.maxDataSize.*3000 characters/),
    });
    expect(await cluster.resultOf(node.publish('a', `${value}${value}`))).toBe('TOO_LARGE');
    expect(await cluster.resultOf(node.publish('a', value.toUpperCase()))).toMatchObject({ timestamp: 2 });
    expect(await cluster.resultOf(node.remove('b'))).toBe(true);
    expect(await cluster.resultOf(node.publish('d', value))).toMatchObject({ key: 'd' });
  });

  test('rejects with NO_LEADER if there is no leader', async () => {
    const { cluster, followers } = await registryCluster();
    const [follower] = followers;
    cluster.network.isolate(follower.ip);
    await cluster.until(() => follower.node.leader === null);
    expect(await cluster.resultOf(follower.node.publish('k', 1))).toBe('NO_LEADER');
    expect(await cluster.resultOf(follower.node.readDatum('k'))).toBe('NO_LEADER');
  });

  test('rejects with OUTCOME_UNKNOWN if the leader loses its quorum', async () => {
    const { cluster, leader } = await registryCluster();
    cluster.network.isolate(leader.ip);
    expect(await cluster.resultOf(leader.node.publish('k', 1))).toBe('OUTCOME_UNKNOWN');
  });

  test('rejects with OUTCOME_UNKNOWN if the leader is stopped before the write commits', async () => {
    const { cluster, leader } = await registryCluster();
    cluster.network.treatType('beat', () => LOSE);
    const published = leader.node.publish('k', 1);
    await settle();
    const stopped = leader.node.stop();
    expect(await cluster.resultOf(published)).toBe('OUTCOME_UNKNOWN');
    await cluster.resultOf(stopped);
  });

  test('saves each write on the leader without waiting for earlier writes to commit', async () => {
    const { cluster, leader } = await registryCluster();
    const release = cluster.network.treatType('beat', () => HOLD);
    const { length } = leader.store.asked;
    const writes: Promise<unknown>[] = [];
    for (const key of ['a', 'b', 'c', 'd']) {
      writes.push(leader.node.publish(key, 1));
      await settle();
    }
    expect(leader.store.asked.length - length).toBe(4);
    release();
    cluster.network.release();
    for (const write of writes) expect(await cluster.resultOf(write)).toMatchObject({ timestamp: 1 });
  });

  test('rejects with NOT_RUNNING on a stopped node', async () => {
    const cluster = new NodeCluster([A, B, C], { registry: true });
    const { node } = cluster.peer(A);
    expect(await cluster.resultOf(node.publish('k', 1))).toBe('NOT_RUNNING');
    expect(await cluster.resultOf(node.remove('k'))).toBe('NOT_RUNNING');
    expect(await cluster.resultOf(node.readDatum('k'))).toBe('NOT_RUNNING');
    expect([node.getDatum('k'), node.keys()]).toEqual([null, []]);
  });

  test('rejects with UNSUPPORTED without a registry', async () => {
    const { cluster, leader } = await registryCluster({ registry: false });
    expect(await cluster.resultOf(leader.node.publish('k', 1))).toBe('UNSUPPORTED');
    expect(await cluster.resultOf(leader.node.readDatum('k'))).toBe('UNSUPPORTED');
  });

  test('is rejected with UNSUPPORTED when it is forwarded to a node without a registry', async () => {
    const { cluster, leader } = await registryCluster({ registry: false });
    const writes = [{ number: 1, key: 'k', value: '1' }];
    const unsupported = { code: 'UNSUPPORTED' };
    expect(
      await cluster.resultOf(
        cluster.network.receive(leader.ip, { type: 'writes', process: 1, term: 1, writes }),
      ),
    ).toMatchObject({ outcomes: [unsupported] });
    for (const request of [
      { type: 'read', key: 'k' },
      { type: 'keys', from: 0 },
    ])
      expect(await cluster.resultOf(cluster.network.receive(leader.ip, request))).toMatchObject(unsupported);
  });

  test('rejects with OUTCOME_UNKNOWN if the leader fails to save the write', async () => {
    // The test also needs a read that is still pending when the save fails. Enable `releaseOnDisconnect`,
    // because it makes a read wait until other nodes have replied.
    const { cluster, leader } = await registryCluster({ releaseOnDisconnect: true });
    const read = leader.node.readDatum('k');
    read.catch(() => {});
    leader.store.saveFault = { how: 'reject', cause: new Error('full') };
    expect(await cluster.resultOf(leader.node.publish('k', 1))).toBe('OUTCOME_UNKNOWN');
    expect(await cluster.resultOf(read)).toBe('NOT_RUNNING');
    await settle();
    expect(leader.errors.map(({ code }) => code)).toEqual(['STORE_FAILED']);
  });
});

describe('remove()', () => {
  test('returns whether the key existed', async () => {
    const { cluster, leader, followers } = await registryCluster();
    await cluster.resultOf(leader.node.publish('k', 1));
    expect(await cluster.resultOf(followers[0].node.remove('k'))).toBe(true);
    expect(await cluster.resultOf(leader.node.remove('k'))).toBe(false);
    await cluster.advance(H);
    expect(cluster.peers.map(({ node }) => node.keys())).toEqual([[], [], []]);
  });
});

describe('registry reads:', () => {
  test('readDatum reflects acknowledged writes on every node, even on a node where getDatum is stale', async () => {
    const { cluster, leader, followers } = await registryCluster();
    const [follower] = followers;
    const heal = cluster.network.treatType('beat', (_from, to) => (to === follower.ip ? LOSE : null));
    await cluster.resultOf(leader.node.publish('k', 'v'));
    expect(follower.node.getDatum('k')).toBeNull();
    expect(await cluster.resultOf(follower.node.readDatum('k'))).toMatchObject({
      key: 'k',
      value: 'v',
      timestamp: 1,
    });
    expect(await cluster.resultOf(follower.node.readDatum('none'))).toBeNull();
    heal();
    await cluster.advance(2 * H);
    expect(follower.node.getDatum('k')).toMatchObject({ value: 'v' });
  });

  test('readDatum rejects on a leader whose lease has expired', async () => {
    const { cluster, leader } = await registryCluster();
    leader.host.stall();
    await cluster.advance(2 * L);
    leader.host.resume();
    expect(['NOT_LEADER', 'NO_LEADER']).toContain(await cluster.resultOf(leader.node.readDatum('k')));
  });

  test('readDatum rejects with TIMEOUT if the leader does not respond', async () => {
    const { cluster, followers } = await registryCluster();
    cluster.network.treatType('read', () => LOSE);
    expect(await cluster.resultOf(followers[0].node.readDatum('k'))).toBe('TIMEOUT');
  });

  test.each([
    ['is not a string', undefined, 'BAD_REQUEST', /^key must be a string/],
    ["exceeds the transport's limit", '€'.repeat(1_000), 'TOO_LARGE', /^key needs 3002 bytes/],
  ])(
    'readDatum on a follower rejects a key that %s, without forwarding it',
    async (_, key, code, message) => {
      const { cluster, followers } = await registryCluster();
      const [{ ip, node, transport }] = followers;
      Object.assign(transport, { maxRequestBytes: 3_000 });
      await expect(node.readDatum(key as string)).rejects.toMatchObject({
        code,
        message: expect.stringMatching(message),
      });
      expect(cluster.sent(ip, 'read')).toEqual([]);
    },
  );

  test('keys() is sorted and can filter by prefix', async () => {
    const { cluster, leader } = await registryCluster();
    for (const key of ['b/2', 'a/1', 'b/1']) await cluster.resultOf(leader.node.publish(key, 1));
    expect([leader.node.keys(), leader.node.keys('b/')]).toEqual([
      ['a/1', 'b/1', 'b/2'],
      ['b/1', 'b/2'],
    ]);
  });

  test('each caller gets its own copy of the value', async () => {
    const { cluster, leader } = await registryCluster();
    const value = { list: [1] };
    await cluster.resultOf(leader.node.publish('k', value));
    value.list.push(2);
    const seen = leader.node.getDatum('k')?.value as typeof value;
    seen.list.push(3);
    expect(leader.node.getDatum('k')?.value).toEqual({ list: [1] });
  });
});

describe('with a registry,', () => {
  test('every store learns of committed writes, so that it can compact its log', async () => {
    const { cluster, leader } = await registryCluster();
    await cluster.settle(leader.node.publish('k', 1));
    await cluster.advance(2 * H);
    expect(cluster.peers.map(({ store }) => store.kept?.copy().tail)).toEqual([[], [], []]);
  });

  test('acknowledged writes survive a full cluster restart', async () => {
    const { cluster, leader } = await registryCluster();
    for (let at = 0; at < 5; at++) await cluster.resultOf(leader.node.publish(`k${at}`, at));
    await cluster.resultOf(Promise.all(cluster.peers.map(({ node }) => node.stop())));
    expect(leader.node.getDatum('k1')).toMatchObject({ value: 1 });
    await cluster.elect();
    await cluster.advance(L);
    for (const { node } of cluster.peers) expect(node.keys()).toHaveLength(5);
  });
});

describe('sendBeatOnly', () => {
  test('omits registry data from heartbeats while nothing is written, but still allows reads and writes', async () => {
    const { cluster, leader, followers } = await registryCluster({ sendBeatOnly: true });
    await cluster.advance(L);
    expect(await cluster.resultOf(followers[0].node.readDatum('k'))).toBeNull();
    expect(await cluster.resultOf(followers[0].node.publish('k', 1))).toMatchObject({ timestamp: 1 });
    await cluster.advance(H);
    const { length } = cluster.sent(leader.ip, 'beat');
    await cluster.advance(L);
    const beats = cluster.sent(leader.ip, 'beat').slice(length);
    expect(beats.filter(({ request }) => 'data' in request)).toEqual([]);
  });

  test('can be set on a node that has no registry', async () => {
    const { leader } = await registryCluster({ registry: false });
    leader.node.sendBeatOnly = true;
    expect(leader.node.sendBeatOnly).toBe(true);
  });

  test('can be read and set at any time', async () => {
    const { cluster, leader } = await registryCluster();
    leader.node.sendBeatOnly = true;
    expect(leader.node.sendBeatOnly).toBe(true);
    const { length } = cluster.sent(leader.ip, 'beat');
    await cluster.advance(L);
    const beats = cluster.sent(leader.ip, 'beat').slice(length);
    expect(beats.filter(({ request }) => 'data' in request)).toEqual([]);
  });
});
