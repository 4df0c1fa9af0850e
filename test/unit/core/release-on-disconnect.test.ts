import { describe, expect, test } from 'vitest';
import { Lease } from '../../../src/core/lease.ts';
import { resolveTiming } from '../../../src/core/timing.ts';
import {
  A,
  B,
  C,
  CoreCluster,
  type CoreNode,
  D,
  H,
  IN_USE,
  L,
  LATENCY,
  LEASE,
  STAGGER,
  TIMING,
} from '../../support/core/cluster.ts';
import { ack, beat, startNode, thrownBy, winner } from '../../support/core/helpers.ts';
import { RegistryFixture } from '../../support/core/registry.ts';

const RELEASE = { releaseOnDisconnect: true } as const;

/** Returns a three-node cluster with an established leader. */
function led(options: { releaseOnDisconnect?: boolean } = RELEASE) {
  const cluster = new CoreCluster([A, B, C], options);
  const leader = cluster.elect();
  cluster.run(2 * H);
  const followers = cluster.ips.filter((ip) => ip !== leader);
  return { cluster, leader, followers: followers as [string, string] };
}

function disconnect(cluster: CoreCluster, ip: string, from: string): void {
  cluster.core(ip).disconnected(from, cluster.now);
  cluster.runOutputs(ip);
}

describe('`releaseOnDisconnect`', () => {
  test('completes a failover within a few round trips when all followers lose their connection to the leader', () => {
    const { cluster, leader, followers } = led();
    cluster.kill(leader);
    for (const ip of followers) disconnect(cluster, ip, leader);
    expect(cluster.runUntil(() => cluster.leaders.length === 1)).toBeLessThanOrEqual(8 * LATENCY);
    expect(followers).toContain(cluster.leaders[0]);
  });

  test('makes a follower emit leaderLost as soon as its connection to the leader closes', () => {
    const { cluster, leader, followers } = led();
    const node = cluster.node(followers[0]);
    disconnect(cluster, node.ip, leader);
    expect(node.events.at(-1)).toBe(`leaderLost ${leader} ${node.self.term}`);
    expect(node.leader).toBeNull();
  });

  test("starts no new term while only one of two followers has noticed the leader's crash", () => {
    const { cluster, leader, followers } = led();
    const [first, second] = followers;
    const { term } = cluster.node(second).self;
    cluster.kill(leader);
    disconnect(cluster, first, leader);
    cluster.run(LEASE - 3 * H);
    expect(cluster.leaders).toEqual([]);
    expect(cluster.nodes.get(second)?.self.term).toBe(term);
    disconnect(cluster, second, leader);
    expect(cluster.runUntil(() => cluster.leaders.length === 1)).toBeLessThan(L);
  });

  test('does not depose a live leader when only one follower disconnects', () => {
    const { cluster, leader, followers } = led();
    disconnect(cluster, followers[0], leader);
    disconnect(cluster, leader, followers[0]);
    cluster.run(5 * L);
    expect(cluster.leaders).toEqual([leader]);
    expect(cluster.node(followers[0]).leader).toBe(leader);
  });

  test('ignores a lost connection between two followers', () => {
    const { cluster, followers } = led();
    const [first, second] = followers;
    const { core } = cluster.node(first);
    const due = core.nextDeadline();
    disconnect(cluster, first, second);
    expect(core.nextDeadline()).toBe(due);
    expect(cluster.node(first).leader).not.toBeNull();
  });

  test('when it is off, the leader and its followers ignore disconnects', () => {
    const { cluster, leader, followers } = led({});
    for (const ip of followers) {
      const due = cluster.core(ip).nextDeadline();
      disconnect(cluster, ip, leader);
      disconnect(cluster, leader, ip);
      expect(cluster.core(ip).nextDeadline()).toBe(due);
    }
    expect(cluster.leaders).toEqual([leader]);
  });

  test("does not end a node's startup wait when a peer disconnects", () => {
    const node = startNode(RELEASE);
    node.core.disconnected(B, 1);
    expect(node.core.nextDeadline()).toBeGreaterThanOrEqual(L);
  });

  test.each([L, 3 * L])(
    'ignores a disconnect from a leader that has already timed out (%s ms after the last heartbeat)',
    (ms) => {
      const node = startNode(RELEASE, { ...IN_USE, term: 5 }, [A, B, { ip: C, priority: 2 }]);
      node.core.receivedBeat(beat(B, 5), 1);
      const due = node.core.nextDeadline();
      node.core.disconnected(B, 1 + ms);
      expect(node.core.nextDeadline()).toBe(due);
    },
  );

  test('makes the followers campaign `staggerMs` apart after the leader disconnects', () => {
    const { cluster, leader, followers } = led();
    const dues = followers.map((ip) => {
      disconnect(cluster, ip, leader);
      return cluster.core(ip).nextDeadline() - cluster.now;
    });
    expect(dues.toSorted((a, b) => a - b)).toEqual([0, STAGGER]);
  });

  test('is not supported under the Nacos rules', () => {
    const options = { ...RELEASE, rules: 'nacos' } as const;
    expect(thrownBy(() => startNode(options)).code).toBe('BAD_OPTION');
  });
});

