import { RaftError, type RaftNode } from 'raftbeat';
import { describe, expect, test, vi } from 'vitest';
import { RpcClient } from '../../../../src/runtime/driving/rpc-client.ts';
import { A, B, C, L } from '../../../support/constants.ts';
import { HostCluster } from '../../../support/virtual/host-cluster.ts';
import { LOSE, type Treatment } from '../../../support/virtual/network.ts';
import { NodeCluster } from '../../../support/virtual/node-cluster.ts';
import { World } from '../../../support/virtual/time.ts';

/** Makes the transports look like custom ones, and returns the list of `BAD_MESSAGE` warnings. */
function watch(cluster: NodeCluster | HostCluster): string[] {
  const warnings: string[] = [];
  for (const member of 'peers' in cluster ? cluster.peers : cluster.sites) {
    Object.assign(member.transport, { inProcess: false });
    const raft = ('node' in member ? member.node : member.raft) as RaftNode;
    raft.on('warning', ({ code, message }) => code === 'BAD_MESSAGE' && warnings.push(message));
  }
  return warnings;
}

describe.each<[string, Treatment, string]>([
  ['rejects', { does: 'throw', cause: new Error('send EMSGSIZE') }, 'EMSGSIZE'],
  ['drops', LOSE, 'no response'],
])('on a transport that %s large messages,', (_, treatment, error) => {
  const limit = (_from: string, _to: string, request: object) =>
    JSON.stringify(request).length > 1_472 ? treatment : null;
  const warning = (what: string) => new RegExp(`^large ${what} .* keep failing.*maxRequestBytes.*${error}`);

  test('a leader that cannot replicate names the cause', async () => {
    const cluster = new NodeCluster([A, B, C], { registry: true });
    const warnings = watch(cluster);
    cluster.network.treat(limit);
    await cluster.elect();
    for (let round = 0; round < 30 && warnings.length === 0; round++) {
      for (const ip of cluster.leaders)
        cluster
          .node(ip)
          .publish('key', 'x'.repeat(2_000))
          .catch(() => {});
      await cluster.advance(L);
    }
    expect(warnings[0]).toMatch(warning('requests to'));
  });

  test('a follower that cannot fetch a snapshot names the cause', async () => {
    const cluster = new NodeCluster([A, B, C], { registry: { maxHistorySize: 1 } });
    const warnings = watch(cluster);
    const { leader, followers } = await cluster.elect();
    const heal = cluster.network.isolate(followers[0].ip);
    for (const key of ['a', 'b', 'c']) await cluster.settle(leader.node.publish(key, 1));
    cluster.network.treatType('datums', () => treatment);
    heal();
    await cluster.advance(15 * L);
    expect(warnings).toEqual([expect.stringMatching(warning('replies from'))]);
  });

  test('a host with many groups names the cause', async () => {
    const cluster = new HostCluster([A, B, C], { groups: 60, empty: true });
    const warnings = watch(cluster);
    cluster.network.treat(limit);
    await cluster.start();
    await cluster.until(() => warnings.length > 0, 15 * L);
    expect(warnings[0]).toMatch(warning('requests to'));
  });
});

describe('a size limit', () => {
  function setUp(maxRequestBytes?: number) {
    const world = new World();
    const link = { limit: 1_500 };
    const request = vi.fn(async (_to: string, message: object) => {
      if (('key' in message ? String(message.key).length : 1) > link.limit) throw new Error('lost');
      return {};
    });
    const rpc = new RpcClient({ request, maxRequestBytes } as never, world.host(), L);
    const report = vi.fn();
    rpc.watchSizeLimit(report);
    const send = async (length: number, times = 1) => {
      for (let time = 0; time < times; time++) {
        await rpc.ask(B, { type: 'read', key: 'x'.repeat(length) }).catch(() => {});
        await world.advance(1);
      }
    };
    return { world, link, rpc, request, report, send };
  }

  test('is reported after five failures, whatever smaller requests succeed in between', async () => {
    const { world, send, report } = setUp();
    await world.advance(600_000);
    await send(2_000, 4);
    await send(1_400);
    expect(report).not.toHaveBeenCalled();
    await send(2_000);
    expect(report).toHaveBeenCalledExactlyOnceWith(B, 'read', expect.stringContaining('(2024 bytes)'));
  });

  test.each([
    ['a request of that size succeeds', Infinity, 0],
    ['the peer is down', 0, 0],
    ['two minutes pass', 1_500, 120_000],
  ])('is no longer suspected if %s', async (_, limit, ms) => {
    const { world, link, send, report } = setUp();
    await send(2_000);
    await send(3_000, 3);
    await world.advance(ms);
    link.limit = limit;
    await send(2_000);
    link.limit = 1_500;
    await send(2_000, 3);
    expect(report).not.toHaveBeenCalled();
  });

  test('is not inferred from requests that were in flight together', async () => {
    const { world, rpc, request, report } = setUp();
    request.mockImplementation(async (_to, message) => ('key' in message ? new Promise(() => {}) : {}));
    for (let at = 0; at < 40; at++)
      rpc.ask(B, { type: 'read', key: 'x'.repeat(2_000) }, L + (at % 8)).catch(() => {});
    await world.advance(2 * L);
    expect(report).not.toHaveBeenCalled();
    expect(request).toHaveBeenCalledTimes(41);
  });

  test.each([
    ['if the transport declares one', 4_000, 2_000],
    ['after a small request has failed', undefined, 1_000],
  ])('is not probed %s', async (_, maxRequestBytes, length) => {
    const { link, send, request } = setUp(maxRequestBytes);
    link.limit = 10;
    await send(length);
    expect(request).toHaveBeenCalledTimes(1);
  });

  test('is not probed when the node stops', () => {
    const { rpc, request } = setUp();
    rpc.ask(B, { type: 'read', key: 'x'.repeat(2_000) }).catch(() => {});
    rpc.abortAll(new RaftError('NOT_RUNNING', 'stopped'));
    expect(request).toHaveBeenCalledTimes(1);
  });

  test('costs no serialization while requests succeed', async () => {
    const toJSON = vi.fn();
    await setUp().rpc.ask(B, { type: 'state', toJSON } as never);
    expect(toJSON).not.toHaveBeenCalled();
  });
});
