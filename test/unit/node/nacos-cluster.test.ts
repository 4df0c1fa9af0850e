import type { NacosDatum, NacosDatumStore, PeerReply, RaftNodeOptions, RaftRequest } from 'raftbeat';
import { describe, expect, test } from 'vitest';
import { A, B, C, DEADLINE, H, L, LATENCY } from '../../support/constants.ts';
import { forbidUnhandledRejections, settle } from '../../support/promises.ts';
import { HOLD, LOSE } from '../../support/virtual/network.ts';
import { NodeCluster } from '../../support/virtual/node-cluster.ts';

forbidUnhandledRejections();

const KEY = 'com.alibaba.nacos.naming.domains.meta.public##a';
const VALUE = { name: 'a' };

/** A datum store that is shared by all nodes and records every call. */
class Stores implements NacosDatumStore {
  readonly calls: string[] = [];
  fault: Error | null = null;

  async open(): Promise<readonly NacosDatum[]> {
    return [];
  }

  async write({ key, timestamp }: NacosDatum): Promise<void> {
    this.calls.push(`write ${key} ${timestamp}`);
    if (this.fault !== null) throw this.fault;
  }

  async remove(key: string): Promise<void> {
    this.calls.push(`remove ${key}`);
  }

  async close(): Promise<void> {}
}

async function newCluster(options: Partial<RaftNodeOptions> = {}) {
  let draws = 0;
  const nacosDatums = new Stores();
  const random = (): number => (++draws % 7) / 7;
  const cluster = new NodeCluster([A, B, C], { rules: 'nacos', random, nacosDatums, ...options });
  await cluster.start();
  await cluster.until(() => cluster.peers.every(({ node }) => node.leader !== null));
  await cluster.advance(2 * H);
  const leader = cluster.peers.find(({ node }) => node.isLeader());
  const followers = cluster.peers.filter((peer) => peer !== leader);
  if (leader === undefined) throw new Error('there is no leader');
  return { cluster, leader, followers, nacosDatums };
}

/** Sends `request` to `ip`, and advances time until the reply arrives. */
function ask(cluster: NodeCluster, ip: string, request: RaftRequest): Promise<unknown> {
  return cluster.settle(cluster.network.receive(ip, request), 5_000 + 10 * L);
}

const get = { type: 'nacosGet', keys: [KEY] } as const;
const publish = { type: 'nacosPublish', key: KEY, value: VALUE } as const;
const remove = { type: 'nacosRemove', key: KEY } as const;
const held = (timestamp: number) => ({ datums: [{ key: KEY, value: VALUE, timestamp }] });

