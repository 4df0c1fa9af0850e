import type { Elector, RaftError, RaftMetrics, RaftNode, RaftWarning } from 'raftbeat';
import { A, B, C, L } from '../constants.ts';
import { HostCluster } from '../virtual/host-cluster.ts';
import type { Network } from '../virtual/network.ts';
import { NodeCluster } from '../virtual/node-cluster.ts';
import type { World } from '../virtual/time.ts';

/** One process, as the job tests see it. For a node, `raft` and `service` are the same object. */
export interface JobMember {
  readonly raft: Elector & { emit(name: 'error', error: RaftError): unknown };
  readonly service: {
    start(): Promise<void>;
    stop(): Promise<void>;
    metrics(): Pick<RaftMetrics, 'health'>;
    on(name: 'warning', listener: (warning: RaftWarning) => void): unknown;
  };
  readonly registry?: Pick<RaftNode, 'publish' | 'listen'>;
}

export interface JobCluster {
  readonly world: World;
  readonly members: readonly JobMember[];
}

export interface PeerCluster extends JobCluster {
  readonly network: Network;
}

export const HANDOVER_MS = 3 * L;

/**
 * Creates `size` members on virtual time, not yet started, with an election timeout of `L` and
 * `handoverMs: HANDOVER_MS`.
 */
export type CreateCluster<Cluster = JobCluster> = (size: number) => Cluster;

const OPTIONS = { handoverMs: HANDOVER_MS, heartbeatMs: L / 4 };

export function nodeCluster(size: number): PeerCluster {
  const { world, network, peers } = new NodeCluster([A, B, C].slice(0, size), { ...OPTIONS, registry: true });
  return {
    world,
    network,
    members: peers.map(({ node }) => ({ raft: node, service: node, registry: node })),
  };
}

export function groupCluster(size: number): PeerCluster {
  const { world, network, sites } = new HostCluster([A, B, C].slice(0, size), { ...OPTIONS, groups: 1 });
  return { world, network, members: sites.map(({ raft }) => ({ raft: raft.group('g0'), service: raft })) };
}

export const PEER_CLUSTERS = [
  ['RaftNode', nodeCluster],
  ['RaftGroup', groupCluster],
] as const;

/**
 * Delays the reply to each leadership transfer, so that the former leader can be re-elected before the reply
 * arrives.
 */
export function delayTransferReplies(network: Network, delayMs: () => number): void {
  network.treat((_from, _to, request) => {
    const requests = request.type === 'groups' ? request.requests.map((entry) => entry.request) : [request];
    return requests.some(({ type }) => type === 'transfer') ? { does: 'carry', replyMs: delayMs() } : null;
  });
}

/** Registers a job that does nothing on each elector, so that none is passed over for having no jobs. */
export function giveJobs(electors: readonly Pick<Elector, 'whileLeader'>[]): void {
  for (const elector of electors) elector.whileLeader(() => {}).catch(() => {});
}

export function sleeper(world: World): (ms: number) => Promise<void> {
  const clock = world.host();
  return (ms) => new Promise((resolve) => void clock.setTimer(resolve, ms));
}

export async function untilAborted({ signal }: { readonly signal: AbortSignal }): Promise<void> {
  if (!signal.aborted) await new Promise((resolve) => signal.addEventListener('abort', resolve));
}
