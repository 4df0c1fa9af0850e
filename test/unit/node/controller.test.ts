import * as fc from 'fast-check';
import {
  type ErrorReply,
  type LeaderReply,
  type PeerReply,
  type PeerSnapshot,
  RaftController,
  RaftCore,
  RaftError,
  RaftPeerSet,
  type RaftReply,
  type StateReply,
} from 'raftbeat';
import { describe, expect, test, vi } from 'vitest';
import type { LateCalls } from '../../../src/node/controller.ts';
import { decodeWritesReply } from '../../../src/wire/data.ts';
import { decodeBeatReply, decodePeerReply, decodeVoteReply } from '../../../src/wire/decode.ts';
import { A, B, C, H, IN_USE, L, TIMING } from '../../support/constants.ts';
import { arbitraryRequest, SEED } from '../../support/messages.ts';
import { forbidUnhandledRejections, settle } from '../../support/promises.ts';
import { sweepOr } from '../../support/sweeps.ts';
import { NodeCluster } from '../../support/virtual/node-cluster.ts';
import { beat, peer } from '../../support/virtual/requests.ts';

forbidUnhandledRejections();

/**
 * Returns a controller for a core that has no driver and is past its startup wait. `inputs` counts the calls
 * that reach the core.
 */
function bareController() {
  const peers = new RaftPeerSet({ local: A, members: [{ ip: A, priority: 0 }, B, C] });
  const core = new RaftCore({ peers, random: () => 0, timing: TIMING, stored: IN_USE });
  core.tick(0);
  core.takeOutputs();
  let inputs = 0;
  const controller = new RaftController(async (input) => {
    inputs++;
    return input(core, 2 * L);
  });
  const snapshot = (): unknown =>
    structuredClone({
      peers: peers.allPeers().map((known) => known.snapshot()),
      leader: peers.leader,
      lastLeader: peers.lastLeader,
      deadline: core.nextDeadline(),
      rejoining: core.rejoining,
    });
  return { core, controller, snapshot, inputs: () => inputs };
}

function isErrorReply(reply: RaftReply): reply is ErrorReply {
  return 'code' in reply;
}

describe('RaftController.getPeer()', () => {
  test('returns the local state and echoes the request id', async () => {
    const { controller } = bareController();
    const own = { ip: A, state: 'FOLLOWER', term: 0, voteFor: null, empty: false };
    expect(await controller.getPeer()).toMatchObject(own);
    expect(await controller.getPeer()).not.toHaveProperty('id');
    expect(await controller.getPeer(7)).toMatchObject({ ...own, id: 7 });
    expect(await controller.receive({ type: 'peer', id: 0 })).toMatchObject({ ...own, id: 0 });
    expect(await controller.receive({ type: 'peer' })).not.toHaveProperty('id');
  });

  test('returns timer values that count down as time passes', async () => {
    const cluster = new NodeCluster();
    await cluster.elect();
    await cluster.advance(H / 2);
    const first = (await cluster.network.receive(cluster.leaders[0]!, { type: 'peer' })) as PeerReply;
    await cluster.advance(10);
    const second = (await cluster.network.receive(cluster.leaders[0]!, { type: 'peer' })) as PeerReply;
    expect(first.heartbeatDueMs - second.heartbeatDueMs).toBe(10);
  });

  test('reports whether the store was empty', async () => {
    const cluster = new NodeCluster([A, B, C], { stored: null });
    await cluster.node(A).start();
    expect(await cluster.network.receive(A, { type: 'peer', id: 3 })).toMatchObject({
      ip: A,
      empty: true,
      id: 3,
    });
  });
});

