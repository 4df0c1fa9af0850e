import { describe, expect, test } from 'vitest';
import { H, L } from '../../support/constants.ts';
import { forbidUnhandledRejections, outcome, settle } from '../../support/promises.ts';
import { slowTest } from '../../support/sweeps.ts';
import { CARRY, HOLD, LOSE } from '../../support/virtual/network.ts';
import { type NodeCluster, type Peer, registryCluster } from '../../support/virtual/node-cluster.ts';

forbidUnhandledRejections();

describe('writes that a follower forwards to the leader', () => {
  /** Returns the keys in each `writes` request that the node has sent. */
  const sentBy = (cluster: NodeCluster, { ip }: Peer): readonly (readonly string[])[] =>
    cluster.sent(ip, 'writes').map(({ request }) => {
      return request.type === 'writes' ? request.writes.map(({ key }) => key) : [];
    });

  test('share one request if they are concurrent, but succeed or fail individually', async () => {
    const { cluster, leader, followers } = await registryCluster();
    const [follower] = followers;
    await cluster.resultOf(leader.node.publish('b', 0));
    const { length } = leader.store.asked;
    const writes: readonly Promise<unknown>[] = [
      follower.node.publish('a', 1),
      follower.node.publish('b', 1, { ifTimestamp: 7 }),
      follower.node.publish('c', 1),
      follower.node.remove('b'),
    ];
    expect(await Promise.all(writes.map((write) => cluster.resultOf(write)))).toEqual([
      expect.objectContaining({ key: 'a', timestamp: 1 }),
      'CONFLICT',
      expect.objectContaining({ key: 'c', timestamp: 1 }),
      true,
    ]);
    expect(sentBy(cluster, follower)).toEqual([['a', 'b', 'c', 'b']]);
    expect(leader.store.asked.length - length).toBe(1);
  });

  test('are queued and batched while two earlier requests are in flight', async () => {
    const { cluster, followers } = await registryCluster();
    const [follower] = followers;
    const release = cluster.network.treatType('writes', () => HOLD);
    const writes: Promise<unknown>[] = [];
    for (const key of ['a', 'b', 'c', 'd']) {
      writes.push(follower.node.publish(key, 1));
      await settle();
    }
    expect(sentBy(cluster, follower)).toEqual([['a'], ['b']]);
    release();
    cluster.network.release();
    for (const write of writes) expect(await cluster.resultOf(write)).toMatchObject({ timestamp: 1 });
    expect(sentBy(cluster, follower)).toEqual([['a'], ['b'], ['c', 'd']]);
  });

  test('are still batched when several callers each write in a loop', async () => {
    const { cluster, followers } = await registryCluster();
    const [follower] = followers;
    const writer = async (key: string): Promise<void> => {
      for (let count = 0; count < 3; count++) await follower.node.publish(key, count);
    };
    await cluster.resultOf(Promise.all(['a', 'b', 'c'].map(writer)));
    expect(sentBy(cluster, follower)).toEqual(Array(3).fill(['a', 'b', 'c']));
  });

  test('are split into requests of at most 65,536 characters, unless a single write is larger', async () => {
    const { cluster, followers } = await registryCluster({ registry: { maxValueLength: 100_000 } });
    const [follower] = followers;
    const MAX = 65_536;
    // The size of each write includes its key and the two quotes around its value. The last write alone
    // exceeds the request limit.
    const lengths = [MAX / 2, MAX / 2, 4, MAX, 10, MAX + 10];
    const writes = lengths.map((length, at) => follower.node.publish(`${at}`, 'x'.repeat(length - 3)));
    for (const write of writes) expect(await cluster.resultOf(write)).toMatchObject({ timestamp: 1 });
    expect(sentBy(cluster, follower)).toEqual([['0', '1'], ['2'], ['3'], ['4'], ['5']]);
  });

  test("are split so that the reply fits the transport's limit even if every write conflicts", async () => {
    const maxRequestBytes = 30_000;
    const { cluster, leader, followers } = await registryCluster();
    const [{ node, transport }] = followers;
    Object.assign(transport, { maxRequestBytes });
    // A conflict quotes the key, so each of these characters takes four bytes in the reply.
    const key = '"'.repeat(128);
    const writes = Array.from({ length: 70 }, () =>
      node.publish(key, 1, { ifTimestamp: 7 }).catch(({ code }) => code),
    );
    expect(new Set(await cluster.settle(Promise.all(writes)))).toEqual(new Set(['CONFLICT']));
    const sizes = cluster.answered(leader.ip, 'writes').map(({ reply }) => JSON.stringify(reply).length);
    expect(Math.max(...sizes)).toBeLessThanOrEqual(maxRequestBytes);
  });

  slowTest('are split into requests of at most 1,000 writes', async () => {
    const { cluster, followers } = await registryCluster();
    const [follower] = followers;
    const writes = Array.from({ length: 1_500 }, (_, at) => follower.node.publish(`${at}`, 1));
    expect(await cluster.resultOf(Promise.all(writes))).toHaveLength(1_500);
    expect(sentBy(cluster, follower).map(({ length }) => length)).toEqual([1_000, 500]);
  });

  test('fail with NO_LEADER if the leader is lost before they are sent', async () => {
    const { cluster, followers } = await registryCluster();
    const [follower] = followers;
    cluster.network.treatType('writes', () => LOSE);
    const writes: Promise<unknown>[] = [];
    for (const key of ['a', 'b', 'c']) {
      writes.push(follower.node.publish(key, 1));
      await settle();
    }
    cluster.network.isolate(follower.ip);
    const codes = await Promise.all(writes.map((write) => cluster.resultOf(write)));
    expect(codes).toEqual(['OUTCOME_UNKNOWN', 'OUTCOME_UNKNOWN', 'NO_LEADER']);
    expect(sentBy(cluster, follower)).toEqual([['a'], ['b']]);
  });

  test('are handled locally if the follower becomes the leader before they are sent', async () => {
    const { cluster, leader, followers } = await registryCluster();
    const [follower] = followers;
    cluster.network.treatType('writes', () => LOSE);
    const lost = ['a', 'b'].map(async (key, at) => {
      for (let turns = 0; turns < at; turns++) await settle();
      return cluster.resultOf(follower.node.publish(key, 1));
    });
    await settle();
    await settle();
    const waiting = cluster.resultOf(follower.node.publish('c', 1));
    await cluster.resultOf(leader.node.resign(follower.ip));
    expect(await Promise.all(lost)).toEqual(['OUTCOME_UNKNOWN', 'OUTCOME_UNKNOWN']);
    expect(await waiting).toMatchObject({ key: 'c', revision: { term: 2 } });
    expect(sentBy(cluster, follower)).toEqual([['a'], ['b']]);
  });

  test('fail with NOT_RUNNING if the follower stops before they are sent', async () => {
    const { cluster, followers } = await registryCluster();
    const [follower] = followers;
    cluster.network.treatType('writes', () => LOSE);
    const writes: Promise<unknown>[] = [];
    for (const key of ['a', 'b', 'c']) {
      writes.push(cluster.resultOf(follower.node.publish(key, 1)));
      await settle();
    }
    await cluster.resultOf(follower.node.stop());
    expect(await Promise.all(writes)).toEqual(['OUTCOME_UNKNOWN', 'OUTCOME_UNKNOWN', 'NOT_RUNNING']);
  });

  slowTest('are rejected with BUSY when 10,000 are queued', async () => {
    const { cluster, followers } = await registryCluster();
    const [follower] = followers;
    cluster.network.treatType('writes', () => HOLD);
    for (let open = 0; open < 2; open++) {
      follower.node.publish('k', 1).catch(() => {});
      await settle();
    }
    const writes = Array.from({ length: 10_001 }, () => follower.node.publish('k', 1));
    for (const write of writes) write.catch(() => {});
    expect(await outcome(writes[9_999] as Promise<unknown>)).toBe('pending');
    await expect(writes[10_000]).rejects.toMatchObject({ code: 'BUSY' });
  });
});

