import type { ErrorReply, PeerSnapshot } from 'raftbeat';
import { describe, expect, test } from 'vitest';
import { A, B, C, DEADLINE, H, L } from '../../support/constants.ts';
import { forbidUnhandledRejections } from '../../support/promises.ts';
import { slowTest, sweepOr } from '../../support/sweeps.ts';
import { CARRY, LOSE, type Treatment } from '../../support/virtual/network.ts';
import { NodeCluster } from '../../support/virtual/node-cluster.ts';
import { beat } from '../../support/virtual/requests.ts';

forbidUnhandledRejections();

const OUT_OF_DATE: ErrorReply = { code: 'OUT_OF_DATE', message: 'over', term: 1 };

describe("a peer's reply", () => {
  test('does not renew the lease if it arrives after the deadline', async () => {
    const cluster = new NodeCluster();
    const { leader } = await cluster.elect();
    await cluster.advance(H);
    cluster.network.treat((from, _to, { type }) =>
      from === leader.ip && type === 'beat' ? { does: 'carry', replyMs: DEADLINE } : null,
    );
    const last = cluster.now;
    await cluster.until(() => !leader.node.isLeader(), 2 * L);
    expect(cluster.now - last).toBeLessThan(L);
  });

  test('that arrives after the deadline does not change the term', async () => {
    const cluster = new NodeCluster();
    const { leader } = await cluster.elect();
    await cluster.advance(H);
    let late = 0;
    cluster.network.treat((from, to, { type }) =>
      from === leader.ip &&
      type === 'beat' &&
      to === cluster.peers.find((other) => other !== leader)!.ip &&
      late++ === 0
        ? { does: 'carry', replyMs: DEADLINE, alter: () => ({ ...OUT_OF_DATE, term: 50 }) }
        : null,
    );
    await cluster.advance(2 * L);
    expect(late).toBeGreaterThan(1);
    expect(leader.node.term).toBe(1);
    expect(cluster.leaders).toEqual([leader.ip]);
  });

  test('is attributed to the peer that was asked, even if the reply claims a different node id', async () => {
    const cluster = new NodeCluster([A, B, C, 'd:1', 'e:1']);
    // Make every node except A claim the same false id in its replies. A candidate that counted votes by the
    // claimed id would never reach a quorum.
    cluster.network.treat((_from, to) => ({
      does: 'carry',
      alter: (reply) => (to === A ? reply : { ...(reply as PeerSnapshot), ip: 'nobody:1' }),
    }));
    const { leader } = await cluster.elect();
    await cluster.advance(5 * L);
    expect(cluster.leaders).toEqual([leader.ip]);
    expect(leader.node.peers.map(({ ip }) => ip)).toEqual([A, B, C, 'd:1', 'e:1']);
    expect(leader.errors).toEqual([]);
  });

  slowTest('counts as only one vote or acknowledgement even if its sender claims several ids', async () => {
    const cluster = new NodeCluster([A, B, C, 'd:1', 'e:1']);
    const others = [B, C, 'd:1', 'e:1'];
    let turn = 0;
    cluster.network.treat((from, to) => {
      if (from !== A && to !== A) return LOSE;
      if (to !== B && to !== A) return LOSE;
      return {
        does: 'carry',
        times: 3,
        alter: (reply) => ({ ...(reply as PeerSnapshot), ip: others[turn++ % 4]! }),
      };
    });
    await cluster.start();
    await cluster.advance(10 * L);
    expect(cluster.peers.map(({ node }) => node.state)).not.toContain('LEADER');
    expect(cluster.leaders).toEqual([]);
  });

  test('with a higher term deposes the leader, even if it is an error reply', async () => {
    for (const alter of [
      (reply: unknown) => ({ ...(reply as PeerSnapshot), term: 8 }),
      () => ({ ...OUT_OF_DATE, term: 8 }),
    ]) {
      const cluster = new NodeCluster();
      const { leader } = await cluster.elect();
      const heal = cluster.network.treat((from, _to, { type }) =>
        from === leader.ip && type === 'beat' ? { does: 'carry', alter } : null,
      );
      await cluster.until(() => leader.node.term === 8, 2 * H);
      heal();
      expect(leader.node.isLeader()).toBe(false);
      expect(leader.events.at(-1)).toBe(`leaderLost ${leader.ip} 1`);
    }
  });

  test('is ignored if it is malformed, even if it carries a higher term', async () => {
    const cluster = new NodeCluster();
    const { leader } = await cluster.elect();
    const beats = (alter: (reply: PeerSnapshot) => unknown): Treatment => ({
      does: 'carry',
      alter: (reply) => alter(reply as PeerSnapshot),
    });
    const treatments = [
      beats((reply) => ({ ...reply, term: 2 ** 53 })),
      beats((reply) => ({ ...reply, term: 9, state: 'KING' })),
      beats((reply) => ({ ...reply, term: 9, ip: '' })),
      beats((reply) => ({ ...reply, term: 9, requestTerm: -1 })),
      beats(() => ({ code: 'OUT_OF_DATE', term: 9 })),
      beats(() => ({ code: 'OUT_OF_DATE', message: 'over', term: '9' })),
      beats(() => ({ code: 'TEAPOT', message: 'short and stout', term: 9 })),
      beats((reply) => [{ ...reply, term: 9 }]),
    ];
    for (const treatment of treatments) {
      const heal = cluster.network.treat((from, to, { type }) =>
        from === leader.ip && type === 'beat' && to !== cluster.peers.find((other) => other !== leader)!.ip
          ? treatment
          : null,
      );
      await cluster.advance(2 * H);
      heal();
      expect([leader.node.term, leader.node.isLeader()]).toEqual([1, true]);
    }
  });
});

