import { NacosDatums, RaftCore, RaftError, RaftPeerSet, type RaftRequest } from 'raftbeat';
import { describe, expect, test, vi } from 'vitest';
import { briefKey, SWITCHES_KEY } from '../../../src/core/nacos/keys.ts';
import type { NacosValue } from '../../../src/core/nacos/messages.ts';
import { NacosData } from '../../../src/node/nacos/data.ts';
import { NacosRegistry } from '../../../src/node/nacos/registry.ts';
import { A, B, C } from '../../support/constants.ts';
import { leaderOf } from '../../support/core/helpers.ts';
import { settle } from '../../support/promises.ts';

const name = 'shop@@billing';
const service = (namespace = 'public') => `com.alibaba.nacos.naming.domains.meta.${namespace}##${name}`;
const list = (namespace = 'public') => `com.alibaba.nacos.naming.iplist.${namespace}##${name}`;
const instancesIn = (...clusters: unknown[]) => ({
  instanceList: clusters.map((clusterName) => ({ ip: '127.0.0.9', clusterName })),
});
const EAST = { east: { name: 'east' } };

/** Returns the Nacos API of node A, which holds the values in `stored`. */
function node(leader: string, stored: Record<string, NacosValue> = {}) {
  const peers = new RaftPeerSet({ local: A, members: [A, B, C], rules: 'nacos' });
  const datums = Object.entries(stored).map(([key, value]) => ({ key, value, timestamp: 1 }));
  const core = new RaftCore({ peers, random: () => 0, nacosDatums: (host) => new NacosDatums(host, datums) });
  peers.makeLeader({
    ip: leader,
    state: 'LEADER',
    term: 1,
    voteFor: leader,
    leaderDueMs: 1,
    heartbeatDueMs: 1,
  });
  const sent: NacosValue[] = [];
  const fetch = vi.fn();
  const forward = async (_to: string, request: RaftRequest) => {
    if (request.type === 'nacosGet') return fetch();
    if (request.type === 'nacosPublish' && request.forwarded) sent.push(request.value);
    return { done: true };
  };
  const registry = new NacosRegistry(core, async (input) => input(core, 0), forward);
  /** Ends the current write, and returns the last value that the node sent to its peers. */
  const finish = async (error: RaftError | null = null) => {
    await settle();
    registry.ended({ write: peers.local().term, error });
    await settle();
    for (const output of core.takeOutputs())
      if (output.type === 'send' && output.request.type === 'nacosCommit')
        sent.push(output.request.datum.value);
    return sent.at(-1);
  };
  const nacos = new NacosData(() => registry);
  const publish = async (key: string, value: NacosValue) =>
    (await Promise.all([finish(), nacos.publish(key, Object.freeze(value))]))[0];
  return { registry, nacos, finish, publish, fetch };
}