describe('RaftController.getLeader()', () => {
  test('returns null before an election, and the same leader on every node afterwards', async () => {
    const cluster = new NodeCluster();
    await cluster.node(A).start();
    expect(await cluster.network.receive(A, { type: 'leader' })).toEqual({ leader: null });
    const { leader } = await cluster.elect();
    await cluster.advance(H);
    for (const { ip } of cluster.peers) {
      expect(await cluster.network.receive(ip, { type: 'leader' })).toMatchObject({
        leader: { ip: leader.ip, state: 'LEADER', term: 1 },
      });
    }
  });

  test('returns null on an elected node that has no lease yet, or whose lease has expired', async () => {
    const cluster = new NodeCluster();
    const heal = cluster.network.treat((_from, _to, { type }) => (type === 'beat' ? { does: 'lose' } : null));
    await cluster.start();
    await cluster.until(() => cluster.peers.some(({ node }) => node.state === 'LEADER'));
    const winner = cluster.peers.find(({ node }) => node.state === 'LEADER')!;
    expect(await cluster.network.receive(winner.ip, { type: 'leader' })).toEqual({ leader: null });
    heal();
    await cluster.until(() => winner.node.isLeader());
    winner.host.stall();
    await cluster.advance(2 * L);
    expect(await cluster.network.receive(winner.ip, { type: 'leader' })).toEqual({ leader: null });
  });

  test('returns a copy that the caller can modify without affecting the node', async () => {
    const cluster = new NodeCluster();
    const { leader } = await cluster.elect();
    const reply = (await leader.transport.receive?.({ type: 'leader' }, 'test')) as LeaderReply;
    const reported = reply.leader as PeerSnapshot;
    expect(Object.getPrototypeOf(reported)).toBe(Object.prototype);
    Object.assign(reported, { term: 99, state: 'CANDIDATE' });
    expect([leader.node.term, leader.node.state]).toEqual([1, 'LEADER']);
    await cluster.advance(H);
    expect(cluster.leaders).toEqual([leader.ip]);
  });
});

describe('the `members` admin command', () => {
  test('is executed by the leader if membership is dynamic, and is rejected if membership is static', async () => {
    const command = { type: 'members', action: 'removePeer', ip: C } as const;
    const cluster = new NodeCluster([A, B, C], { registry: true });
    const { leader } = await cluster.elect();
    const other = cluster.peers.find(({ ip }) => ip !== leader.ip)?.ip ?? '';
    const reply = cluster.network.receive(leader.ip, { ...command, ip: other });
    await cluster.advance(2 * H);
    expect(await reply).toEqual({ changed: true });
    expect(leader.node.members.map(({ ip }) => ip)).not.toContain(other);
    const { controller } = bareController();
    expect(await controller.receive(command)).toMatchObject({ code: 'UNSUPPORTED' });
  });
});

describe('RaftController.getState()', () => {
  test("returns the node's view of itself and the cluster", async () => {
    const cluster = new NodeCluster();
    const { leader } = await cluster.elect();
    await cluster.advance(2 * H);
    for (const { ip, node } of cluster.peers) {
      const reply = (await cluster.network.receive(ip, { type: 'state' })) as StateReply;
      expect(reply).toMatchObject({
        ip,
        state: node.state,
        term: 1,
        leader: leader.ip,
        isLeader: ip === leader.ip,
        rejoining: false,
      });
      expect(reply.peers).toEqual(node.peers);
      expect(reply.peers.map((known) => known.ip)).toEqual([A, B, C]);
    }
  });

  test('includes the remaining lease only on the leader', async () => {
    const cluster = new NodeCluster();
    const { leader } = await cluster.elect();
    for (const { ip } of cluster.peers) {
      const { leaseMs } = (await cluster.network.receive(ip, { type: 'state' })) as StateReply;
      if (ip === leader.ip) expect(leaseMs).toSatisfy((ms: number) => ms > 0 && ms < L);
      else expect(leaseMs).toBeUndefined();
    }
  });

  test('omits `leaseMs` in a single-node cluster, where the lease never expires', async () => {
    const cluster = new NodeCluster([A]);
    await cluster.elect();
    const reply = await cluster.network.receive(A, { type: 'state' });
    expect(reply).toMatchObject({ isLeader: true });
    expect(reply).not.toHaveProperty('leaseMs');
  });

  test('returns the revision of the data, if there is a registry', async () => {
    const cluster = new NodeCluster([A, B, C], { registry: true });
    await cluster.elect();
    await cluster.advance(2 * H);
    for (const { ip } of cluster.peers)
      expect(await cluster.network.receive(ip, { type: 'state' })).toMatchObject({
        revision: { term: 1, seq: 1 },
      });
    const bare = new NodeCluster();
    await bare.elect();
    expect(await bare.network.receive(A, { type: 'state' })).not.toHaveProperty('revision');
  });

  test('does not report a leader whose lease has expired', async () => {
    const cluster = new NodeCluster();
    const { leader } = await cluster.elect();
    leader.host.stall();
    await cluster.advance(2 * L);
    expect(await cluster.network.receive(leader.ip, { type: 'state' })).toMatchObject({
      isLeader: false,
      leader: null,
    });
  });

  test('reports `rejoining: true` on a node that started with an empty store', async () => {
    const cluster = new NodeCluster([A, B, C], { stored: null });
    await cluster.node(A).start();
    expect(await cluster.network.receive(A, { type: 'state' })).toMatchObject({
      rejoining: true,
      leader: null,
    });
  });
});

