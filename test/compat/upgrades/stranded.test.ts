// The stores of these clusters were left without a leader by faults that have since been fixed.
import { type RaftNode, recoverCluster } from 'raftbeat';
import { assert, describe, expect, test } from 'vitest';
import { A, B, C, L } from '../../support/constants.ts';
import { readFixture } from '../../support/stored-fixtures.ts';
import { CURRENT, VirtualCluster } from './virtual-cluster.ts';

const members = [A, B, C];
const ADVICE = /`raftbeat recover (\S+) PATH`/g;

interface Stranded {
  /** The `members` option of each node. */
  readonly lists: Readonly<Record<string, readonly string[]>>;
  readonly registry: boolean;
  /** The acknowledged writes. */
  readonly written: Readonly<Record<string, string>>;
  /** The length to which each written value is padded with `x`. */
  readonly paddedTo?: number;
  /** A node that is gone for good, along with its store. */
  readonly lost?: string;
}

async function load(cause: string) {
  const fixture = `stranded/0.3.0-${cause}`;
  const cluster = await VirtualCluster.create(fixture);
  const stranded = readFixture<Stranded>(fixture);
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
async function expectWorking(cluster: VirtualCluster, stranded: Stranded): Promise<void> {
  const { lists, registry, paddedTo = 0 } = stranded;
  const written = Object.entries(stranded.written).map(
    ([key, value]) => [key, value.padEnd(paddedTo, 'x')] as const,
  );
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
      for (const [key, value] of [...written, ['upgraded', 'yes'] as const])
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

describe('when a cluster is stuck without a leader after a restart', () => {
  test('upgrading the nodes restores a leader', async () => {
    const { cluster, start, ...stranded } = await load('restart-before-first-election');
    for (const ip of members) await start(ip);
    await expectWorking(cluster, stranded);
  });

  test('upgrading the nodes restores a leader, even if an operator has already run `recover` on the only voter', async () => {
    const { cluster, start, ...stranded } = await load('restart-before-first-election');
    await recoverCluster(cluster.storeOf(A), A);
    for (const ip of members) await start(ip);
    await expectWorking(cluster, stranded);
  });

  test('an operator can run `recover` on a learner and then re-add the other nodes', async () => {
    const { cluster, start, ...stranded } = await load('restart-before-first-election');
    await recoverCluster(cluster.storeOf(B), B);
    for (const ip of members) await start(ip);
    await addAll(cluster, await cluster.elected(), [A, C]);
    await expectWorking(cluster, stranded);
  });
});

test.each([
  'promotion-while-copying',
  'removal-during-readmission',
  'first-leader-lost',
  'first-leader-lost-with-registry',
  'first-leader-lost-before-replication',
])(
  'when a cluster has no leader after %s, the advice in the health report restores the cluster',
  async (cause) => {
    const { cluster, start, ips, ...stranded } = await load(cause);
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
