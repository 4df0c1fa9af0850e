import { RaftError } from 'raftbeat';
import { describe, expect, test } from 'vitest';
import { MESSAGE_FRAME_BYTES } from '../../../src/wire/limits.js';
import {
  A,
  B,
  C,
  CARRY,
  forbidUnhandledRejections,
  H,
  HOLD,
  L,
  Lab,
  type LabOptions,
  LOSE,
  outcome,
  type Peer,
  settle,
} from './virtual.js';

forbidUnhandledRejections();

/** A deterministic random source that gives each process a distinct id. */
function draws(): () => number {
  let count = 0;
  return () => (++count % 1_000) / 1_000_000;
}

async function cluster(options: LabOptions = {}) {
  const lab = new Lab([A, B, C], { registry: true, random: draws(), ...options });
  const { leader, followers } = await lab.elect();
  await lab.advance(H);
  return { lab, leader, followers };
}

/** Advances time until `promise` settles. Returns its value or its error code. */
async function came<T>(lab: Lab, promise: Promise<T>, ms = 5 * L): Promise<T | string> {
  let result: { readonly value: T | string } | null = null;
  promise.then(
    (value) => {
      result = { value };
    },
    (error: unknown) => {
      result = { value: error instanceof RaftError ? error.code : String(error) };
    },
  );
  await lab.until(() => result !== null, ms);
  return (result as unknown as { readonly value: T | string }).value;
}

/** Applies `treatment` to every request of `type`. */
function treat(lab: Lab, type: string, treatment: Parameters<Lab['network']['treat']>[0]) {
  return lab.network.treat((from, to, request) =>
    request.type === type ? treatment(from, to, request) : null,
  );
}