describe('an inbound request', () => {
  test('takes effect only once if the network duplicates it', async () => {
    const cluster = new NodeCluster();
    cluster.network.treat(() => ({ does: 'carry', times: 3 }));
    const { leader } = await cluster.elect();
    await cluster.advance(5 * L);
    expect(cluster.leaders).toEqual([leader.ip]);
    expect(cluster.peers.map(({ node }) => node.term)).toEqual([1, 1, 1]);
    expect(cluster.peers.map(({ store }) => store.state)).toEqual(
      Array(3).fill({ term: 1, voteFor: leader.ip, promisedMs: expect.any(Number) }),
    );
    expect(cluster.tooEarly).toEqual([]);
  });

  test('changes nothing if it comes from the old leader after a failover', async () => {
    const cluster = new NodeCluster();
    const { leader, followers } = await cluster.elect();
    const [vote] = cluster.sent(leader.ip, 'vote');
    cluster.network.isolate(leader.ip);
    await cluster.until(() => cluster.leaders.length === 1 && cluster.leaders[0] !== leader.ip);
    for (const { ip, node } of followers) {
      expect(await cluster.network.receive(ip, vote!.request)).toMatchObject({ granted: false, term: 2 });
      expect(node.term).toBe(2);
    }
    expect(await cluster.network.receive(cluster.leaders[0]!, beat(leader.ip, 1))).toMatchObject({
      code: 'OUT_OF_DATE',
      term: 2,
    });
    expect(cluster.leaders).toHaveLength(1);
  });

  test('from an unknown peer is rejected without changing the term or the members', async () => {
    const cluster = new NodeCluster();
    const { leader, followers } = await cluster.elect();
    for (const { ip } of [leader, followers[0]]) {
      for (const type of ['vote', 'beat', 'transfer'] as const) {
        const reply = await cluster.network.receive(ip, { ...beat('nobody:1', 9), type });
        expect(reply).toMatchObject({ code: 'UNKNOWN_PEER', message: 'can not find peer: nobody:1' });
      }
      expect(cluster.node(ip).term).toBe(1);
      expect(cluster.node(ip).peers).toHaveLength(3);
    }
    // The heartbeat has shown that another member list has a leader.
    expect(cluster.leaders).toEqual([]);
  });
});

slowTest('a cluster on a lossy network has at most one leader and never sends unsaved state', async () => {
  const cluster = new NodeCluster([A, B, C, 'd:1', 'e:1']);
  let draw = 1;
  cluster.network.treat(() => {
    draw = (draw * 48_271) % 2_147_483_647;
    const roll = draw / 2_147_483_647;
    if (roll < 0.1) return LOSE;
    if (roll < 0.2) return { does: 'loseReply' };
    if (roll < 0.3) return { does: 'carry', times: 2, replyMs: 50 };
    return CARRY;
  });
  const seen: number[] = [];
  await cluster.start();
  await cluster.world.until(() => {
    seen.push(cluster.leaders.length);
    return false;
  }, 30 * L);
  expect(Math.max(...seen)).toBe(1);
  expect(cluster.tooEarly).toEqual([]);
  expect(cluster.peers.flatMap(({ errors }) => errors)).toEqual([]);
});

test.each(sweepOr([150, 250, 350, 450], [450]))(
  'a cluster elects a stable leader when replies take %i ms instead of the expected 100 ms',
  async (replyMs) => {
    let draw = 1;
    const random = (): number => {
      draw = (draw * 16_807) % 2_147_483_647;
      return draw / 2_147_483_647;
    };
    const cluster = new NodeCluster([A, B, C, 'd:1', 'e:1'], { random });
    cluster.network.treat(() => ({ does: 'carry', replyMs }));
    await cluster.start();
    await cluster.until(() => cluster.leaders.length === 1, 20 * L);
    const { leaders } = cluster;
    await cluster.advance(20 * L);
    expect(cluster.leaders).toEqual(leaders);
  },
);
