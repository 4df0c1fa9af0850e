import { type RaftMetrics, RaftNode } from 'raftbeat';
import { formatReport, simulate } from 'raftbeat/testing';
import { expect, test } from 'vitest';
import { SimRandom } from '../../../src/testing/sim/random.ts';
import { L } from '../../support/constants.ts';
import { NodeCluster, type Peer } from '../../support/virtual/node-cluster.ts';

test('the simulator detects a health report that overstates failuresTolerated', async () => {
  class Optimist extends RaftNode {
    override metrics(): RaftMetrics {
      const metrics = super.metrics();
      return metrics.isLeader ? { ...metrics, health: { ...metrics.health, failuresTolerated: 2 } } : metrics;
    }
  }
  const report = await simulate({ seed: 1, nodes: Optimist, faults: [] });
  expect(
    report.violations.map(({ check }) => check),
    formatReport(report, 0),
  ).toEqual(['HEALTH']);
});

// The simulator normally ends every fault before it checks health, but this test leaves the faults in place.
// It then takes down another `failuresTolerated` nodes and expects a leader. Finally, it takes down one more
// node and expects no leader.
test.each(Array.from({ length: 40 }, (_, seed) => seed))(
  'failuresTolerated predicts how many more node failures the cluster survives (seed %i)',
  async (seed) => {
    const random = new SimRandom(seed, 'health');
    const ips = Array.from({ length: random.pick([3, 4, 5, 7]) }, (_, at) => `n${at}:1`);
    const cluster = new NodeCluster(ips, {
      registry: true,
      readmit: random.chance(0.5),
      random: () => random.next(),
    });
    const { followers } = await cluster.elect();
    await cluster.advance(L);
    const failed = new Set<Peer>();
    const fail = (peer: Peer): void => {
      failed.add(peer);
      cluster.network.isolate(peer.ip);
    };
    for (const peer of followers) {
      if (random.chance(0.2)) fail(peer);
      else if (random.chance(0.3)) {
        await peer.node.stop();
        Object.assign(peer.store, { state: null, kept: null });
        await peer.node.start();
      }
    }
    await cluster.advance(10 * L);

    const findLeader = () => cluster.peers.find(({ node }) => node.isLeader());
    for (let left = findLeader()?.node.metrics().health.failuresTolerated ?? -1; left >= 0; left--) {
      const leader = findLeader();
      expect(leader?.node.metrics().health.failuresTolerated).toBe(left);
      fail(leader as Peer);
      await cluster.advance(6 * L);
    }

    expect(cluster.leaders).toEqual([]);
    const running = cluster.peers.filter((peer) => !failed.has(peer));
    const wiped = running.filter(({ store }) => store.state === null || store.state.learner !== undefined);
    const idsOf = (peers: Iterable<Peer>) => [...peers].map(({ ip }) => ip).sort();
    for (const { node } of running) {
      const { ok, text, missing, nonVoting } = node.metrics().health;
      expect([ok, missing, nonVoting.toSorted()]).toEqual([false, idsOf(failed), idsOf(wiped)]);
      expect(text).toMatch(/No quorum.*raftbeat recover/);
    }
  },
);
