import { describe, expect, test } from 'vitest';
import { cleanups } from '../../support/cleanups.ts';
import { A, B, C, L } from '../../support/constants.ts';
import { HostCluster, leads } from '../../support/virtual/host-cluster.ts';
import { type Network, TestTransport } from '../../support/virtual/network.ts';
import { registryCluster } from '../../support/virtual/node-cluster.ts';

const LIMIT_BYTES = 8_000;

/** Gives every transport of this test a limit. Nodes read it in their constructor. */
function limitTransports(maxRequestBytes = LIMIT_BYTES): void {
  Object.assign(TestTransport.prototype, { maxRequestBytes });
  cleanups.push(async () => void Reflect.deleteProperty(TestTransport.prototype, 'maxRequestBytes'));
}

/** Returns the kinds of message that exceeded the limit. */
function oversized({ sent, answered }: Network): readonly string[] {
  const isOver = (message: unknown): boolean => Buffer.byteLength(JSON.stringify(message)) > LIMIT_BYTES;
  const requests = sent.filter(({ request }) => isOver(request)).map(({ request }) => request.type);
  const replies = answered.filter(({ reply }) => isOver(reply)).map(({ request }) => `${request.type} reply`);
  return [...new Set([...requests, ...replies])];
}

describe('a registry stays within maxRequestBytes', () => {
  test.each([
    ['short keys', 600, '', 0],
    ['long keys', 20, 'k'.repeat(1_020), 0],
    ['non-ASCII text', 40, '汉'.repeat(300), '🛰'.repeat(100)],
    ['quotes', 100, '"'.repeat(50), '"\\'],
    ['control characters', 20, '\u0001'.repeat(720), 0],
    ['unpaired surrogates', 20, '\ud800'.repeat(720), 0],
  ])('in writes, conflicts and snapshots with %s', async (_, count, prefix, value) => {
    limitTransports();
    const { cluster, leader, followers } = await registryCluster({ registry: { maxHistorySize: 5_000 } });
    const [writer, lagging] = followers;
    const keys = Array.from({ length: count }, (_, at) => `${prefix}${at}`);
    const heal = cluster.network.isolate(lagging.ip);
    await cluster.settle(Promise.all(keys.map((key) => writer.node.publish(key, value))));
    await cluster.settle(Promise.all(keys.map((key) => leader.node.publish(key, value))));
    const swaps = keys.map((key) =>
      writer.node.publish(key, 0, { ifTimestamp: 0 }).catch(({ code }) => code),
    );
    const outcomes = await cluster.settle(Promise.all(swaps));
    heal();
    await cluster.until(() => lagging.node.keys().length === count);
    expect(cluster.sent(lagging.ip, 'datums')).not.toEqual([]);
    expect(oversized(cluster.network)).toEqual([]);
    expect(new Set(outcomes)).toEqual(new Set(['CONFLICT']));
  });

  test('by rejecting a read or removal whose key is too long to forward', async () => {
    limitTransports(3_000);
    const { cluster, followers } = await registryCluster();
    const key = '汉'.repeat(1_024);
    expect(await cluster.resultOf(followers[0].node.readDatum(key))).toBe('TOO_LARGE');
    expect(await cluster.resultOf(followers[0].node.remove(key))).toBe('TOO_LARGE');
  });
});

describe('hosts stay within maxRequestBytes', () => {
  test.each([
    ['short names', 100, 'g'],
    ['long non-ASCII names', 45, '汉'.repeat(250)],
  ])('in elections and a restart of groups with %s', async (_, count, prefix) => {
    limitTransports();
    const cluster = new HostCluster([A, B, C], { groups: 0 });
    for (const { raft } of cluster.sites) for (let at = 0; at < count; at++) raft.group(`${prefix}${at}`);
    await cluster.elect();
    await cluster.stop(cluster.site(A));
    await cluster.advance(L);
    await cluster.site(A).raft.start();
    await cluster.until(() => cluster.isLed());
    expect(oversized(cluster.network)).toEqual([]);
  });

  test('when a partitioned host returns, and its peers reject the groups that it used to lead', async () => {
    limitTransports();
    const cluster = new HostCluster([{ ip: A, priority: 2 }, B, C], { groups: 0 });
    const names = Array.from({ length: 30 }, (_, at) => `${'汉'.repeat(250)}${at}`);
    for (const { raft } of cluster.sites) for (const name of names) raft.group(name);
    const ledByA = (): number => leads(cluster.site(A).raft).length;
    await cluster.start();
    await cluster.until(() => ledByA() === names.length, 20 * L);
    const heal = cluster.network.isolate(A);
    await cluster.until(() => ledByA() === 0 && names.every((name) => cluster.leadersOf(name).length === 1));
    heal();
    await cluster.until(() => ledByA() === names.length, 40 * L);
    expect(oversized(cluster.network)).toEqual([]);
    expect(cluster.network.answered.some(({ reply }) => Object(reply).version === 0)).toBe(true);
  });

  test('when they report groups without a leader', async () => {
    limitTransports();
    const cluster = new HostCluster([A, B, C], { groups: 300 });
    await cluster.site(A).raft.start();
    const reply = await cluster.network.receive(A, { type: 'state' });
    expect(reply).toMatchObject({ leaderless: 300 });
    expect(Buffer.byteLength(JSON.stringify(reply))).toBeLessThan(LIMIT_BYTES);
  });

  test('when they report failing jobs', async () => {
    limitTransports();
    const cluster = new HostCluster([A, B, C], { groups: 0 });
    for (const { raft } of cluster.sites)
      for (let at = 0; at < 24; at++)
        raft
          .group(`${'汉'.repeat(250)}${at}`)
          .whileLeader(() => Promise.reject(new Error('failed')), { retry: false })
          .catch(() => {});
    for (const { raft } of cluster.sites) raft.on('warning', () => {});
    await cluster.start();
    await cluster.advance(8 * L);
    expect(cluster.network.answered.some(({ reply }) => 'faulty' in Object(reply))).toBe(true);
    expect(oversized(cluster.network)).toEqual([]);
  });
});