describe('with the Nacos rules,', () => {
  test('nodes do not report their jobs, so a leader without any stays', async () => {
    const { cluster, leader, followers } = await newCluster();
    for (const { node } of followers) void node.whileLeader(() => {});
    await cluster.advance(5 * L);
    const replies = cluster.network.answered.filter(({ request }) => request.type === 'beat');
    expect(replies.length).toBeGreaterThan(0);
    expect(replies.filter(({ reply }) => 'hasJobs' in (reply as object))).toEqual([]);
    expect(leader.node.isLeader()).toBe(true);
  });

  test('a node started with sendBeatOnly never lists keys in heartbeats', async () => {
    const { cluster, leader } = await newCluster({ sendBeatOnly: true });
    await ask(cluster, leader.ip, publish);
    await cluster.advance(2 * H);
    const beats = cluster.sent(leader.ip, 'beat').map(({ request }) => request);
    expect(beats.flatMap((beat) => ('datums' in beat ? beat.datums : []))).toEqual([]);
    expect(beats.length).toBeGreaterThan(2);
  });

  test('heartbeats include the list of keys only while sendBeatOnly is off', async () => {
    const { cluster, leader } = await newCluster();
    await ask(cluster, leader.ip, publish);
    const named = async (): Promise<unknown> => {
      const { length } = cluster.sent(leader.ip, 'beat');
      await cluster.advance(2 * H);
      return cluster
        .sent(leader.ip, 'beat')
        .slice(length)
        .map(({ request }) => 'datums' in request && request.datums.length);
    };
    expect(await named()).toContain(1);
    leader.node.sendBeatOnly = true;
    expect(new Set((await named()) as number[])).toEqual(new Set([0]));
    leader.node.sendBeatOnly = false;
    expect(await named()).toContain(1);
  });

  test.each(['leader', 'follower'])('a publish on a %s reaches every node', async (role) => {
    const { cluster, leader, followers, nacosDatums } = await newCluster();
    const at = role === 'leader' ? leader.ip : (followers[0]?.ip as string);
    expect(await ask(cluster, at, publish)).toEqual({ done: true });
    await cluster.advance(2 * H);
    for (const { ip } of cluster.peers) expect(await ask(cluster, ip, get)).toEqual(held(1));
    expect(nacosDatums.calls).toEqual(Array(3).fill(`write ${KEY} 1`));
  });

  test.each(['leader', 'follower'])('a key removal requested on a %s reaches every node', async (role) => {
    const { cluster, leader, followers, nacosDatums } = await newCluster();
    const at = role === 'leader' ? leader.ip : (followers[0]?.ip as string);
    await ask(cluster, leader.ip, publish);
    await cluster.advance(2 * H);
    nacosDatums.calls.length = 0;
    expect(await ask(cluster, at, remove)).toEqual({ done: true });
    await cluster.advance(2 * H);
    for (const { ip } of cluster.peers) expect(await ask(cluster, ip, get)).toEqual({ datums: [null] });
    expect(new Set(nacosDatums.calls)).toEqual(new Set([`remove ${KEY}`]));
  });

  test('a key removal reaches every node even if heartbeats carry no keys', async () => {
    const { cluster, leader } = await newCluster({ sendBeatOnly: true });
    await ask(cluster, leader.ip, publish);
    await ask(cluster, leader.ip, remove);
    await cluster.advance(2 * H);
    for (const { ip } of cluster.peers) expect(await ask(cluster, ip, get)).toEqual({ datums: [null] });
  });

  test.each([
    ['the leader resets its election timer when a peer acknowledges a key removal', { done: true }, LATENCY],
    ['a malformed reply to a key removal does not reset the election timer', { done: false }, 0],
  ])('%s', async (_what, reply, laterMs) => {
    let draws = 0;
    let isElecting = true;
    const { cluster, leader } = await newCluster({ random: () => (isElecting ? (++draws % 7) / 7 : 0) });
    isElecting = false;
    cluster.network.treat((_from, _to, { type }) =>
      type === 'nacosDelete' ? { does: 'answer', reply } : null,
    );
    const electionDue = async (): Promise<number> =>
      cluster.now + ((await ask(cluster, leader.ip, { type: 'peer' })) as PeerReply).leaderDueMs;
    await cluster.until(() => cluster.sent(leader.ip, 'beat').at(-1)?.at === cluster.now);
    await cluster.advance(H / 2);
    await ask(cluster, leader.ip, remove);
    const due = await electionDue();
    await cluster.advance(H / 4);
    expect((await electionDue()) - due).toBe(laterMs);
  });

  test('a node fetches a missed datum after the next heartbeat', async () => {
    const { cluster, leader, followers } = await newCluster();
    const missed = followers[0]?.ip as string;
    const release = cluster.network.treat((_from, to, request) =>
      to === missed && request.type === 'nacosCommit' ? { does: 'lose' } : null,
    );
    expect(await ask(cluster, leader.ip, publish)).toEqual({ done: true });
    release();
    await cluster.advance(3 * H);
    expect(cluster.sent(missed, 'nacosGet')).not.toEqual([]);
    expect(await ask(cluster, missed, get)).toEqual(held(1));
  });

  test('concurrent publishes reach each peer one at a time, in order', async () => {
    const { cluster, leader, followers } = await newCluster({ sendBeatOnly: true });
    const slow = followers[0]?.ip as string;
    const release = cluster.network.treat((_from, to, { type }) =>
      to === slow && type === 'nacosCommit' ? HOLD : null,
    );
    const replies = Array.from({ length: 60 }, (_, name) =>
      ask(cluster, leader.ip, { ...publish, value: { name: `${name}` } }),
    );
    expect(new Set(await Promise.all(replies))).toEqual(new Set(Array(60).fill({ done: true })));
    const sent = () => cluster.sent(leader.ip, 'nacosCommit').filter(({ to }) => to === slow).length;
    expect(sent()).toBe(1);
    release();
    cluster.network.release();
    await cluster.until(() => sent() === 60);
    await cluster.advance(H);
    for (const { ip } of cluster.peers)
      expect(await ask(cluster, ip, get)).toEqual({
        datums: [{ key: KEY, value: { name: '59' }, timestamp: 60 }],
      });
    const terms = cluster.peers.map(
      async ({ ip }) => ((await ask(cluster, ip, { type: 'peer' })) as PeerReply).term,
    );
    expect(new Set(await Promise.all(terms)).size).toBe(1);
  });

  test('the leader drops writes queued for an unresponsive peer, and the peer catches up later', async () => {
    const { cluster, leader, followers } = await newCluster();
    const silent = followers[0]?.ip as string;
    const release = cluster.network.isolate(silent);
    for (let count = 0; count < 3; count++) await ask(cluster, leader.ip, publish);
    await cluster.advance(DEADLINE);
    release();
    await cluster.advance(3 * H);
    expect(cluster.sent(leader.ip, 'nacosCommit').filter(({ to }) => to === silent)).toHaveLength(1);
    expect(await ask(cluster, silent, get)).toEqual(held(3));
  });

  test('a node warns only once if it cannot fetch a datum', async () => {
    const { cluster, leader, followers } = await newCluster();
    const behind = followers[0] as (typeof followers)[number];
    cluster.network.treat((_from, to, { type }) =>
      to === behind.ip && type === 'nacosCommit'
        ? LOSE
        : type === 'nacosGet'
          ? { does: 'answer', reply: { code: 'TOO_LARGE', message: 'too much' } }
          : null,
    );
    const warnings: string[] = [];
    behind.node.on('warning', ({ code, message }) => warnings.push(`${code} ${message}`));
    await ask(cluster, leader.ip, publish);
    await cluster.advance(20 * H);
    expect(warnings).toEqual([expect.stringMatching(/^NACOS_LACKS .* 1 .*public##a: too much$/)]);
  });

  test('a publish fails without a quorum', async () => {
    const { cluster, leader } = await newCluster();
    cluster.network.treat((_from, _to, request) =>
      request.type === 'nacosCommit' ? { does: 'lose' } : null,
    );
    expect(await ask(cluster, leader.ip, publish)).toMatchObject({ code: 'TIMEOUT' });
  });

  test.each([
    ['connections fail', { does: 'reject', cause: new Error('reset') }],
    ['requests time out', LOSE],
    ['peers reject its requests', { does: 'answer', reply: { code: 'NOT_LEADER', message: 'deposed' } }],
  ] as const)(
    "a partitioned leader does not overwrite the new leader's writes (failure: %s)",
    async (_, fault) => {
      const { cluster, leader, followers } = await newCluster();
      await ask(cluster, leader.ip, publish);
      await cluster.advance(H);
      const { term } = leader.node;
      const heal = cluster.network.treat((from, to) => ([from, to].includes(leader.ip) ? fault : null));
      for (let attempt = 0; attempt < 12; attempt++) {
        void cluster.network.receive(leader.ip, { ...publish, value: { name: 'failed' } });
        await cluster.advance(500);
      }
      expect(leader.node.term - term).toBeLessThanOrEqual(200);
      const successor = followers.find(({ node }) => node.isLeader())?.ip as string;
      const keys = [KEY, `${KEY}1`, `${KEY}2`];
      const value = { name: 'acknowledged' };
      for (const key of keys)
        expect(await ask(cluster, successor, { ...publish, key, value })).toEqual({ done: true });
      heal();
      await cluster.advance(2 * H);
      for (const { node } of cluster.peers)
        expect(keys.map((key) => node.nacos.get(key)?.value)).toEqual([value, value, value]);
    },
  );

  test('malformed acknowledgements do not count toward a quorum', async () => {
    const { cluster, leader } = await newCluster();
    cluster.network.treat((_from, _to, request) =>
      request.type === 'nacosCommit' ? { does: 'answer', reply: { done: false } } : null,
    );
    expect(await ask(cluster, leader.ip, publish)).toMatchObject({ code: 'TIMEOUT' });
  });

  test('a node stops if a write to its datum store fails', async () => {
    const { cluster, leader, nacosDatums } = await newCluster();
    nacosDatums.fault = new Error('full');
    void cluster.network.receive(leader.ip, publish);
    await cluster.advance(H);
    await settle();
    expect(leader.errors.map(({ code }) => code)).toEqual(['STORE_FAILED']);
  });

  test('stopping the node rejects a pending publish', async () => {
    const { cluster, leader } = await newCluster();
    cluster.network.treat((_from, _to, request) =>
      request.type === 'nacosCommit' ? { does: 'lose' } : null,
    );
    const reply = cluster.network.receive(leader.ip, publish);
    await cluster.advance(1);
    await leader.node.stop();
    expect(await reply).toMatchObject({ code: 'NOT_RUNNING' });
  });
});

test.each([publish, remove, get])(
  'a cluster without the Nacos rules rejects a $type request',
  async (request) => {
    const cluster = new NodeCluster();
    const { leader } = await cluster.elect();
    const reply = await ask(cluster, leader.ip, request);
    expect(reply).toMatchObject({ code: 'UNSUPPORTED' });
  },
);

test('under the Nacos rules, node.peers shows random timer values for a peer that has not been heard from yet', async () => {
  const { node } = new NodeCluster([A, B, C], { rules: 'nacos', random: () => 0.5 }).peer(A);
  expect(node.peers[1]).toMatchObject({ ip: B, leaderDueMs: 0.5 * L, heartbeatDueMs: 0.5 * H });
  expect(new NodeCluster([A, B, C], { random: () => 0.5 }).peer(A).node.peers[1]).toMatchObject({
    leaderDueMs: 0,
    heartbeatDueMs: 0,
  });
});

test('under the Nacos rules, a node reports no startup wait', async () => {
  const cluster = new NodeCluster([A, B, C], { rules: 'nacos' });
  await cluster.node(A).start();
  expect(await ask(cluster, A, { type: 'state' })).toMatchObject({ startupWaitMs: 0 });
});