describe('RaftController.receive()', () => {
  test("turns a protocol error into a reply that carries the error's code, message and term", async () => {
    const { controller } = bareController();
    await controller.receive(beat(B, 5));
    const reply = await controller.receive(beat(B, 4));
    expect(reply).toEqual({
      code: 'OUT_OF_DATE',
      message: 'out of date beat, beat-from-term: 4, beat-to-term: 5',
      term: 5,
    });
    expect(await controller.receive({ ...beat(B, 5), peer: peer(B, { term: 5 }) })).toMatchObject({
      code: 'INVALID_STATE',
      message: 'invalid state from master, state: FOLLOWER',
    });
  });

  test("replies to a failed request with the RaftError's code and term (if any), or with INTERNAL for other errors", async () => {
    for (const [cause, expected] of [
      [new TypeError('a bug'), { code: 'INTERNAL', message: 'TypeError: a bug' }],
      [undefined, { code: 'INTERNAL', message: 'undefined' }],
      [new RaftError('BUSY', 'later'), { code: 'BUSY', message: 'later' }],
      [new RaftError('BUSY', 'later', { term: 0 }), { code: 'BUSY', message: 'later', term: 0 }],
    ] as const) {
      const controller = new RaftController(() => Promise.reject(cause));
      expect(await controller.receive({ type: 'state' })).toStrictEqual(expected);
    }
  });

  test('replies with INTERNAL even if the thrown value cannot be converted to a string', async () => {
    const controller = new RaftController(() => Promise.reject(Object.create(null)));
    expect(await controller.receive({ type: 'state' })).toMatchObject({ code: 'INTERNAL' });
  });

  test('accepts the first 1,000 writes of a request, and rejects the rest with BUSY', async () => {
    const outcome = { timestamp: 1, revision: { term: 1, seq: 1 } };
    const write = vi.fn((writes: readonly unknown[]) => writes.map(async () => outcome));
    const controller = new RaftController(() => Promise.reject(), { write } as unknown as LateCalls);
    const writes = Array.from({ length: 1_002 }, (_, number) => ({ number, key: 'a', value: '1' }));
    const reply = await controller.receive({ type: 'writes', process: 1, term: 1, writes });
    const outcomes = decodeWritesReply(reply, writes.length);
    expect(write.mock.calls[0]?.[0]).toHaveLength(1_000);
    expect(outcomes.slice(0, 1_000)).toEqual(Array(1_000).fill(outcome));
    expect(outcomes.slice(1_000)).toEqual(Array(2).fill(expect.objectContaining({ code: 'BUSY' })));
  });

  test('passes vote, heartbeat and transfer requests to the Raft core', async () => {
    const { controller, core } = bareController();
    expect(
      await controller.receive({ type: 'vote', peer: peer(B, { term: 2, state: 'CANDIDATE', voteFor: B }) }),
    ).toMatchObject({
      granted: true,
      term: 2,
    });
    expect(
      await controller.receive({ type: 'vote', peer: peer(C, { term: 3 }), preVote: true, round: 9 }),
    ).toMatchObject({
      granted: true,
      round: 9,
      term: 2,
    });
    expect(await controller.receive(beat(B, 2))).toMatchObject({ requestTerm: 2, sentAt: 0 });
    expect(await controller.receive({ type: 'transfer', peer: peer(B, { term: 2 }) })).toMatchObject({
      code: 'REFUSED_TRANSFER',
    });
    expect(core.peers.leader?.ip).toBe(B);
  });

  test('returns valid replies after a heartbeat with the largest possible leaderTimeoutMs', async () => {
    const { controller } = bareController();
    const request = { ...beat(B, 2), leaderTimeoutMs: 2 ** 31 - 1 };
    expect(decodeBeatReply(await controller.receive(request))).toMatchObject({ requestTerm: 2 });
    expect(decodePeerReply(await controller.receive({ type: 'peer' }))).toMatchObject({ ip: A });
    const refused = await controller.receive({ type: 'vote', peer: peer(C, { term: 3 }) });
    expect(decodeVoteReply(refused)).toMatchObject({ granted: false, promiseMs: 2 ** 31 - 1 });
  });

  test('starts an election on an eligible node that receives a leadership transfer request', async () => {
    const cluster = new NodeCluster();
    const { leader, followers } = await cluster.elect();
    const [{ ip }] = followers;
    const command = { type: 'transfer', peer: leader.node.leader };
    expect(await cluster.network.receive(ip, command)).toMatchObject({
      ip,
      state: 'CANDIDATE',
      term: 2,
      voteFor: ip,
    });
    expect(cluster.sent(ip, 'vote').map(({ request }) => request)).toMatchObject([
      { transfer: true },
      { transfer: true },
    ]);
  });
});

