import { MakeLeaderEvent } from 'raftbeat';
import { describe, expect, test } from 'vitest';
import { A, B, C, CoreCluster, type CoreNode, H, L, LATENCY } from '../../support/core/cluster.ts';
import { leaderOf, startNode } from '../../support/core/helpers.ts';

// These tests cover rule D8 of the protocol specification.
describe('the makeLeader event', () => {
  test('is not emitted by a new leader until that leader has a lease', () => {
    const cluster = new CoreCluster([A, B, C]);
    cluster.drops = (_from, _to, request) => request.type === 'beat';
    cluster.runUntil(() => cluster.ips.some((ip) => cluster.node(ip).self.state === 'LEADER'));
    const winner = cluster.ips
      .map((ip) => cluster.node(ip))
      .find((node) => node.self.state === 'LEADER') as CoreNode;
    expect(winner.events).toEqual(['leaderElectFinished 1']);
    expect(winner.core.isLeader(cluster.now)).toBe(false);
    cluster.drops = () => false;
    cluster.run(H + 2 * LATENCY);
    expect(winner.events).toEqual(['leaderElectFinished 1', `makeLeader ${winner.ip} 1`]);
    expect(winner.core.isLeader(cluster.now)).toBe(true);
  });

  test("is emitted when either the leader's id or its term changes", () => {
    const { core, events } = startNode();
    core.receivedBeat({ peer: leaderOf(B, 5), datums: [] }, 1);
    core.receivedBeat({ peer: leaderOf(B, 5), datums: [] }, 2);
    core.receivedBeat({ peer: leaderOf(B, 6), datums: [] }, 3);
    core.receivedBeat({ peer: leaderOf(C, 7), datums: [] }, 4);
    expect(events).toEqual([
      'makeLeader b:1 5',
      'leaderLost b:1 5',
      'makeLeader b:1 6',
      'leaderLost b:1 6',
      'makeLeader c:1 7',
    ]);
  });

  test('contains the term and copies of the leader and the local node', () => {
    const { core } = startNode();
    const events: MakeLeaderEvent[] = [];
    core.peers.on('makeLeader', (event) => events.push(event));
    core.receivedBeat({ peer: leaderOf(B, 9), datums: [] }, 1);
    expect(events[0]).toBeInstanceOf(MakeLeaderEvent);
    expect(events[0]).toMatchObject({
      term: 9,
      leader: { ip: B, term: 9 },
      local: { ip: A, term: 9, voteFor: B },
    });
  });
});

// These tests cover rule D9 of the protocol specification.
describe('the leaderLost event', () => {
  test('is emitted exactly once when a follower has received no heartbeat for an election timeout', () => {
    const { core, events } = startNode();
    core.receivedBeat({ peer: leaderOf(B, 5), datums: [] }, 10);
    expect(core.nextDeadline()).toBe(10 + L);
    core.tick(10 + L - 0.1);
    expect(core.peers.leader?.ip).toBe(B);
    core.tick(10 + L);
    core.tick(10 + L + 1);
    expect(core.peers.leader).toBeNull();
    expect(events).toEqual(['makeLeader b:1 5', 'leaderLost b:1 5']);
  });

  test('is not emitted for a leader that was never announced with makeLeader', () => {
    const cluster = new CoreCluster([A, B, C]);
    cluster.drops = (_from, _to, request) => request.type === 'beat';
    cluster.run(2 * L + 500);
    const events = cluster.ips.flatMap((ip) => cluster.node(ip).events);
    expect(events.filter((event) => event.startsWith('leaderElectFinished')).length).toBeGreaterThan(0);
    expect(events.filter((event) => event.startsWith('leaderLost'))).toEqual([]);
  });
});
