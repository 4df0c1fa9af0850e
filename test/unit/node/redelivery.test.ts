import { RaftCore, RaftPeerSet } from 'raftbeat';
import { describe, expect, test } from 'vitest';
import { SeenHeartbeats } from '../../../src/runtime/driving/seen-heartbeats.ts';
import { A, B, C, H, L } from '../../support/constants.ts';
import { leaderOf } from '../../support/core/helpers.ts';
import { elected } from '../../support/schedules/service.ts';
import { NodeCluster, type NodeClusterOptions } from '../../support/virtual/node-cluster.ts';

describe.each(['nodes', 'groups'] as const)('%s elect a new leader', (kind) => {
  test.each([
    ['heartbeats', ['beat', 'beats']],
    ['vote requests', ['vote', 'groups']],
  ])("while a queue redelivers a dead leader's %s", async (_, types) => {
    const service = await elected(kind, { usesRecord: true });
    // No promise denies the vote requests of a transfer.
    await service.finish<unknown>(service.leader.raft.resign());
    await service.world.advance(L);
    const { leader, network, world } = service;
    const copies = network.sent.filter(
      ({ from, request }) => from === leader.ip && types.includes(request.type),
    );
    expect(copies).not.toEqual([]);
    service.kill(leader);
    for (let ms = 0; ms < 1.6 * L; ms += H) {
      for (const { to, request } of copies.slice(-8)) void network.receive(to, request);
      await world.advance(H);
    }
    expect(service.leader).toBeDefined();
  });
});

const BEAT = { type: 'beat', peer: leaderOf(B, 1), datums: [], leaderTimeoutMs: L, sentAt: 5_000 };

describe('a follower', () => {
  /** Delivers two heartbeats, and returns the reply to the second. */
  async function secondReply(
    first: object,
    afterMs: number,
    second: object,
    options: NodeClusterOptions = {},
  ) {
    const cluster = new NodeCluster([A, B, C], options);
    await cluster.node(A).start();
    await cluster.network.receive(A, first);
    await cluster.advance(afterMs);
    return cluster.network.receive(A, second);
  }

  test('rejects a copy after a heartbeat interval, and acknowledges an earlier one', async () => {
    expect(await secondReply(BEAT, H, BEAT)).toEqual({
      code: 'OUT_OF_DATE',
      message: 'this heartbeat was already delivered 100 ms ago',
    });
    expect(await secondReply(BEAT, H - 1, BEAT)).toMatchObject({ sentAt: 5_000 });
  });

  test.each([
    ['was reordered, or comes from a restarted sender', { ...BEAT, sentAt: 1 }],
    ['has a new term', { ...BEAT, peer: leaderOf(B, 2) }],
  ])('acknowledges a heartbeat that %s', async (_, beat) => {
    expect(await secondReply(BEAT, 5 * H, beat)).toMatchObject({ sentAt: beat.sentAt });
  });

  test.each([1, 5_000])('stores new data from a late heartbeat whose sentAt is %i', async (sentAt) => {
    const [none, revision] = [
      { term: 0, seq: 0 },
      { term: 1, seq: 1 },
    ];
    const data = { prev: none, committed: none, membersRevision: none, batches: [] };
    const batches = [{ revision, ops: [{ key: 'k', value: '1', timestamp: 1 }] }];
    const late = { ...BEAT, sentAt, data: { ...data, batches } };
    expect(await secondReply({ ...BEAT, data }, 5 * H, late, { registry: true })).toMatchObject({
      data: { ok: true, match: revision },
    });
  });

  test.each([
    ['without sentAt', { ...BEAT, sentAt: undefined }, {}],
    ['under the Nacos rules', BEAT, { rules: 'nacos' }],
  ] as const)('accepts a copy %s', async (_, beat, options) => {
    expect(await secondReply(beat, 5 * H, beat, options)).toMatchObject({ state: 'FOLLOWER' });
  });
});

test('a direct call of receivedBeat accepts a copy', () => {
  const core = new RaftCore({ peers: new RaftPeerSet({ local: A, members: [A, B, C] }), random: () => 0 });
  core.receivedBeat(BEAT, 0);
  expect(core.receivedBeat(BEAT, L)).toMatchObject({ sentAt: 5_000 });
});

test('old heartbeats are forgotten, unless their copies keep arriving', () => {
  const seen = new SeenHeartbeats();
  seen.check(BEAT, 0, H);
  for (let sentAt = 0; sentAt < 1_000; sentAt++) {
    seen.check({ ...BEAT, sentAt }, 0, H);
    if (sentAt % 250 === 0) expect(() => seen.check(BEAT, L, H)).toThrow('already delivered');
  }
  expect(() => seen.check({ ...BEAT, sentAt: 0 }, L, H)).not.toThrow();
});