describe('a leader that loses the connection to a follower', () => {
  test('steps down immediately if the remaining acknowledgements no longer form a quorum', () => {
    const { cluster, leader, followers } = led();
    disconnect(cluster, leader, followers[0]);
    expect(cluster.leaders).toEqual([leader]);
    disconnect(cluster, leader, followers[1]);
    expect(cluster.node(leader).self.state).toBe('FOLLOWER');
    expect(cluster.node(leader).events.at(-1)).toMatch(/^leaderLost/);
  });

  /**
   * Returns a leader that was elected after two election timeouts. Node B acknowledged the leader's first
   * heartbeat, and node C disconnected two heartbeats later.
   */
  function withoutC(): CoreNode {
    const node = winner(2 * L, [A, B, C], RELEASE);
    node.core.receivedBeatReply(B, ack(2 * L), 2 * L);
    node.core.tick(2 * L + H);
    node.core.tick(2 * L + 2 * H);
    node.core.disconnected(C, 2 * L + 2 * H);
    return node;
  }

  test('ignores acknowledgements of heartbeats sent at or before the disconnect', () => {
    const node = withoutC();
    for (const sentAt of [2 * L + H, 2 * L + 2 * H])
      node.core.receivedBeatReply(C, { ...ack(sentAt), ip: C }, 2 * L + 2 * H);
    expect(node.core.isLeader(2 * L + LEASE - 0.01)).toBe(true);
    expect(node.core.isLeader(2 * L + LEASE)).toBe(false);
  });

  test('still renews its lease when that follower acknowledges a heartbeat sent after the disconnect', () => {
    const node = withoutC();
    node.core.tick(2 * L + 3 * H);
    node.core.receivedBeatReply(C, { ...ack(2 * L + 3 * H), ip: C }, 2 * L + 3 * H);
    expect(node.core.isLeader(2 * L + 3 * H + LEASE - 0.01)).toBe(true);
  });

  test("ignores that follower's earlier acknowledgements, even after a membership change", () => {
    const lease = new Lease(resolveTiming(TIMING));
    lease.begin(0, [B, C], [B, C], 1);
    lease.disconnected(B, 10);
    lease.changeMembers([B, C, D], [B, C, D], 2);
    lease.acknowledged(B, 10, 11);
    lease.acknowledged(C, 10, 11);
    expect(lease.tryAcquire(11)).toBe(false);
    lease.acknowledged(D, 10, 11);
    expect(lease.tryAcquire(11)).toBe(true);
  });

  test('recomputes its lease from the remaining acknowledgements', () => {
    const node = winner(2 * L, [A, B, C], RELEASE);
    node.core.receivedBeatReply(B, ack(2 * L), 2 * L);
    node.core.tick(2 * L + H);
    node.core.receivedBeatReply(C, { ...ack(2 * L + H), ip: C }, 2 * L + H);
    node.core.disconnected(C, 2 * L + H);
    expect(node.core.isLeader(2 * L + LEASE - 0.01)).toBe(true);
    expect(node.core.isLeader(2 * L + LEASE)).toBe(false);
  });
});

