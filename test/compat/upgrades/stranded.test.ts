// Release 0.3.0 could strand a cluster, that is, leave it permanently without a leader. These tests strand
// a cluster on that release, and then upgrade it.
import { type RaftNode, recoverCluster } from 'raftbeat';
import { afterAll, assert, describe, expect, test } from 'vitest';
import { A, B, C, L } from '../../support/constants.js';
import { Previous } from '../../support/previous-release.js';
import { LOSE } from '../../support/virtual/network.js';
import { CURRENT, VirtualCluster, versionOf } from './virtual-cluster.js';

const previous = new Previous('0.3.0');
afterAll(() => previous[Symbol.dispose]());
const OLD = await versionOf(previous);

const members = [A, B, C];
const ADVICE = /`raftbeat recover (\S+) PATH`/g;

interface Stranded {
  /** The `members` option of each node. */
  readonly lists: Readonly<Record<string, readonly string[]>>;
  readonly registry: boolean;
  /** The acknowledged writes. */
  readonly written: Readonly<Record<string, string>>;
  /** A node that is gone for good, along with its store. */
  readonly lost?: string;
}

const THREE = { [A]: members, [B]: members, [C]: members };

async function restartAtFirstStart(cluster: VirtualCluster): Promise<Stranded> {
  const options = { members, registry: true };
  const early = await cluster.start(OLD, A, options);
  await cluster.advance(1.25 * L);
  for (const ip of [B, C]) await cluster.start(OLD, ip, options);
  await cluster.until('the first node to finish joining', () => !early.metrics().rejoining, L / 2);
  await cluster.advance(L / 20);
  expect(cluster.leader?.ip, 'the leader before the restart').toBeUndefined();
  await cluster.stop(A);
  await cluster.start(OLD, A, options);
  return { lists: THREE, registry: true, written: {} };
}

async function promoteWhileCopying(cluster: VirtualCluster): Promise<Stranded> {
  // With this latency, copying the registry takes several heartbeat intervals.
  cluster.network.treat(() => ({ does: 'carry', replyMs: 30 }));
  const lists = { [A]: [A], [B]: [] };
  for (const [ip, list] of Object.entries(lists))
    await cluster.start(OLD, ip, { members: list, registry: true });
  const leader = await cluster.elected();
  const written = Object.fromEntries(
    Array.from({ length: 80 }, (_, at) => [`template/${at}`, `${at}`.padEnd(40_000, 'x')]),
  );
  for (const [key, value] of Object.entries(written)) await cluster.finish(leader.publish(key, value));
  await cluster.finish(leader.addPeer(B));
  await expect(promote(cluster, leader, B)).rejects.toMatchObject({ name: 'RaftError' });
  return { lists, registry: true, written };
}

async function removeDuringReadmission(cluster: VirtualCluster): Promise<Stranded> {
  const options = { members, registry: true };
  for (const ip of members) await cluster.start(OLD, ip, options);
  const leader = await cluster.elected();
  await cluster.finish(leader.publish('setting', 'kept'));
  const [healthy = '', wiped = ''] = members.filter((ip) => ip !== leader.ip);
  await cluster.stop(wiped);
  cluster.wipe(wiped);
  await cluster.start(OLD, wiped, options);
  await cluster.until('the leader to see the empty store', () =>
    leader.metrics().peers.some((peer) => peer.isLearner),
  );
  await expect(cluster.finish(leader.removePeer(healthy))).rejects.toMatchObject({ name: 'RaftError' });
  return { lists: THREE, registry: true, written: { setting: 'kept' } };
}

/**
 * Leaves a cluster permanently without a leader, by stopping and wiping its first leader. The network drops
 * all heartbeats to the nodes in `unreached`. With a registry, the node that starts last must be in
 * `unreached`: a single heartbeat would let that node finish joining, and the cluster could then elect a new
 * leader.
 */
async function firstLeaderStopsEarly(
  cluster: VirtualCluster,
  registry: boolean,
  unreached: readonly string[],
): Promise<Stranded> {
  const heal = cluster.network.treat((_from, to, { type }) =>
    type === 'beat' && unreached.includes(to) ? LOSE : null,
  );
  for (const ip of [A, B]) await cluster.start(OLD, ip, { members, registry });
  await cluster.advance(1.5 * L);
  await cluster.start(OLD, C, { members, registry });
  // A leader whose heartbeats are all lost never gets a lease, so `isLeader()` cannot identify it.
  const leader = await cluster.until('the first election', () =>
    [...cluster.nodes.values()].find((node) => node.metrics().state === 'LEADER'),
  );
  const reachesQuorum = unreached.length < 2;
  if (reachesQuorum) await cluster.elected();
  const written = registry && reachesQuorum ? { setting: 'kept' } : {};
  for (const [key, value] of Object.entries(written)) await cluster.finish(leader.publish(key, value));
  await cluster.stop(leader.ip);
  cluster.wipe(leader.ip);
  heal();
  return { lists: THREE, registry, written, lost: leader.ip };
}

/**
 * Calls `how` to leave a cluster without a leader, checks that the old release does not recover by itself,
 * and stops every node.
 */
async function strand(how: (cluster: VirtualCluster) => Promise<Stranded>) {
  const cluster = await VirtualCluster.create();
  const stranded = await how(cluster);
  await cluster.advance(10 * L);
  expect(cluster.leader?.ip, 'the leader before the upgrade').toBeUndefined();
  await cluster.stopAll();
  const { lists, registry } = stranded;
  const start = (ip: string) => cluster.start(CURRENT, ip, { members: lists[ip] ?? [], registry });
  return { ...stranded, cluster, start, ips: Object.keys(lists) };
}