describe('a write forwarded to the leader', () => {
  test('is applied once if the network duplicates it', async () => {
    const { cluster, followers } = await registryCluster();
    cluster.network.treatType('writes', () => ({ ...CARRY, times: 3 }));
    expect(await cluster.resultOf(followers[0].node.publish('k', 1))).toMatchObject({ timestamp: 1 });
    await cluster.advance(H);
    expect(followers[0].node.getDatum('k')).toMatchObject({ timestamp: 1 });
  });

  test.each([
    { what: 'is lost', treatment: LOSE },
    { what: 'gets no reply', treatment: { does: 'loseReply' } as const },
    { what: 'gets a malformed reply', treatment: { does: 'answer', reply: 7 } as const },
    { what: 'fails in the transport', treatment: { does: 'reject', cause: new Error('reset') } as const },
  ])('rejects with OUTCOME_UNKNOWN, without a retry, if the request $what', async ({ treatment }) => {
    const { cluster, followers } = await registryCluster();
    cluster.network.treatType('writes', () => treatment);
    expect(await cluster.resultOf(followers[0].node.publish('k', 1))).toBe('OUTCOME_UNKNOWN');
    await cluster.advance(3 * L);
    expect(cluster.sent(followers[0].ip, 'writes')).toHaveLength(1);
  });

  test("reports the leader's id and the cause in an OUTCOME_UNKNOWN error", async () => {
    const { cluster, leader, followers } = await registryCluster();
    const cause = new Error('reset');
    cluster.network.treatType('writes', () => ({ does: 'reject', cause }));
    const published = followers[0].node.publish('k', 1);
    await cluster.resultOf(published);
    await expect(published).rejects.toMatchObject({ ip: leader.ip, cause: { code: 'UNREACHABLE', cause } });
  });

  test('rejects with OUTCOME_UNKNOWN if the follower stops before the reply arrives', async () => {
    const { cluster, leader, followers } = await registryCluster();
    cluster.network.treatType('writes', () => ({ ...CARRY, replyMs: L }));
    const published = followers[0].node.publish('k', 1);
    await cluster.advance(H);
    expect(leader.node.getDatum('k')).toMatchObject({ value: 1 });
    const stopped = followers[0].node.stop();
    expect(await cluster.resultOf(published)).toBe('OUTCOME_UNKNOWN');
    await cluster.resultOf(stopped);
  });

  test('fails with NO_LEADER if the leader resigns before the write arrives', async () => {
    const { cluster, leader, followers } = await registryCluster();
    const release = cluster.network.treatType('writes', () => HOLD);
    const published = followers[0].node.publish('k', 1);
    await settle();
    await cluster.resultOf(leader.node.resign());
    await cluster.until(() => cluster.leaders.length > 0);
    release();
    cluster.network.release();
    expect(await cluster.resultOf(published)).toBe('NO_LEADER');
    await cluster.advance(L);
    expect(leader.node.getDatum('k')).toBeNull();
  });

  test('is not discarded as a duplicate if another follower uses the same sequence number', async () => {
    const { cluster, followers } = await registryCluster();
    const [one, other] = followers as readonly [Peer, Peer];
    const both = Promise.all([one.node.publish('k', 1), other.node.publish('k', 2)]);
    const timestamps = ((await cluster.resultOf(both)) as readonly { timestamp: number }[]).map(
      ({ timestamp }) => timestamp,
    );
    expect(timestamps.sort()).toEqual([1, 2]);
  });
});