test('a RaftController without a Nacos registry rejects Nacos publish and remove requests', async () => {
  const { controller } = bareController();
  const key = 'com.alibaba.nacos.naming.domains.meta.a';
  for (const request of [
    { type: 'nacosPublish', key, value: {} },
    { type: 'nacosRemove', key },
  ])
    expect(await controller.receive(request)).toMatchObject({ code: 'UNSUPPORTED' });
});

describe('RaftController.vote() and beat()', () => {
  test('resolve with the reply to a valid request, and reject an invalid request with an error', async () => {
    const { controller } = bareController();
    expect(
      await controller.vote({ peer: peer(B, { term: 2, state: 'CANDIDATE', voteFor: B }) }),
    ).toMatchObject({
      granted: true,
    });
    expect(await controller.beat({ ...beat(B, 2) })).toMatchObject({ requestTerm: 2 });
    await expect(controller.beat({ ...beat(B, 1) })).rejects.toMatchObject({ code: 'OUT_OF_DATE' });
    await expect(controller.vote({ peer: peer('x:1') })).rejects.toMatchObject({ code: 'UNKNOWN_PEER' });
    await expect(controller.vote({})).rejects.toMatchObject({ code: 'BAD_REQUEST' });
    await expect(controller.beat(null)).rejects.toMatchObject({ code: 'BAD_REQUEST' });
  });
});

