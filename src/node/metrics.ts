import type { RaftCore } from '../core/core.ts';
import type { Member } from '../core/membership.ts';
import type { RaftPeerSet } from '../core/peer-set.ts';
import { isPromisedTo } from '../core/promise.ts';
import type { Datums } from '../core/registry/datums.ts';
import { NO_REVISION } from '../core/revision.ts';
import type { ClusterView } from '../runtime/health/cluster-view.ts';
import { stoppedHealth } from '../runtime/health/health.ts';
import type { HealthMonitor } from '../runtime/health/monitor.ts';
import type { PendingHandover } from '../runtime/health/waits.ts';
import type { Counters } from '../runtime/reporting/counters.ts';
import type { JobFault, PeerMetrics, RaftMetrics } from '../wire/metrics-reply.ts';
import { handoverHeadline } from '../wire/phrases.ts';
import type { NodeDriver } from './driver.ts';
import type { ResolvedOptions } from './options.ts';
import { departingLeaderOf, ownRemovalOf } from './registry/removals.ts';

export interface NodeState {
  readonly options: ResolvedOptions;
  readonly counts: Counters;
  readonly peers: RaftPeerSet;
  readonly driver: NodeDriver | null;
  readonly monitor: HealthMonitor | null;
  readonly jobFaults: readonly JobFault[];
  readonly handover: PendingHandover | undefined;
  readonly datums: Datums | null;
  readonly isLeader: boolean;
  readonly leader: string | null;
}

export function metricsOf(node: NodeState): RaftMetrics {
  const { options, counts, peers, driver, monitor, datums, isLeader, leader } = node;
  const { ip, clock, timing } = options;
  const { changes } = counts;
  const leaseLeftMs = driver?.inspect((core, now) => core.leaseLeftMs(now)) ?? 0;
  const leaderSinceMs = leader === null ? null : (changes.at(-1)?.atMs ?? null);
  const shown = {
    ip,
    isRunning: driver !== null,
    isLeader,
    leader,
    leaderTimeoutMs: timing.leaderTimeoutMs,
    rejoining: driver?.inspect((core) => core.rejoining) ?? false,
    peers: peers.others.map((other) => peerMetrics(other, node)),
  };
  const view =
    driver && viewOf(node, driver.core, shown.peers, leader === null ? 0 : clock.now() - counts.changedAt);
  return {
    ...shown,
    state: peers.role,
    term: peers.self.term,
    leaderSinceMs,
    health: view && monitor ? monitor.assess(view) : stoppedHealth(ip),
    leaseLeftMs: leaseLeftMs === Infinity ? null : leaseLeftMs,
    // A learner is a node that lost its store and cannot vote. An observer never votes anyway, so it is not
    // reported as `learning`.
    learning: driver?.inspect((core) => core.isLearner && peers.isVoter(ip)) ?? false,
    queueLength: driver?.queueLength ?? 0,
    callsWaiting: driver?.calls.size ?? 0,
    last: datums?.last ?? NO_REVISION,
    committed: datums?.base ?? NO_REVISION,
    datums: datums?.all().size ?? driver?.inspect((core) => core.nacosDatums?.keys().length) ?? 0,
    writes: counts.writes.tally(),
    reads: counts.reads.tally(),
    ...counts.metrics(),
    changes,
  };
}

function viewOf(
  { options, counts, peers, isLeader, leader, jobFaults, handover }: NodeState,
  core: RaftCore,
  others: readonly PeerMetrics[],
  leadingMs: number,
): ClusterView {
  const member = (ip: string): Required<Member> => peers.member(ip) ?? { ip, priority: 0, observer: true };
  const departingLeader = departingLeaderOf(core);
  // A leader whose removal is pending has its own diagnosis.
  const isHandingOver = handover !== undefined && departingLeader !== options.ip;
  const withoutLeader = isHandingOver ? handoverHeadline(options.ip) : 'There is no leader';
  return {
    role: isLeader ? 'leader' : leader === null ? 'leaderless' : 'follower',
    headline: leader === null ? withoutLeader : `${leader} is the leader`,
    isHost: false,
    self: {
      ...member(options.ip),
      silentMs: 0,
      problem: null,
      noVote: core.rejoining ? 'emptyStore' : core.isLearner ? 'lostData' : null,
      revision: core.datums?.last ?? null,
      removal: ownRemovalOf(core),
    },
    peers: others.map((peer) => ({
      ...member(peer.ip),
      ...peer,
      noVote: peer.isLearner ? 'lostData' : null,
    })),
    leadingMs,
    jobFaults,
    supersededBy: core.registry?.soleFounder.supersededBy,
    followsWithoutData: core.registry?.followsWithoutData,
    departingLeader,
    handover,
    storePendingMs: counts.store.pendingMs,
    interimLeader: interimLeaderOf(core),
    unlistedLeader: core.state.unlistedLeader,
    readmits: options.readmit,
  };
}

/**
 * Returns the id of the interim leader, if there is one. A follower accepts the heartbeats of such a leader,
 * but does not announce it.
 */
function interimLeaderOf(core: RaftCore): string | undefined {
  const { leader, lastLeader, self, isInterimLeader } = core.peers;
  if (isInterimLeader) return self.ip;
  const isFollowing = lastLeader?.term === self.term && isPromisedTo(core, lastLeader.ip);
  return leader === null && isFollowing ? lastLeader.ip : undefined;
}

function peerMetrics(ip: string, { options, counts, peers, driver }: NodeState): PeerMetrics {
  const heard = peers.get(ip);
  const progress = driver?.inspect((core) => core.progressOf(ip));
  const isVoter = peers.isVoter(ip);
  return {
    ...counts.rpcStats.linkTo(ip, options.clock.now()),
    state: heard?.state ?? 'FOLLOWER',
    term: heard?.term ?? 0,
    isVoter,
    matchSeq: progress?.seq || null,
    isLearner: isVoter && progress?.isLearner === true,
  };
}
