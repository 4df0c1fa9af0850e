// A deploy can create a cluster whose nodes do not all run the same version.
import { afterAll, describe, expect, test } from 'vitest';
import { A, B, C, L } from '../../support/constants.ts';
import { Previous } from '../../support/previous-release.ts';
import { CURRENT, type Version, VirtualCluster, versionOf } from './virtual-cluster.ts';

const previous = new Previous();
afterAll(() => previous[Symbol.dispose]());
const OLD = await versionOf(previous);

const members = [A, B, C];
const GROUPS = ['g0', 'g1', 'g2'];

/** The versions of a, b and c. */
const MIXES = ['old new new', 'new old new', 'new new old', 'new old old', 'old new old', 'old old new'];

/** The start times of nodes A, B and C, measured in election timeouts. */
const STARTS = [
  [0, 0, 0],
  [0, 0.3, 0.6],
  [0, 0, 1.5],
  [0, 2.5, 2.5],
  [0, 1.6, 3.2],
  [3.2, 1.6, 0],
];

async function startAll<T>(
  cluster: VirtualCluster,
  mix: string,
  starts: readonly number[],
  start: (version: Version, ip: string) => Promise<T>,
): Promise<T[]> {
  const plan = members.map((ip, at) => ({
    ip,
    version: mix.split(' ')[at] === 'old' ? OLD : CURRENT,
    startMs: (starts[at] ?? 0) * L,
  }));
  const started = [];
  for (const { ip, version, startMs } of plan.toSorted((a, b) => a.startMs - b.startMs)) {
    if (startMs > cluster.world.now) await cluster.advance(startMs - cluster.world.now);
    started.push(await start(version, ip));
  }
  return started;
}

test('the upgrade tests load different classes for the old version and the current version', () => {
  expect(OLD.RaftNode).not.toBe(CURRENT.RaftNode);
  expect(OLD.RaftHost).not.toBe(CURRENT.RaftHost);
});

describe.each(MIXES)('a new three-node cluster (node versions: %s)', (mix) => {
  describe.each(STARTS)('with node starts delayed by %d, %d and %d election timeouts', (...starts) => {
    async function elect(registry: boolean) {
      const cluster = await VirtualCluster.create();
      const nodes = await startAll(cluster, mix, starts, (version, ip) =>
        cluster.start(version, ip, { members, registry }),
      );
      const leader = await cluster.elected();
      await cluster.until('every node to follow the leader and vote', () =>
        nodes.every((node) => node.leader?.ip === leader.ip && node.metrics().health.ok),
      );
      expect(nodes.filter((node) => node.isLeader()).map(({ ip }) => ip)).toEqual([leader.ip]);
      return { cluster, nodes };
    }

    test('elects a leader', async () => {
      const { cluster } = await elect(false);
      expect(cluster.leader?.metrics().health.failuresTolerated).toBe(1);
    });

    test('elects a leader and commits a write from each node', async () => {
      const { cluster, nodes } = await elect(true);
      for (const writer of nodes) {
        await cluster.finish(writer.publish('writer', writer.ip));
        for (const reader of nodes)
          expect(await cluster.finish(reader.readDatum('writer'))).toMatchObject({ value: writer.ip });
      }
    });

    test('elects a leader in every group', async () => {
      const cluster = await VirtualCluster.create();
      const hosts = await startAll(cluster, mix, starts, (version, ip) =>
        cluster.startHost(version, ip, members, GROUPS),
      );
      for (const name of GROUPS) {
        const groups = hosts.map((host) => host.group(name));
        await cluster.until(`every host to follow the leader of ${name}`, () => {
          const leader = hosts.find((host) => host.group(name).isLeader());
          return leader && groups.every((group) => group.leader?.ip === leader.ip);
        });
        expect(groups.filter((group) => group.isLeader())).toHaveLength(1);
      }
    });
  });
});
