import { describe, expect, test } from 'vitest';
import { L } from '../../support/constants.ts';
import { forbidUnhandledRejections } from '../../support/promises.ts';
import { NodeCluster } from '../../support/virtual/node-cluster.ts';
import { beat } from '../../support/virtual/requests.ts';

forbidUnhandledRejections();

describe('event order:', () => {
  test('the winner of an election emits stateChange twice, then leaderElectFinished, then makeLeader', async () => {
    const cluster = new NodeCluster();
    const { leader, followers } = await cluster.elect();
    expect(leader.events).toEqual([
      'stateChange FOLLOWER>CANDIDATE 1',
      'stateChange CANDIDATE>LEADER 1',
      'leaderElectFinished 1',
      `makeLeader ${leader.ip} 1`,
    ]);
    for (const { events } of followers) expect(events).toEqual([`makeLeader ${leader.ip} 1`]);
  });

  test('when the lease expires, the leader emits stateChange, then leaderLost', async () => {
    const cluster = new NodeCluster();
    const { leader } = await cluster.elect();
    cluster.network.isolate(leader.ip);
    leader.events.length = 0;
    await cluster.advance(L);
    expect(leader.events).toEqual(['stateChange LEADER>FOLLOWER 1', `leaderLost ${leader.ip} 1`]);
  });

  test('a follower emits leaderLost for the old leader before makeLeader for the new leader', async () => {
    const cluster = new NodeCluster();
    const { leader, followers } = await cluster.elect();
    const { ip, events } = followers[0];
    events.length = 0;
    await cluster.network.receive(ip, beat(followers[1].ip, 5));
    expect(events).toEqual([`leaderLost ${leader.ip} 1`, `makeLeader ${followers[1].ip} 5`]);
  });

  test('a deposed leader emits stateChange, leaderLost, then makeLeader', async () => {
    const cluster = new NodeCluster();
    const { leader, followers } = await cluster.elect();
    leader.events.length = 0;
    await cluster.network.receive(leader.ip, beat(followers[0].ip, 5));
    expect(leader.events).toEqual([
      'stateChange LEADER>FOLLOWER 5',
      `leaderLost ${leader.ip} 1`,
      `makeLeader ${followers[0].ip} 5`,
    ]);
  });

  test('the old state in each stateChange event is the new state of the previous event', async () => {
    const cluster = new NodeCluster();
    await cluster.elect();
    for (let round = 0; round < 5; round++) {
      const heal = cluster.network.isolate(cluster.leaders[0]!);
      await cluster.advance(3 * L);
      heal();
      await cluster.until(() => cluster.leaders.length === 1);
      await cluster.advance(L);
    }
    for (const { events, node } of cluster.peers) {
      const changes = events.filter((event) => event.startsWith('stateChange'));
      const pairs = changes.map((event) => event.split(' ')[1]!.split('>'));
      const terms = changes.map((event) => Number(event.split(' ')[2]));
      expect(pairs.map(([from]) => from)).toEqual(
        ['FOLLOWER', ...pairs.slice(0, -1).map(([, to]) => to)].slice(0, pairs.length),
      );
      expect(terms).toEqual(terms.toSorted((a, b) => a - b));
      expect(pairs.at(-1)?.[1] ?? 'FOLLOWER').toBe(node.state);
    }
    expect(cluster.tooEarly).toEqual([]);
  });

  test('makeLeader and leaderLost alternate on every node across repeated failovers', async () => {
    const cluster = new NodeCluster();
    await cluster.elect();
    for (let round = 0; round < 5; round++) {
      const heal = cluster.network.isolate(cluster.leaders[0]!);
      await cluster.advance(3 * L);
      heal();
      await cluster.until(() => cluster.leaders.length === 1);
    }
    for (const { events } of cluster.peers) {
      const emitted = events.filter((event) => /^(makeLeader|leaderLost)/.test(event));
      emitted.forEach((event, at) => {
        const [name, ip, term] = event.split(' ');
        if (at % 2 === 0) expect(name).toBe('makeLeader');
        else expect([name, ip, term]).toEqual(['leaderLost', ...emitted[at - 1]!.split(' ').slice(1)]);
      });
    }
  });

  test('a node updates its state before it calls makeLeader and leaderLost listeners', async () => {
    const cluster = new NodeCluster();
    const seen: unknown[] = [];
    for (const { node } of cluster.peers) {
      node.on('makeLeader', ({ leader, local, term }) => {
        seen.push([
          node.leader?.ip === leader.ip,
          node.term === term,
          local.ip === node.ip,
          node.isLeader() === (leader.ip === node.ip),
        ]);
      });
      node.on('leaderLost', ({ leader }) => {
        seen.push([node.leader === null, leader.ip !== node.ip || !node.isLeader()]);
      });
    }
    const { leader } = await cluster.elect();
    cluster.network.isolate(leader.ip);
    await cluster.advance(3 * L);
    expect(seen.length).toBeGreaterThan(5);
    expect(seen.flat()).not.toContain(false);
  });
});
