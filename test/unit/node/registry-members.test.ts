import { RaftError, type RaftErrorCode } from 'raftbeat';
import { describe, expect, test } from 'vitest';
import { ORIGINAL_STORE } from '../../../src/core/joining/store-binding.ts';
import { A, B, C, H, L } from '../../support/constants.ts';
import { forbidUnhandledRejections, outcome, settle } from '../../support/promises.ts';
import { LOSE, type Treatment } from '../../support/virtual/network.ts';
import { NodeCluster, registryCluster } from '../../support/virtual/node-cluster.ts';
import { peer } from '../../support/virtual/requests.ts';

forbidUnhandledRejections();

const D = 'd:1';

/**
 * Creates a cluster and a simulated joining node, `d:1`. The joining node answers only `peer` requests, and
 * adds the fields of `view` to its reply.
 */
async function newCluster(view: object = {}) {
  const { cluster, leader, followers } = await registryCluster();
  cluster.network.treat((_from, to, request): Treatment | null => {
    if (to !== D) return null;
    return request.type === 'peer' ? { does: 'answer', reply: { ...peer(D), ...view } } : LOSE;
  });
  return { cluster, leader, follower: followers[0] };
}

/** Advances time until `promise` settles. Returns `done`, or the code of its error. */
function statusOf(cluster: NodeCluster, promise: Promise<unknown>): Promise<string> {
  return cluster.resultOf(promise.then(() => 'done'));
}

const ipsOf = (cluster: NodeCluster, ip: string): readonly string[] =>
  cluster.node(ip).peers.map((known) => known.ip);

/** Returns the member `d:1` from the latest member list that the leader has sent. */
function listed(cluster: NodeCluster, leader: string): unknown {
  const ops = cluster
    .sent(leader, 'beat')
    .flatMap(({ request }) => (request.type === 'beat' ? (request.data?.batches ?? []) : []))
    .flatMap((batch) => batch.ops);
  const newest = ops.findLast(({ key }) => key === 'raftbeat:members')?.value ?? '[]';
  return (JSON.parse(newest) as { ip: string }[]).find(({ ip }) => ip === D);
}

describe('addPeer()', () => {
  test.each(['leader', 'follower'] as const)(
    'called on a %s adds an observer to the member list of every node',
    async (role) => {
      const { cluster, leader, follower } = await newCluster();
      const { node } = role === 'leader' ? leader : follower;
      expect(await statusOf(cluster, node.addPeer(D))).toBe('done');
      await cluster.advance(H);
      for (const ip of [A, B, C]) expect(ipsOf(cluster, ip)).toEqual([A, B, C, D]);
      expect(listed(cluster, leader.ip)).toEqual({ ip: D, priority: 1, voter: false });
    },
  );

  test("records the new node's priority and store id in the member list", async () => {
    for (const [view, learner] of [
      [{ learner: 5, rejoinId: 6 }, 5],
      [{ rejoinId: 6 }, 6],
      [{ store: 7 }, 7],
      [{ store: ORIGINAL_STORE }, undefined],
    ] as const) {
      const { cluster, leader } = await newCluster(view);
      expect(await statusOf(cluster, leader.node.addPeer(D, { priority: 3 }))).toBe('done');
      expect(listed(cluster, leader.ip)).toEqual({ ip: D, priority: 3, voter: false, learner });
    }
  });

  test('fails and leaves the member list unchanged if the new node does not respond', async () => {
    const { cluster, leader } = await newCluster();
    cluster.network.treat((_from, to) => (to === D ? LOSE : null));
    expect(await statusOf(cluster, leader.node.addPeer(D))).toBe('TIMEOUT');
    expect(ipsOf(cluster, leader.ip)).toEqual([A, B, C]);
  });

  test('rejects with NO_LEADER if the leader has lost its quorum', async () => {
    const { cluster, leader } = await newCluster();
    cluster.network.treat((from, _to, request) =>
      from === leader.ip && request.type === 'beat' ? LOSE : null,
    );
    expect(await statusOf(cluster, leader.node.addPeer(D))).toBe('NO_LEADER');
    expect(leader.node.members).toHaveLength(3);
  });

  test('rejects with OUTCOME_UNKNOWN if the leader loses its quorum after appending the change', async () => {
    const { cluster, leader } = await newCluster();
    cluster.network.treat((from) => (from === leader.ip && leader.node.members.length > 3 ? LOSE : null));
    expect(await statusOf(cluster, leader.node.addPeer(D))).toBe('OUTCOME_UNKNOWN');
  });

  test("rejects with OUTCOME_UNKNOWN if the leader's save fails", async () => {
    const { cluster, leader } = await newCluster();
    leader.store.saveFault = { how: 'reject', cause: new Error('full') };
    expect(await statusOf(cluster, leader.node.addPeer(D))).toBe('OUTCOME_UNKNOWN');
    expect(leader.errors).toMatchObject([{ code: 'STORE_FAILED' }]);
  });
});

