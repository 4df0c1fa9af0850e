import { describe, expect, test } from 'vitest';
import { A, B, C, CoreCluster, CoreNode, H, IN_USE, L } from '../../../support/core/cluster.ts';
import { contents, formatBatches, LIMITS, RegistryFixture } from '../../../support/core/registry.ts';

function quiet(): CoreCluster {
  const cluster = new CoreCluster([A, B, C], { registry: LIMITS });
  for (const ip of cluster.ips) cluster.core(ip).sendBeatOnly = true;
  return cluster;
}

describe('sendBeatOnly', () => {
  test('makes an idle leader renew its lease with heartbeats that carry no data', () => {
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

  test('still lets a new leader serve reads before any write arrives', () => {
    const cluster = quiet();
    const first = cluster.elect();
    const id = cluster.read(first, 'k');
    cluster.run(H);
    expect(cluster.node(first).answers.get(id)).toEqual({ datum: null });
  });

  test('still lets writes commit and reach every node', () => {
    const cluster = quiet();
    const first = cluster.elect();
    cluster.run(L);
    const id = cluster.write(first, { key: 'k', value: '1' });
    cluster.run(2 * H);
    expect(cluster.node(first).answers.has(id)).toBe(true);
    for (const node of cluster.nodes.values()) expect(contents(node)).toEqual({ k: '1@1' });
  });

  test('still lets the leader resend an unacknowledged write', () => {
    const fixture = new RegistryFixture();
    fixture.node.core.sendBeatOnly = true;
    fixture.lead();
    fixture.ack(B, '2/1');
    fixture.write({ key: 'k', value: '1' });
    fixture.clearSent();
    fixture.pass(4 * H);
    expect(formatBatches(fixture.sentTo(B))).toBe('2/1: 2/2');
  });

  test('when enabled, a follower that missed a write does not catch up until the next write', () => {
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

  test('is off by default, in both registry mode and Nacos mode', () => {
    for (const options of [{ registry: LIMITS }, { rules: 'nacos' }] as const) {
      const { core } = new CoreNode(A, [A, B, C], IN_USE, options);
      expect(core.sendBeatOnly).toBe(false);
      core.sendBeatOnly = true;
      expect(core.sendBeatOnly).toBe(true);
    }
  });

  test('can be turned off at runtime, and heartbeats then carry data again', () => {
    const cluster = quiet();
    const first = cluster.elect();
    cluster.run(L);
    cluster.core(first).sendBeatOnly = false;
    cluster.sent.length = 0;
    cluster.run(L);
    expect(cluster.sent.some(({ request }) => request.type === 'beat' && 'data' in request)).toBe(true);
  });
});