/** Promotes a node, and retries while it is catching up, as the documented procedure does. */
async function promote(cluster: VirtualCluster, leader: RaftNode, ip: string): Promise<void> {
  const deadline = cluster.world.now + 20 * L;
  for (;;) {
    try {
      await cluster.finish(leader.promote(ip));
      return;
    } catch (error) {
      if ((error as { code?: string }).code !== 'BUSY' || cluster.world.now > deadline) throw error;
      await cluster.advance(L / 100);
    }
  }
}

async function addAll(cluster: VirtualCluster, leader: RaftNode, ips: readonly string[]): Promise<void> {
  for (const ip of ips) {
    await cluster.finish(leader.addPeer(ip));
    await promote(cluster, leader, ip);
  }
}

/**
 * Returns the node to recover, according to the advice in the nodes' health texts. All texts must name the
 * same node, because only one node may be recovered.
 */
async function advisedNode(cluster: VirtualCluster): Promise<string> {
  const named = () => [...new Set([...cluster.health.matchAll(ADVICE)].map(([, ip = '']) => ip))];
  await cluster.until('the advice to recover', () => named().length > 0);
  // Give the other nodes time to report their recovery advice too. They may still be in their startup wait.
  await cluster.advance(2 * L);
  expect(named(), cluster.health).toEqual([expect.toBeOneOf([...cluster.nodes.keys()])]);
  const [ip] = named();
  assert(ip);
  return ip;
}

/**
 * Checks that every node is a voter, that no write is lost, and that a cluster of three survives the loss of
 * its leader.
 */
async function expectWorking(cluster: VirtualCluster, { lists, registry, written }: Stranded): Promise<void> {
  const ips = Object.keys(lists);
  const leader = await cluster.until('a leader with every node as a voter', () => {
    const { leader } = cluster;
    const voters = leader?.members.filter(({ observer }) => !observer);
    const isHealthy = [...cluster.nodes.values()].every((node) => node.metrics().health.ok);
    return isHealthy && voters?.length === ips.length && leader;
  });
  const expectWrites = async () => {
    if (!registry) return;
    for (const node of cluster.nodes.values())
      for (const [key, value] of Object.entries({ ...written, upgraded: 'yes' }))
        expect((await cluster.finish(node.readDatum(key)))?.value, `${key} on ${node.ip}`).toBe(value);
  };
  if (registry) await cluster.finish(leader.publish('upgraded', 'yes'));
  await expectWrites();
  if (ips.length < 3) return;

  await cluster.stop(leader.ip);
  await cluster.until('both remaining nodes to follow a new leader', () => {
    const next = cluster.leader;
    return next && [...cluster.nodes.values()].every((node) => node.leader?.ip === next.ip);
  });
  await expectWrites();
}

describe('when an old-version cluster is stuck without a leader after a restart', () => {
  test('upgrading the nodes restores a leader', async () => {
    const { cluster, start, ...stranded } = await strand(restartAtFirstStart);
    for (const ip of members) await start(ip);
    await expectWorking(cluster, stranded);
  });

  test('upgrading the nodes restores a leader, even if an operator has already run `recover` on the only voter', async () => {
    const { cluster, start, ...stranded } = await strand(restartAtFirstStart);
    await recoverCluster(cluster.storeOf(A), A);
    for (const ip of members) await start(ip);
    await expectWorking(cluster, stranded);
  });

  test('an operator can run `recover` on a learner and then re-add the other nodes', async () => {
    const { cluster, start, ...stranded } = await strand(restartAtFirstStart);
    await recoverCluster(cluster.storeOf(B), B);
    for (const ip of members) await start(ip);
    await addAll(cluster, await cluster.elected(), [A, C]);
    await expectWorking(cluster, stranded);
  });
});

test.each<[string, (cluster: VirtualCluster) => Promise<Stranded>]>([
  ['promoting a node that was still copying data', promoteWhileCopying],
  ['removing a voter while a wiped node was rejoining', removeDuringReadmission],
  ['losing the first leader', (cluster) => firstLeaderStopsEarly(cluster, false, [])],
  [
    'losing its first leader, with the registry enabled',
    (cluster) => firstLeaderStopsEarly(cluster, true, [C]),
  ],
  [
    'losing the first leader before any registry data was replicated',
    (cluster) => firstLeaderStopsEarly(cluster, true, members),
  ],
])(
  'when a cluster has no leader after %s, the advice in the health report restores the cluster',
  async (_cause, how) => {
    const { cluster, start, ips, ...stranded } = await strand(how);
    for (const ip of ips) if (ip !== stranded.lost) await start(ip);
    const advised = await advisedNode(cluster);
    const addsOthers = cluster.health.includes('add them with `raftbeat members`');
    expect(cluster.health.includes('start every member')).toBe(!addsOthers);

    await cluster.stopAll();
    await recoverCluster(cluster.storeOf(advised), advised);
    const recovered = await start(advised);
    if (addsOthers) expect((await cluster.elected()).ip).toBe(advised);
    // The lost node restarts with an empty store. The other nodes keep their stores.
    const others = ips.filter((ip) => ip !== advised);
    for (const ip of others) await start(ip);
    if (addsOthers) await addAll(cluster, recovered, others);
    await expectWorking(cluster, stranded);
  },
);
