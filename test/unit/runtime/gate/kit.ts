import { checkVoters, type Member } from 'raftbeat';
import { A, B, C, L } from '../../../support/constants.ts';
import { HostCluster } from '../../../support/virtual/host-cluster.ts';
import { NodeCluster, smallNumbers } from '../../../support/virtual/node-cluster.ts';

export const KINDS = ['nodes', 'hosts'] as const;

/** A new cluster of nodes, or of hosts with one group, that `A` leads. */
export async function ledByA(kind: (typeof KINDS)[number], others: readonly (string | Member)[] = [B, C]) {
  const members = [{ ip: A, priority: 9 }, ...others];
  const cluster =
    kind === 'nodes'
      ? new NodeCluster(members, { stored: null, random: smallNumbers() })
      : new HostCluster(members, { empty: true, groups: 1, balance: false });
  const { world, network } = cluster;
  const raft = (ip: string) => (cluster instanceof NodeCluster ? cluster.node(ip) : cluster.site(ip).raft);
  await cluster.elect();
  await world.advance(2 * L);
  const warnings: string[] = [];
  const source: {
    on(name: 'warning', listener: (warning: { code: string; message: string }) => void): unknown;
  } = raft(B);
  source.on('warning', ({ code, message }) => warnings.push(`${code}: ${message}`));
  const stop = (ip: string) => world.settle(raft(ip).stop(), L);
  return {
    world,
    network,
    raft,
    stop,
    /** The warnings of `B`. */
    warnings,
    check: (ip: string) => world.settle(checkVoters(raft(ip)), 2 * L),
    /** Restarts a member, and lets its startup wait pass. */
    async restart(ip: string) {
      await stop(ip);
      await raft(ip).start();
      await world.advance(1.5 * L);
    },
    /** Makes the calls from `B` to the given peers throw, until the returned function is called. */
    breakCalls: (...peers: string[]) =>
      network.treat((from, to) =>
        from === B && peers.includes(to)
          ? { does: 'throw', cause: new Error('no route to mqtt://user:secret@broker') }
          : null,
      ),
    /** The targets of the requests that `B` has sent since `time`. */
    callsSince: (time: number) =>
      network.sent.filter(({ from, at }) => from === B && at >= time).map(({ to }) => to),
  };
}

export const PASSED = { ok: true, problems: [] };
