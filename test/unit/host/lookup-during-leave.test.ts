import type { RaftGroup } from 'raftbeat/host';
import { describe, expect, test } from 'vitest';
import { A, B, L } from '../../support/constants.ts';
import { untilAborted } from '../../support/jobs/clusters.ts';
import { settle } from '../../support/promises.ts';
import { HostCluster } from '../../support/virtual/host-cluster.ts';

const CALLBACKS: Record<string, (group: RaftGroup, callback: () => void) => unknown> = {
  job: (group, callback) => group.whileLeader((context) => untilAborted(context).then(callback)),
  'abort listener': (group, callback) =>
    group.whileLeader(({ signal }) => signal.addEventListener('abort', callback)),
  'leaderLost listener': (group, callback) => group.once('leaderLost', callback),
};

describe.each(Object.entries(CALLBACKS))(
  "when a group's %s calls host.group() during leave()",
  (_, register) => {
    async function groupsAfterLeave(use: (group: RaftGroup) => unknown): Promise<number> {
      const hosts = new HostCluster([A, B], { groups: 1 });
      await hosts.elect();
      const { raft } = hosts.rolesOf('g0').leader;
      register(raft.group('g0'), () => void use(raft.group('g0')));
      await settle();
      void raft.group('g0').leave();
      await hosts.advance(3 * L);
      // If the host has rejoined the group, give leadership back to that host, so that a new job can run.
      const other = hosts.group(raft.ip === A ? B : A);
      if (other.isLeader()) other.resign().catch(() => {});
      await hosts.advance(3 * L);
      return raft.groups.length;
    }

    test('the host still leaves the group', async () => {
      let reads = 0;
      expect([await groupsAfterLeave(() => reads++), reads]).toEqual([0, 1]);
    });

    test('if that callback also registers a new job, the host rejoins the group', async () => {
      let runs = 0;
      expect([await groupsAfterLeave((group) => group.whileLeader(() => runs++)), runs]).toEqual([1, 1]);
    });
  },
);