describe('publish', () => {
  test.each(['leader', 'follower'])(
    'on the %s resolves once a quorum has the write, which then reaches every node',
    async (role) => {
      const { lab, leader, followers } = await cluster();
      const { node } = role === 'leader' ? leader : followers[0];
      expect(await came(lab, node.publish('k', { a: [1, null] }))).toEqual({
        key: 'k',
        timestamp: 1,
        revision: { term: 1, seq: 2 },
      });
      await lab.advance(H);
      for (const peer of lab.peers) {
        expect(peer.node.getDatum('k')).toEqual({
          key: 'k',
          value: { a: [1, null] },
          timestamp: 1,
          revision: { term: 1, seq: 2 },
        });
      }
      expect(lab.tooEarly).toEqual([]);
    },
  );

  test.each([
    { who: 'followers', hang: [false, true, true] },
    { who: 'leader and a follower', hang: [true, true, false] },
  ])('stays pending and invisible while the stores of $who have not saved it', async ({ hang }) => {
    const { lab, leader, followers } = await cluster();
    const hanging = [leader, ...followers].filter((_, at) => hang[at]);
    for (const { store } of hanging) store.hangs = true;
    const published = leader.node.publish('k', 1);
    await lab.advance(H / 2);
    expect(await outcome(published)).toBe('pending');
    expect(lab.peers.map(({ node }) => node.getDatum('k'))).toEqual([null, null, null]);
    for (const { store } of hanging) store.release();
    expect(await came(lab, published)).toMatchObject({ timestamp: 1 });
  });

  test('batches concurrent writes into one save', async () => {
    const { lab, leader } = await cluster();
    const { length } = leader.store.asked;
    const all = Promise.all(Array.from({ length: 20 }, (_, at) => leader.node.publish(`k${at}`, at)));
    await came(lab, all);
    expect(leader.store.asked.length - length).toBe(1);
  });

  test.each(['', 'raftbeat:members', undefined, 7])('rejects the key %j with BAD_REQUEST', async (key) => {
    const { lab, leader } = await cluster();
    expect(await came(lab, leader.node.publish(key as string, 1))).toBe('BAD_REQUEST');
    expect(await came(lab, leader.node.remove(key as string))).toBe('BAD_REQUEST');
  });

  test('accepts a key that ends with the reserved prefix', async () => {
    const { lab, leader } = await cluster();
    expect(await came(lab, leader.node.publish('of-raftbeat:', 1))).toMatchObject({ timestamp: 1 });
  });

  test('the leader also rejects reserved and empty keys in forwarded writes', async () => {
    const { lab, leader } = await cluster();
    for (const key of ['raftbeat:members', '']) {
      const request = { type: 'writes', process: 1, term: 1, writes: [{ number: 1, key, value: '1' }] };
      expect(await came(lab, lab.network.receive(leader.ip, request))).toMatchObject({ code: 'BAD_REQUEST' });
    }
  });

  test.each([
    { what: 'undefined', value: undefined },
    { what: 'a function', value: () => 1 },
    { what: 'a bigint', value: 1n },
  ])('rejects $what with BAD_REQUEST, because it is not JSON-serializable', async ({ value }) => {
    const { lab, leader } = await cluster();
    expect(await came(lab, leader.node.publish('k', value))).toBe('BAD_REQUEST');
  });

  test('explains why a value cannot be serialized', async () => {
    const { leader } = await cluster();
    const cause = new Error('no text');
    const value = {
      toJSON: () => {
        throw cause;
      },
    };
    await expect(leader.node.publish('k', value)).rejects.toMatchObject({ code: 'BAD_REQUEST', cause });
  });

  test.each([-1, 1.5, Number.NaN, '1'])('rejects ifTimestamp %j with BAD_REQUEST', async (ifTimestamp) => {
    const { lab, leader } = await cluster();
    expect(await came(lab, leader.node.publish('k', 1, { ifTimestamp: ifTimestamp as number }))).toBe(
      'BAD_REQUEST',
    );
  });

  test('rejects a large value with too many property names on every node', async () => {
    const { lab, leader, followers } = await cluster({ registry: { maxValueLength: 1_000_000 } });
    const named = (count: number) =>
      Object.fromEntries(Array.from({ length: count }, (_, at) => [`n${at}`, 1]));
    for (const { node } of [leader, followers[0]]) {
      expect(await came(lab, node.publish('k', named(30_000)))).toBe('TOO_LARGE');
      expect(await came(lab, node.publish('k', named(15_000)))).toMatchObject({ key: 'k' });
    }
  });

  test.each([
    ['x', 993],
    ['€', 331],
    ['"', 248],
  ])("rejects a value of %s that exceeds the transport's byte limit", async (letter, most) => {
    const lab = new Lab([A], { registry: true });
    Object.assign(lab.peer(A).transport, { maxRequestBytes: MESSAGE_FRAME_BYTES + 1_000 });
    const { node } = (await lab.elect()).leader;
    expect(await came(lab, node.publish('k', letter.repeat(most)))).toMatchObject({ key: 'k' });
    expect(await came(lab, node.publish('k', letter.repeat(most + 1)))).toBe('TOO_LARGE');
  });

  test('rejects an oversized write with TOO_LARGE, locally and on the leader', async () => {
    const { lab, leader, followers } = await cluster({ registry: { maxKeyLength: 5, maxValueLength: 10 } });
    for (const { node } of [leader, followers[0]]) {
      expect(await came(lab, node.publish('123456', 1))).toBe('TOO_LARGE');
      expect(await came(lab, node.publish('k', '123456789'))).toBe('TOO_LARGE');
      expect(await came(lab, node.publish('12345', '12345678'))).toMatchObject({ key: '12345' });
    }
    // Writes that are too long are not sent anywhere.
    expect(lab.sent(followers[0].ip, 'writes')).toHaveLength(1);
    const writes = ['123456', 'k'].map((key, at) => ({ number: at + 1, key, value: '1' }));
    const request = { type: 'writes', process: 1, term: 1, writes };
    expect(await came(lab, lab.network.receive(leader.ip, request))).toMatchObject({
      outcomes: [{ code: 'TOO_LARGE' }, { timestamp: 1 }],
    });
  });

  test.each(['leader', 'follower'])(
    'rejects a failed compare-and-swap with CONFLICT on the %s',
    async (role) => {
      const { lab, leader, followers } = await cluster();
      const { node } = role === 'leader' ? leader : followers[0];
      await came(lab, node.publish('k', 1, { ifTimestamp: 0 }));
      expect(await came(lab, node.publish('k', 2, { ifTimestamp: 0 }))).toBe('CONFLICT');
      expect(await came(lab, node.publish('k', 2, { ifTimestamp: 1 }))).toMatchObject({ timestamp: 2 });
      expect(await came(lab, node.remove('k', { ifTimestamp: 1 }))).toBe('CONFLICT');
    },
  );

  test('rejects with BUSY when too much data is uncommitted', async () => {
    const { lab, leader } = await cluster({ registry: { maxTailSize: 500 } });
    treat(lab, 'beat', () => LOSE);
    const outcomes = Array.from({ length: 10 }, (_, at) => leader.node.publish(`k${at}`, 'x'.repeat(100)));
    const codes = await Promise.all(outcomes.map((promise) => came(lab, promise)));
    expect(new Set(codes)).toEqual(new Set(['OUTCOME_UNKNOWN', 'BUSY']));
  });

  test('rejects growth beyond maxDataSize, but accepts writes that do not grow the data', async () => {
    const { lab, leader } = await cluster({ registry: { maxDataSize: 3_000 } });
    const { node } = leader;
    const warnings: string[] = [];
    node.on('warning', ({ code }) => warnings.push(code));
    const value = 'x'.repeat(800);
    await came(lab, node.publish('a', value));
    expect(warnings).toEqual([]);
    await came(lab, node.publish('b', value));
    await came(lab, node.publish('c', value));
    expect(warnings).toEqual(['LARGE_REGISTRY']);
    await expect(Promise.race([node.publish('d', value), lab.advance(L)])).rejects.toMatchObject({
      code: 'TOO_LARGE',
      message: expect.stringMatching(/registry\.maxDataSize.*3000 characters/),
    });
    expect(await came(lab, node.publish('a', `${value}${value}`))).toBe('TOO_LARGE');
    expect(await came(lab, node.publish('a', value.toUpperCase()))).toMatchObject({ timestamp: 2 });
    expect(await came(lab, node.remove('b'))).toBe(true);
    expect(await came(lab, node.publish('d', value))).toMatchObject({ key: 'd' });
  });

  test('rejects with NO_LEADER without a leader', async () => {
    const { lab, followers } = await cluster();
    const [follower] = followers;
    lab.network.isolate(follower.ip);
    await lab.until(() => follower.node.leader === null);
    expect(await came(lab, follower.node.publish('k', 1))).toBe('NO_LEADER');
    expect(await came(lab, follower.node.readDatum('k'))).toBe('NO_LEADER');
  });

  test('rejects with OUTCOME_UNKNOWN if the leader loses its quorum', async () => {
    const { lab, leader } = await cluster();
    lab.network.isolate(leader.ip);
    expect(await came(lab, leader.node.publish('k', 1))).toBe('OUTCOME_UNKNOWN');
  });

  test('rejects with OUTCOME_UNKNOWN if the leader is stopped', async () => {
    const { lab, leader } = await cluster();
    treat(lab, 'beat', () => LOSE);
    const published = leader.node.publish('k', 1);
    await settle();
    const stopped = leader.node.stop();
    expect(await came(lab, published)).toBe('OUTCOME_UNKNOWN');
    await came(lab, stopped);
  });

  test('is saved on the leader without waiting for earlier commits', async () => {
    const { lab, leader } = await cluster();
    const release = treat(lab, 'beat', () => HOLD);
    const { length } = leader.store.asked;
    const writes: Promise<unknown>[] = [];
    for (const key of ['a', 'b', 'c', 'd']) {
      writes.push(leader.node.publish(key, 1));
      await settle();
    }
    expect(leader.store.asked.length - length).toBe(4);
    release();
    lab.network.release();
    for (const write of writes) expect(await came(lab, write)).toMatchObject({ timestamp: 1 });
  });

  test('rejects with NOT_RUNNING on a stopped node', async () => {
    const lab = new Lab([A, B, C], { registry: true });
    const { node } = lab.peer(A);
    expect(await came(lab, node.publish('k', 1))).toBe('NOT_RUNNING');
    expect(await came(lab, node.remove('k'))).toBe('NOT_RUNNING');
    expect(await came(lab, node.readDatum('k'))).toBe('NOT_RUNNING');
    expect([node.getDatum('k'), node.keys()]).toEqual([null, []]);
  });

  test('rejects with UNSUPPORTED without a registry', async () => {
    const { lab, leader } = await cluster({ registry: false });
    expect(await came(lab, leader.node.publish('k', 1))).toBe('UNSUPPORTED');
    expect(await came(lab, leader.node.readDatum('k'))).toBe('UNSUPPORTED');
  });

  test('gets UNSUPPORTED when forwarded to a node without a registry', async () => {
    const { lab, leader } = await cluster({ registry: false });
    const writes = [{ number: 1, key: 'k', value: '1' }];
    const refusal = { code: 'UNSUPPORTED' };
    expect(
      await came(lab, lab.network.receive(leader.ip, { type: 'writes', process: 1, term: 1, writes })),
    ).toMatchObject({ outcomes: [refusal] });
    for (const request of [
      { type: 'read', key: 'k' },
      { type: 'keys', from: 0 },
    ])
      expect(await came(lab, lab.network.receive(leader.ip, request))).toMatchObject(refusal);
  });

  test("a failed save stops the node, leaves a write's outcome unknown and fails a read", async () => {
    // With this option a read waits for the answers of other peers.
    const { lab, leader } = await cluster({ releaseOnDisconnect: true });
    const read = leader.node.readDatum('k');
    read.catch(() => {});
    leader.store.saveFault = { how: 'reject', cause: new Error('full') };
    expect(await came(lab, leader.node.publish('k', 1))).toBe('OUTCOME_UNKNOWN');
    expect(await came(lab, read)).toBe('NOT_RUNNING');
    await settle();
    expect(leader.errors.map(({ code }) => code)).toEqual(['STORE_FAILED']);
  });
});

