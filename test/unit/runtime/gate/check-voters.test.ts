import { checkVoters, RaftNode } from 'raftbeat';
import { RaftHost } from 'raftbeat/host';
import { inMemory, Replica } from 'raftbeat/replicas';
import { describe, expect, test } from 'vitest';
import { SimRandom } from '../../../../src/testing/sim/random.ts';
import { A, B, C, H, L } from '../../../support/constants.ts';
import { sweep } from '../../../support/sweeps.ts';
import { HostCluster } from '../../../support/virtual/host-cluster.ts';
import { LOSE } from '../../../support/virtual/network.ts';
import { electedCluster, NodeCluster, registryCluster } from '../../../support/virtual/node-cluster.ts';
import { KINDS, ledByA, PASSED } from './kit.ts';

const stopped = (ip: string) => ({ ok: false, problems: [`${ip} is not running`] });

describe.each(KINDS)('on %s, checkVoters', (kind) => {
  test('fails during a startup wait, and needs neither observers nor calls to itself', async () => {
    const { world, network, raft, stop, check } = await ledByA(kind, [B, C, { ip: 'd:1', observer: true }]);
    network.treat((from, to) => (from === to ? LOSE : null));
    await stop('d:1');
    await stop(B);
    expect(await check(B)).toEqual(stopped(B));
    await raft(B).start();
    await world.advance(L / 2);
    expect((await check(B)).problems).toEqual([`${B} is in its startup wait for another 500 ms`]);
    await world.advance(L / 2);
    for (const ip of [A, B, C]) expect(await check(ip)).toEqual(PASSED);
  });

  test('gives a silent voter one election timeout', async () => {
    const { network, check } = await ledByA(kind);
    network.treatType('state', (_, to) => (to === C ? LOSE : null));
    expect((await check(B)).problems).toContain(`${C}: no response from ${C} within ${L} ms`);
  });

  test('rejects replies from swapped addresses', async () => {
    const { network, check } = await ledByA(kind);
    const [ofA, ofC] = await Promise.all([A, C].map((ip) => network.receive(ip, { type: 'state' })));
    network.treatType('state', (_, to) => ({ does: 'answer', reply: to === A ? ofC : ofA }));
    expect((await check(B)).problems[0]).toContain(`${C} answered a request for ${A}`);
  });

  test('lets callers share the next round, but not the running one', async () => {
    const { world, network, raft, stop, callsSince } = await ledByA(kind);
    const since = world.now;
    network.treatType('state', () => ({ does: 'carry', replyMs: 2 * H }));
    const first = checkVoters(raft(B));
    await world.advance(H);
    await stop(C);
    const results = await world.settle(Promise.all([first, checkVoters(raft(B)), checkVoters(raft(B))]), L);
    expect(results.map(({ ok }) => ok)).toEqual([true, false, false]);
    expect(callsSince(since)).toEqual([A, C, A, C]);
  });

  test('ends at once on stop(), even while the handover waits for a job', async () => {
    const { world, network, raft } = await ledByA(kind);
    const leader = raft(A);
    void (leader instanceof RaftHost ? leader.group('g0') : leader).whileLeader(() => new Promise(() => {}));
    network.treatType('state', () => LOSE);
    const running = checkVoters(leader);
    await world.advance(H);
    const queued = checkVoters(leader);
    const stopping = leader.stop();
    const results = await world.settle(Promise.all([running, queued, checkVoters(leader)]), 1);
    expect(results).toEqual([stopped(A), stopped(A), stopped(A)]);
    await world.settle(stopping, 10 * L);
  });

  test.each(sweep([1, 2, 3, 4, 5, 6, 7, 8]))('stops only the broken restarts of seed %i', async (seed) => {
    const random = new SimRandom(seed, 'gate');
    const pick = () => [A, B, C][Math.floor(3 * random.next())]!;
    const { world, network, raft, stop, check } = await ledByA(kind);
    network.treat(() => ({ does: 'carry', replyMs: 1 + 30 * random.next() }));
    const passesSoon = async () => {
      for (const end = world.now + 4 * L; world.now < end; await world.advance(2 * H * random.next()))
        if ((await check(pick())).ok) return true;
      return false;
    };
    for (const isBroken of [false, true, false, true]) {
      const ip = pick();
      await stop(ip);
      const repair = network.treat((from) => (isBroken && from === ip ? LOSE : null));
      await raft(ip).start();
      expect(await passesSoon()).toBe(!isBroken);
      repair();
      expect(await passesSoon()).toBe(true);
    }
  });
});

test('checkVoters passes on a single node', async () => {
  await using raft = new RaftNode({ ip: 'a' });
  await raft.elect();
  expect(await checkVoters(raft)).toEqual(PASSED);
});

test('checkVoters passes on hosts without groups, which never follow', async () => {
  const cluster = new HostCluster([A, B, C], { groups: 0 });
  await cluster.start();
  await cluster.advance(L);
  expect(await cluster.world.settle(checkVoters(cluster.site(A).raft), L)).toEqual(PASSED);
});

test("checkVoters fails after one election timeout if the node's own store hangs", async () => {
  const { cluster, leader, followers } = await registryCluster();
  const [{ store, node, ip }] = followers;
  store.hangs = true;
  await cluster.settle(leader.node.publish('key', 1));
  const { problems } = await cluster.settle(checkVoters(node), L + H);
  expect(problems).toContain(`${ip}: no response from ${ip} within ${L} ms`);
});

test('checkVoters fails after a failed save has stopped the node', async () => {
  const { cluster, leader, followers } = await electedCluster();
  const [{ store, node, ip }] = followers;
  store.save = () => Promise.reject(new Error('disk full'));
  await cluster.resultOf(leader.node.resign(ip));
  expect(await cluster.settle(checkVoters(node))).toEqual(stopped(ip));
});

test.each([
  ['a replica', () => new Replica({ record: inMemory() })],
  ['a group', () => new HostCluster().group(A)],
  ['the Nacos rules', () => new NodeCluster([A, B, C], { rules: 'nacos' }).node(A)],
])('checkVoters rejects %s', async (_, create) => {
  await expect(checkVoters(create() as never)).rejects.toMatchObject({ code: 'UNSUPPORTED' });
});

test('checkVoters names each voter that has no leader, but no observer', async () => {
  const { world, network, check } = await ledByA('nodes', [B, { ip: C, observer: true }]);
  network.treat((_from, _to, { type }) => (type === 'state' ? null : LOSE));
  await world.advance(2 * L);
  for (const ip of [A, C])
    expect((await check(ip)).problems).toEqual([`${A} has no leader`, `${B} has no leader`]);
});