describe('when a node receives arbitrary input', () => {
  /** Generates arbitrary values, valid requests, and requests with one corrupted field. */
  const raw = fc.oneof(
    fc.anything({ withBigInt: true, withNullPrototype: true, withSparseArray: true }),
    fc.json().map((text) => JSON.parse(text) as unknown),
    arbitraryRequest,
    fc
      .tuple(
        arbitraryRequest,
        fc.constantFrom('type', 'peer', 'datums', 'round', 'revision', 'sentAt', 'id'),
        fc.anything(),
      )
      .map(([request, key, value]) => ({ ...request, [key]: value })),
    fc
      .tuple(
        arbitraryRequest,
        fc.constantFrom('ip', 'state', 'term', 'voteFor', 'leaderDueMs', 'heartbeatDueMs'),
        fc.anything(),
      )
      .map(([request, key, value]) => ({
        ...request,
        peer: { ...('peer' in request ? request.peer : {}), [key]: value },
      })),
  );

  test('every reply is well-formed, and a request rejected with BAD_REQUEST changes no state', async () => {
    const seen = new Set<string>();
    await fc.assert(
      fc.property(fc.array(raw, { maxLength: 8 }), async (requests) => {
        const { controller, snapshot, inputs, core } = bareController();
        for (const request of requests) {
          const before = snapshot();
          const asked = inputs();
          const reply = await controller.receive(request);
          seen.add(isErrorReply(reply) ? reply.code : (request as { type: string }).type);
          if (isErrorReply(reply) && reply.code === 'BAD_REQUEST') {
            expect(snapshot()).toEqual(before);
            expect(inputs()).toBe(asked);
            expect(core.takeOutputs()).toEqual([]);
          }
          expectValid(request, reply);
          for (const output of core.takeOutputs())
            if (output.type === 'save') core.saved(output.state, 2 * L);
        }
      }),
      { seed: SEED, numRuns: sweepOr(1_000, 300) },
    );
    expect([...seen]).toEqual(
      expect.arrayContaining(['BAD_REQUEST', 'UNKNOWN_PEER', 'vote', 'beat', 'peer', 'state']),
    );
    expect([...seen]).not.toContain('INTERNAL');
  });

  test('the node keeps running, and malformed requests do not depose the leader', async () => {
    await fc.assert(
      fc.property(fc.array(raw, { minLength: 5, maxLength: 20 }), async (requests) => {
        const cluster = new NodeCluster();
        const { leader } = await cluster.elect();
        for (const request of requests) {
          const wasLeader = leader.node.isLeader();
          const reply = (await leader.transport.receive?.(request, 'test')) as RaftReply;
          expectValid(request, reply);
          const isBad = isErrorReply(reply) && reply.code === 'BAD_REQUEST';
          if (isBad) expect(leader.node.isLeader()).toBe(wasLeader);
        }
        await settle();
        expect(leader.transport.isServing).toBe(true);
        expect(
          leader.errors
            .map(({ code }) => code)
            .filter((code) => code !== 'DUPLICATE_PEER' && code !== 'CONFLICTING_LEADER'),
        ).toEqual([]);
      }),
      { seed: SEED, numRuns: sweepOr(50, 5) },
    );
  });
});

function expectValid(request: unknown, reply: RaftReply): void {
  const sent = JSON.parse(JSON.stringify(reply)) as RaftReply;
  expect(sent).toEqual(reply);
  if (isErrorReply(reply)) {
    expect(reply).toEqual({
      code: expect.any(String),
      message: expect.any(String),
      ...('term' in reply ? { term: expect.any(Number) } : {}),
    });
    expect(() => decodePeerReply(sent)).toThrow(expect.objectContaining({ code: reply.code }));
    return;
  }
  const { type } = request as { type: string };
  if (type === 'vote') decodeVoteReply(sent);
  else if (type === 'beat') decodeBeatReply(sent);
  else if (type === 'transfer' || type === 'peer') decodePeerReply(sent);
  else if (type === 'writes') decodeWritesReply(sent, (request as { writes: [] }).writes.length);
  else if (type === 'leader') expect(Object.keys(sent)).toEqual(['leader']);
  else if (type === 'metrics') expect(sent).toMatchObject({ isRunning: true, received: expect.any(Object) });
  else
    expect(Object.keys(sent).filter((key) => !['leaseMs', 'health', 'startupWaitMs'].includes(key))).toEqual([
      ...['ip', 'state', 'term', 'leader', 'isLeader', 'rejoining', 'votes', 'peers', 'members'],
    ]);
}
