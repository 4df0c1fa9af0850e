import { describe, expect, test } from 'vitest';
import { A, B, C, CoreCluster, CoreNode, H, IN_USE, L } from '../../../support/core/cluster.js';
import { contents, formatBatches, LIMITS, RegistryFixture } from '../../../support/core/registry.js';

function quiet(): CoreCluster {
  const cluster = new CoreCluster([A, B, C], { registry: LIMITS });
  for (const ip of cluster.ips) cluster.core(ip).sendBeatOnly = true;
  return cluster;
}

describe('sendBeatOnly', () => {
  test('idle heartbeats carry no data but renew the lease', () => {
    const cluster = quiet();
    const first = cluster.elect();
    cluster.run(L);
    cluster.sent.length = 0;
    cluster.run(3 * L);
    const beats = cluster.sent.filter(({ request }) => request.type === 'beat');
    expect(beats.length).toBeGreaterThan(50);
    expect(beats.filter(({ request }) => 'data' in request)).toEqual([]);
    expect(cluster.leaders).toEqual([first]);
  });

  test('a new leader can serve reads without a write', () => {
    const cluster = quiet();
    const first = cluster.elect();
    const id = cluster.read(first, 'k');
    cluster.run(H);
    expect(cluster.node(first).answers.get(id)).toEqual({ datum: null });
  });

  test('writes still commit and reach every node', () => {
    const cluster = quiet();
    const first = cluster.elect();
    cluster.run(L);
    const id = cluster.write(first, { key: 'k', value: '1' });
    cluster.run(2 * H);
    expect(cluster.node(first).answers.has(id)).toBe(true);
    for (const node of cluster.nodes.values()) expect(contents(node)).toEqual({ k: '1@1' });
  });

  test('a lost write is retransmitted until it commits', () => {
    const fixture = new RegistryFixture();
    fixture.node.core.sendBeatOnly = true;
    fixture.lead();
    fixture.ack(B, '2/1');
    fixture.write({ key: 'k', value: '1' });
    fixture.clearSent();
    fixture.pass(4 * H);
    expect(formatBatches(fixture.sentTo(B))).toBe('2/1: 2/2');
  });

  test('a follower that missed a write receives it together with the next write', () => {
    const cluster = quiet();
    const first = cluster.elect();
    const [missing, other] = cluster.ips.filter((ip) => ip !== first) as [string, string];
    cluster.run(L);
    cluster.isolate(missing);
    cluster.write(first, { key: 'a', value: '1' });
    cluster.run(5 * H);
    cluster.heal();
    cluster.run(5 * H);
    expect([missing, other].map((ip) => contents(cluster.node(ip)))).toEqual([{}, { a: '1@1' }]);
    cluster.write(first, { key: 'b', value: '1' });
    cluster.run(5 * H);
    expect(contents(cluster.node(missing))).toEqual({ a: '1@1', b: '1@1' });
  });

  test('is off by default, for both the registry and Nacos datums', () => {
    for (const options of [{ registry: LIMITS }, { rules: 'nacos' }] as const) {
      const { core } = new CoreNode(A, [A, B, C], IN_USE, options);
      expect(core.sendBeatOnly).toBe(false);
      core.sendBeatOnly = true;
      expect(core.sendBeatOnly).toBe(true);
    }
  });

  test('can be toggled at any time', () => {
    const cluster = quiet();
    const first = cluster.elect();
    cluster.run(L);
    cluster.core(first).sendBeatOnly = false;
    cluster.sent.length = 0;
    cluster.run(L);
    expect(cluster.sent.some(({ request }) => request.type === 'beat' && 'data' in request)).toBe(true);
  });
});