describe('membership changes', () => {
  test.each(['leader', 'follower'] as const)(
    'fail with BAD_TARGET or BUSY if the target node is unsuitable (requested on a %s)',
    async (role) => {
      const { cluster, leader, follower } = await newCluster();
      const { node } = role === 'leader' ? leader : follower;
      expect(await statusOf(cluster, node.promote(B))).toBe('BAD_TARGET');
      expect(await statusOf(cluster, node.removePeer(D))).toBe('BAD_TARGET');
      expect(await statusOf(cluster, node.addPeer(D))).toBe('done');
      expect(await statusOf(cluster, node.promote(D))).toBe('BUSY');
    },
  );

  test('made with removePeer() take effect on all remaining nodes', async () => {
    const { cluster, leader, follower } = await newCluster();
    const others = [A, B, C].filter((ip) => ip !== follower.ip);
    expect(await statusOf(cluster, leader.node.removePeer(follower.ip))).toBe('done');
    await cluster.advance(H);
    for (const ip of others) expect(ipsOf(cluster, ip)).toEqual(others);
  });

  test('require a valid node id', async () => {
    const { cluster, leader } = await newCluster();
    for (const call of ['addPeer', 'promote', 'removePeer'] as const) {
      const refused = leader.node[call]('a b').catch((error: RaftError) => error.message);
      expect(await refused).toMatch(/^ip: expected/);
    }
    expect(cluster.sent(leader.ip, 'peer')).toEqual([]);
  });

  test('fail with NO_LEADER if there is no leader, and with NOT_RUNNING on a stopped node', async () => {
    const { cluster, leader, follower } = await newCluster();
    cluster.network.isolate(follower.ip);
    await cluster.advance(3 * L);
    expect(await statusOf(cluster, follower.node.promote(B))).toBe('NO_LEADER');
    expect(await statusOf(cluster, leader.node.stop())).toBe('done');
    expect(await statusOf(cluster, leader.node.promote(B))).toBe('NOT_RUNNING');
  });

  test("do not interrupt the leader's job if its removal was requested in an earlier term", async () => {
    const { cluster, leader, follower } = await newCluster();
    await cluster.settle(leader.node.resign(follower.ip));
    const { signal } = await cluster.settle(follower.node.elect());
    await cluster.advance(H);
    const change = { action: 'remove', ip: follower.ip };
    const request = { type: 'member', process: 5, number: 6, term: 1, change };
    expect(await cluster.settle(cluster.network.receive(follower.ip, request))).toMatchObject({
      code: 'OUTCOME_UNKNOWN',
    });
    expect(signal.aborted).toBe(false);
  });

  test('are rejected with UNSUPPORTED by a node that has no registry', async () => {
    const cluster = new NodeCluster([A, B, C]);
    const { leader } = await cluster.elect();
    const request = { type: 'member', process: 5, number: 6, term: 1, change: { action: 'promote', ip: B } };
    expect(await cluster.network.receive(leader.ip, request)).toMatchObject({ code: 'UNSUPPORTED' });
  });
});

describe('when a forwarded write is rejected', () => {
  const certain: readonly RaftErrorCode[] = [
    'BAD_REQUEST',
    'BAD_TARGET',
    'BUSY',
    'CONFLICT',
    'NOT_LEADER',
    'NO_LEADER',
    'TOO_LARGE',
    'UNAUTHORIZED',
    'UNSUPPORTED',
  ];

  test.each([
    ...certain.map((code) => ({ code, reported: code })),
    ...(['NOT_RUNNING', 'STORE_FAILED', 'INTERNAL'] as const).map((code) => ({
      code,
      reported: 'OUTCOME_UNKNOWN',
    })),
  ])(
    'if the leader replies with $code, the caller on the follower gets $reported',
    async ({ code, reported }) => {
      for (const reply of [{ outcomes: [{ code, message: 'no' }] }, { code, message: 'no' }]) {
        const { cluster, follower } = await newCluster();
        cluster.network.treat((_from, _to, { type }) =>
          type === 'writes' ? { does: 'answer', reply } : null,
        );
        expect(await statusOf(cluster, follower.node.publish('k', 1))).toBe(reported);
      }
    },
  );

  test("because it is too large for the transport, the caller gets the transport's TOO_LARGE error", async () => {
    const { cluster, follower } = await newCluster();
    const cause = new RaftError('TOO_LARGE', 'too long');
    cluster.network.treat((_from, _to, request) =>
      request.type === 'writes' ? { does: 'reject', cause } : null,
    );
    await expect(cluster.settle(follower.node.publish('k', 1))).rejects.toBe(cause);
  });
});

describe('a node with many concurrent callers', () => {
  test('rejects new calls with BUSY while 10,000 calls are pending', async () => {
    const { cluster, leader } = await newCluster();
    const release = cluster.network.treat((from, to) =>
      from === leader.ip || to === leader.ip ? LOSE : null,
    );
    const reads = Array.from({ length: 10_000 }, () => leader.node.publish('k', 1));
    for (const read of reads) read.catch(() => {});
    expect(await outcome(reads.at(-1) as Promise<unknown>)).toBe('pending');
    await expect(leader.node.publish('k', 1)).rejects.toMatchObject({ code: 'BUSY' });
    release();
    await cluster.advance(2 * H);
    await settle();
    expect(await outcome(reads.at(-1) as Promise<unknown>)).toBe('resolved');
    expect(await statusOf(cluster, leader.node.publish('k', 1))).toBe('done');
  });
});