describe.each([
  ['the leader', A],
  ['a follower', B],
])('publishing a service on %s', (_, leader) => {
  test("adds its instances' clusters, and keeps the given settings", async () => {
    const { publish } = node(leader, { [list()]: instancesIn('east', 'west', 'east') });
    const clusterMap = { west: { name: 'west', defaultPort: 81 }, empty: { name: 'empty' } };
    expect(await publish(service(), { name, clusterMap })).toEqual({
      name,
      clusterMap: { ...clusterMap, ...EAST },
    });
  });

  test.each([undefined, null, ''])('takes the cluster name %j for DEFAULT', async (clusterName) => {
    const { publish } = node(leader, { [list()]: instancesIn(clusterName) });
    expect(await publish(service(), { name })).toEqual({
      name,
      clusterMap: { DEFAULT: { name: 'DEFAULT' } },
    });
  });

  test.each([{}, { namespaceId: null }, { namespaceId: '' }, { namespaceId: 'dev' }])(
    "uses the key's namespace for a value with %j",
    async (fields) => {
      const { publish } = node(leader, { [list()]: instancesIn('west'), [list('dev')]: instancesIn('east') });
      expect(await publish(service('dev'), { name, ...fields })).toEqual({
        name,
        namespaceId: 'dev',
        clusterMap: EAST,
      });
    },
  );

  test.each([
    ['dev', { namespaceId: 'public' }, /namespaceId.*"dev", got "public"/],
    ['public', { namespaceId: 'dev' }, /namespaceId.*"public", got "dev"/],
    ['public', { name: 'shop@@mail' }, /value.name.*"shop@@billing", got "shop@@mail"/],
    ['dev', { name: 'billing' }, /value.name.*"shop@@billing", got "billing"/],
    ['public', { clusterMap: [] }, /clusterMap/],
  ])('rejects a value in %s with %j', async (namespace, fields, message) => {
    const { publish, finish } = node(leader, { [list()]: instancesIn('east') });
    await expect(publish(service(namespace), { name, ...fields })).rejects.toMatchObject({
      code: 'BAD_REQUEST',
      message: expect.stringMatching(message),
    });
    expect(await finish()).toBeUndefined();
  });

  test.each([
    [service(), { name }],
    [service(''), { name, namespaceId: 'public' }],
    [SWITCHES_KEY, { name, namespaceId: 'dev' }],
    [list('meta.dev'), instancesIn('east')],
  ])('has nothing to add to %s', async (key, value) => {
    expect(await node(leader).publish(key, value)).toEqual(value);
  });
});

test('a service gets the clusters of an instance list that was queued before it', async () => {
  const { nacos, finish } = node(A);
  void nacos.publish(list(), instancesIn('east'));
  void nacos.publish(service(), { name });
  await finish();
  expect(await finish()).toEqual({ name, clusterMap: EAST });
});

test('a write that Nacos forwards stays untouched', async () => {
  const { registry, finish } = node(A, { [list('dev')]: instancesIn('east') });
  const value = { name, namespaceId: 'other', clusterMap: {} };
  void registry.publish({ key: service('dev'), value, forwarded: true });
  expect(await finish()).toEqual(value);
});

test.each([
  [instancesIn('east'), EAST],
  [{ instanceList: [null, { clusterName: 'east' }] }, EAST],
  [{ instanceList: 'invalid' }, {}],
])('the rollback of an edit lists the clusters of %j', async (instances, clusterMap) => {
  const { registry, finish } = node(A, { [service()]: { name, clusterMap: {} }, [list()]: instances });
  registry.publish({ key: service(), value: { name, token: 'new' }, forwarded: true }).catch(() => {});
  expect(await finish(new RaftError('TIMEOUT', 'no quorum'))).toEqual({ name, clusterMap });
  expect(registry.datums.get(service())?.timestamp).toBe(3);
});

test('the rollback of an edit keeps the clusters that it listed, which may have ephemeral instances', async () => {
  const { nacos, finish } = node(A, { [service()]: { name } });
  nacos.publish(service(), { name, clusterMap: { east: { name: 'east', defaultPort: 81 } } }).catch(() => {});
  expect(await finish(new RaftError('TIMEOUT', 'no quorum'))).toEqual({ name, clusterMap: EAST });
});

test('a cluster gets its name if the value gives only its settings', async () => {
  const { publish } = node(A);
  expect(await publish(service(), { name, clusterMap: { east: { defaultPort: 81 } } })).toEqual({
    name,
    clusterMap: { east: { name: 'east', defaultPort: 81 } },
  });
});

test("a follower that lacks a service's instances asks the leader before it publishes", async () => {
  const { registry, publish, finish, fetch } = node(B);
  registry.datums.reconcile({ peer: leaderOf(B, 1), datums: [{ key: briefKey(list()), timestamp: 1 }] });
  fetch.mockRejectedValueOnce(new RaftError('TIMEOUT', 'no reply'));
  await expect(publish(service(), { name })).rejects.toThrow('no reply');
  expect(await finish()).toBeUndefined();
  fetch.mockResolvedValueOnce({ datums: [{ key: list(), timestamp: 1, value: instancesIn('east') }] });
  expect(await publish(service(), { name })).toEqual({ name, clusterMap: EAST });
});