describe('a linearizable read with releaseOnDisconnect', () => {
  /** Returns the send time of the latest heartbeat to B. */
  const newest = (fixture: RegistryFixture): number => fixture.requests('beat', B).at(-1)?.sentAt as number;

  /** Returns a leader. Node B has acknowledged the leader's latest heartbeat. */
  function leading(): RegistryFixture {
    const fixture = new RegistryFixture(RELEASE);
    fixture.lead();
    fixture.ack(B, '2/1');
    fixture.cluster.run(H / 2);
    fixture.ack(B, undefined, { sentAt: newest(fixture) });
    return fixture;
  }

  test('waits for a quorum to acknowledge a heartbeat that was sent after the read', () => {
    const fixture = leading();
    const before = newest(fixture);
    fixture.clearSent();
    const id = fixture.read('k');
    expect(fixture.requests('beat', B)).toHaveLength(1);
    fixture.ack(B, undefined, { sentAt: before });
    expect(fixture.outcome(id)).toBe('open');
    fixture.ack(B);
    expect(fixture.outcome(id)).toBe('read null');
  });

  test('shares one confirming heartbeat with other waiting reads', () => {
    const fixture = leading();
    fixture.clearSent();
    const first = fixture.read('k');
    fixture.cluster.run(1);
    const sentAt = newest(fixture);
    const later = [fixture.read('k'), fixture.read('k')];
    expect(fixture.requests('beat', B)).toHaveLength(1);
    fixture.ack(B, undefined, { sentAt });
    expect([first, ...later].map((id) => fixture.outcome(id))).toEqual(['read null', 'open', 'open']);
    expect(fixture.requests('beat', B)).toHaveLength(2);
    fixture.ack(C, undefined, { sentAt: newest(fixture) });
    expect(later.map((id) => fixture.outcome(id))).toEqual(['read null', 'read null']);
  });

  test('waits for the next heartbeat if the read starts at the same instant as the last heartbeat', () => {
    const fixture = leading();
    fixture.read('k');
    fixture.ack(B);
    fixture.clearSent();
    const id = fixture.read('k');
    expect([fixture.outcome(id), fixture.requests('beat', B)]).toEqual(['open', []]);
    fixture.cluster.run(H);
    fixture.ack(B);
    expect(fixture.outcome(id)).toBe('read null');
  });

  test.each<[string, string, (fixture: RegistryFixture) => number | undefined]>([
    ['the removal of a missing key', 'ok null', (fixture) => fixture.write({ key: 'k', value: null })[0]],
    [
      'a failed compare-and-swap',
      'CONFLICT',
      (fixture) => fixture.write({ key: 'k', value: '1', ifTimestamp: 7 })[0],
    ],
    [
      'the removal of a non-member',
      'BAD_TARGET',
      ({ node, cluster }) => {
        const asked = { id: 77, change: { action: 'remove', ip: 'x:1' }, term: node.self.term } as const;
        node.core.changeMembers(asked, cluster.now);
        cluster.runOutputs(node.ip);
        return 77;
      },
    ],
  ])('waits for a quorum to confirm leadership, and so does %s', (_what, outcome, ask) => {
    const fixture = leading();
    const before = newest(fixture);
    const id = ask(fixture);
    fixture.ack(B, undefined, { sentAt: before });
    expect(fixture.outcome(id)).toBe('open');
    fixture.ack(B);
    expect(fixture.outcome(id)).toBe(outcome);
  });

  test('completes immediately on a sole voter', () => {
    const fixture = new RegistryFixture({
      ...RELEASE,
      members: [A],
      stored: { ...IN_USE, term: 1 } as never,
    });
    fixture.cluster.run(L);
    expect(fixture.outcome(fixture.read('k'))).toBe('read null');
  });
});