describe('forwarded writes', () => {
  /** The keys of each request with writes that `peer` has sent. */
  const sentBy = (lab: Lab, { ip }: Peer): readonly (readonly string[])[] =>
    lab.sent(ip, 'writes').map(({ request }) => {
      return request.type === 'writes' ? request.writes.map(({ key }) => key) : [];
    });

  test('share a request when concurrent, with separate outcomes', async () => {
    const { lab, leader, followers } = await cluster();
    const [follower] = followers;
    await came(lab, leader.node.publish('b', 0));
    const { length } = leader.store.asked;
    const writes: readonly Promise<unknown>[] = [
      follower.node.publish('a', 1),
      follower.node.publish('b', 1, { ifTimestamp: 7 }),
      follower.node.publish('c', 1),
      follower.node.remove('b'),
    ];
    expect(await Promise.all(writes.map((write) => came(lab, write)))).toEqual([
      expect.objectContaining({ key: 'a', timestamp: 1 }),
      'CONFLICT',
      expect.objectContaining({ key: 'c', timestamp: 1 }),
      true,
    ]);
    expect(sentBy(lab, follower)).toEqual([['a', 'b', 'c', 'b']]);
    expect(leader.store.asked.length - length).toBe(1);
  });

  test('are batched while two requests are in flight', async () => {
    const { lab, followers } = await cluster();
    const [follower] = followers;
    const release = treat(lab, 'writes', () => HOLD);
    const writes: Promise<unknown>[] = [];
    for (const key of ['a', 'b', 'c', 'd']) {
      writes.push(follower.node.publish(key, 1));
      await settle();
    }
    expect(sentBy(lab, follower)).toEqual([['a'], ['b']]);
    release();
    lab.network.release();
    for (const write of writes) expect(await came(lab, write)).toMatchObject({ timestamp: 1 });
    expect(sentBy(lab, follower)).toEqual([['a'], ['b'], ['c', 'd']]);
  });

  test('are batched again when one reply resumes several writers', async () => {
    const { lab, followers } = await cluster();
    const [follower] = followers;
    const writer = async (key: string): Promise<void> => {
      for (let count = 0; count < 3; count++) await follower.node.publish(key, count);
    };
    await came(lab, Promise.all(['a', 'b', 'c'].map(writer)));
    expect(sentBy(lab, follower)).toEqual(Array(3).fill(['a', 'b', 'c']));
  });

  test('are split into requests of at most 65,536 characters, or of a single write', async () => {
    const { lab, followers } = await cluster({ registry: { maxValueLength: 100_000 } });
    const [follower] = followers;
    const MAX = 65_536;
    // The key and two quotes add to the size of each write. The last write alone exceeds the request limit.
    const lengths = [MAX / 2, MAX / 2, 4, MAX, 10, MAX + 10];
    const writes = lengths.map((length, at) => follower.node.publish(`${at}`, 'x'.repeat(length - 3)));
    for (const write of writes) expect(await came(lab, write)).toMatchObject({ timestamp: 1 });
    expect(sentBy(lab, follower)).toEqual([['0', '1'], ['2'], ['3'], ['4'], ['5']]);
  });

  test('are split into requests of at most 1,000 writes', async () => {
    const { lab, followers } = await cluster();
    const [follower] = followers;
    const writes = Array.from({ length: 1_500 }, (_, at) => follower.node.publish(`${at}`, 1));
    expect(await came(lab, Promise.all(writes))).toHaveLength(1_500);
    expect(sentBy(lab, follower).map(({ length }) => length)).toEqual([1_000, 500]);
  });

  test('fail with a definite error if the leader is lost while they are queued', async () => {
    const { lab, followers } = await cluster();
    const [follower] = followers;
    treat(lab, 'writes', () => LOSE);
    const writes: Promise<unknown>[] = [];
    for (const key of ['a', 'b', 'c']) {
      writes.push(follower.node.publish(key, 1));
      await settle();
    }
    lab.network.isolate(follower.ip);
    const codes = await Promise.all(writes.map((write) => came(lab, write)));
    expect(codes).toEqual(['OUTCOME_UNKNOWN', 'OUTCOME_UNKNOWN', 'NO_LEADER']);
    expect(sentBy(lab, follower)).toEqual([['a'], ['b']]);
  });

  test('are written locally if the node is elected while they are queued', async () => {
    const { lab, leader, followers } = await cluster();
    const [follower] = followers;
    treat(lab, 'writes', () => LOSE);
    const lost = ['a', 'b'].map(async (key, at) => {
      for (let turns = 0; turns < at; turns++) await settle();
      return came(lab, follower.node.publish(key, 1));
    });
    await settle();
    await settle();
    const waiting = came(lab, follower.node.publish('c', 1));
    await came(lab, leader.node.resign(follower.ip));
    expect(await Promise.all(lost)).toEqual(['OUTCOME_UNKNOWN', 'OUTCOME_UNKNOWN']);
    expect(await waiting).toMatchObject({ key: 'c', revision: { term: 2 } });
    expect(sentBy(lab, follower)).toEqual([['a'], ['b']]);
  });

  test('fail with a definite error if the node stops while they are queued', async () => {
    const { lab, followers } = await cluster();
    const [follower] = followers;
    treat(lab, 'writes', () => LOSE);
    const writes: Promise<unknown>[] = [];
    for (const key of ['a', 'b', 'c']) {
      writes.push(came(lab, follower.node.publish(key, 1)));
      await settle();
    }
    await came(lab, follower.node.stop());
    expect(await Promise.all(writes)).toEqual(['OUTCOME_UNKNOWN', 'OUTCOME_UNKNOWN', 'NOT_RUNNING']);
  });

  test('are rejected with BUSY when 10,000 are queued', async () => {
    const { lab, followers } = await cluster();
    const [follower] = followers;
    treat(lab, 'writes', () => HOLD);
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

describe('a forwarded write', () => {
  test('is applied once if the network duplicates it', async () => {
    const { lab, followers } = await cluster();
    treat(lab, 'writes', () => ({ ...CARRY, times: 3 }));
    expect(await came(lab, followers[0].node.publish('k', 1))).toMatchObject({ timestamp: 1 });
    await lab.advance(H);
    expect(followers[0].node.getDatum('k')).toMatchObject({ timestamp: 1 });
  });

  test.each([
    { what: 'is lost', treatment: LOSE },
    { what: 'loses its answer', treatment: { does: 'loseReply' } as const },
    { what: 'is answered by nonsense', treatment: { does: 'answer', reply: 7 } as const },
    { what: 'fails in the transport', treatment: { does: 'reject', cause: new Error('reset') } as const },
  ])('that $what is not retried, and rejects with OUTCOME_UNKNOWN', async ({ treatment }) => {
    const { lab, followers } = await cluster();
    treat(lab, 'writes', () => treatment);
    expect(await came(lab, followers[0].node.publish('k', 1))).toBe('OUTCOME_UNKNOWN');
    await lab.advance(3 * L);
    expect(lab.sent(followers[0].ip, 'writes')).toHaveLength(1);
  });

  test('names the leader and the cause in OUTCOME_UNKNOWN', async () => {
    const { lab, leader, followers } = await cluster();
    const cause = new Error('reset');
    treat(lab, 'writes', () => ({ does: 'reject', cause }));
    const published = followers[0].node.publish('k', 1);
    await came(lab, published);
    await expect(published).rejects.toMatchObject({ ip: leader.ip, cause: { code: 'UNREACHABLE', cause } });
  });

  test('rejects with OUTCOME_UNKNOWN if the node stops while it is in flight', async () => {
    const { lab, leader, followers } = await cluster();
    treat(lab, 'writes', () => ({ ...CARRY, replyMs: L }));
    const published = followers[0].node.publish('k', 1);
    await lab.advance(H);
    expect(leader.node.getDatum('k')).toMatchObject({ value: 1 });
    const stopped = followers[0].node.stop();
    expect(await came(lab, published)).toBe('OUTCOME_UNKNOWN');
    await came(lab, stopped);
  });

  test('gets a definite error from a former leader', async () => {
    const { lab, leader, followers } = await cluster();
    const release = treat(lab, 'writes', () => HOLD);
    const published = followers[0].node.publish('k', 1);
    await settle();
    await came(lab, leader.node.resign());
    await lab.until(() => lab.leaders.length > 0);
    release();
    lab.network.release();
    expect(await came(lab, published)).toBe('NO_LEADER');
    await lab.advance(L);
    expect(leader.node.getDatum('k')).toBeNull();
  });

  test("is not mistaken for another process's write with the same number", async () => {
    const { lab, followers } = await cluster();
    const [one, other] = followers as readonly [Peer, Peer];
    const both = Promise.all([one.node.publish('k', 1), other.node.publish('k', 2)]);
    const timestamps = ((await came(lab, both)) as readonly { timestamp: number }[]).map(
      ({ timestamp }) => timestamp,
    );
    expect(timestamps.sort()).toEqual([1, 2]);
  });
});

describe('remove', () => {
  test('returns whether the key existed', async () => {
    const { lab, leader, followers } = await cluster();
    await came(lab, leader.node.publish('k', 1));
    expect(await came(lab, followers[0].node.remove('k'))).toBe(true);
    expect(await came(lab, leader.node.remove('k'))).toBe(false);
    await lab.advance(H);
    expect(lab.peers.map(({ node }) => node.keys())).toEqual([[], [], []]);
  });
});

describe('reads', () => {
  test('readDatum reflects acknowledged writes on every node, even where getDatum lags', async () => {
    const { lab, leader, followers } = await cluster();
    const [follower] = followers;
    const heal = treat(lab, 'beat', (_from, to) => (to === follower.ip ? LOSE : null));
    await came(lab, leader.node.publish('k', 'v'));
    expect(follower.node.getDatum('k')).toBeNull();
    expect(await came(lab, follower.node.readDatum('k'))).toMatchObject({
      key: 'k',
      value: 'v',
      timestamp: 1,
    });
    expect(await came(lab, follower.node.readDatum('none'))).toBeNull();
    heal();
    await lab.advance(2 * H);
    expect(follower.node.getDatum('k')).toMatchObject({ value: 'v' });
  });

  test('readDatum rejects on a leader whose lease has expired', async () => {
    const { lab, leader } = await cluster();
    leader.host.stall();
    await lab.advance(2 * L);
    leader.host.resume();
    expect(['NOT_LEADER', 'NO_LEADER']).toContain(await came(lab, leader.node.readDatum('k')));
  });

  test('readDatum rejects with TIMEOUT if the leader does not respond', async () => {
    const { lab, followers } = await cluster();
    treat(lab, 'read', () => LOSE);
    expect(await came(lab, followers[0].node.readDatum('k'))).toBe('TIMEOUT');
  });

  test('keys() is sorted and can filter by prefix', async () => {
    const { lab, leader } = await cluster();
    for (const key of ['b/2', 'a/1', 'b/1']) await came(lab, leader.node.publish(key, 1));
    expect([leader.node.keys(), leader.node.keys('b/')]).toEqual([
      ['a/1', 'b/1', 'b/2'],
      ['b/1', 'b/2'],
    ]);
  });

  test('each caller gets its own copy of the value', async () => {
    const { lab, leader } = await cluster();
    const value = { list: [1] };
    await came(lab, leader.node.publish('k', value));
    value.list.push(2);
    const seen = leader.node.getDatum('k')?.value as typeof value;
    seen.list.push(3);
    expect(leader.node.getDatum('k')?.value).toEqual({ list: [1] });
  });
});

describe('restarts', () => {
  test('acknowledged writes survive a full cluster restart', async () => {
    const { lab, leader } = await cluster();
    for (let at = 0; at < 5; at++) await came(lab, leader.node.publish(`k${at}`, at));
    await came(lab, Promise.all(lab.peers.map(({ node }) => node.stop())));
    expect(leader.node.getDatum('k1')).toMatchObject({ value: 1 });
    await lab.elect();
    await lab.advance(L);
    for (const { node } of lab.peers) expect(node.keys()).toHaveLength(5);
  });
});

describe('sendBeatOnly', () => {
  test('writes and reads work while heartbeats carry no data', async () => {
    const { lab, leader, followers } = await cluster({ sendBeatOnly: true });
    await lab.advance(L);
    expect(await came(lab, followers[0].node.readDatum('k'))).toBeNull();
    expect(await came(lab, followers[0].node.publish('k', 1))).toMatchObject({ timestamp: 1 });
    await lab.advance(H);
    const { length } = lab.sent(leader.ip, 'beat');
    await lab.advance(L);
    const beats = lab.sent(leader.ip, 'beat').slice(length);
    expect(beats.filter(({ request }) => 'data' in request)).toEqual([]);
  });

  test('is accepted and has no effect without a registry', async () => {
    const { leader } = await cluster({ registry: false });
    leader.node.sendBeatOnly = true;
    expect(leader.node.sendBeatOnly).toBe(true);
  });

  test('can be read and set at any time', async () => {
    const { lab, leader } = await cluster();
    leader.node.sendBeatOnly = true;
    expect(leader.node.sendBeatOnly).toBe(true);
    const { length } = lab.sent(leader.ip, 'beat');
    await lab.advance(L);
    const beats = lab.sent(leader.ip, 'beat').slice(length);
    expect(beats.filter(({ request }) => 'data' in request)).toEqual([]);
  });
});
