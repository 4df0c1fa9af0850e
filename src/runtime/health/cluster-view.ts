import type { AwaitedVoter } from '../../core/joining/founding.ts';
import type { UnlistedLeader } from '../../core/state.ts';
import type { JobFault } from '../../wire/metrics-reply.ts';
import type { LinkDoubt } from './bus-link.ts';
import { cannotVote, type MemberStatus } from './member-status.ts';
import type { PendingHandover } from './waits.ts';
import { SLOW_STORE_CAUSES } from './warnings.ts';

/** The cluster as one node or host sees it. */
export interface ClusterView {
  /**
   * A host is `leaderless` if any of its groups has no leader. Otherwise it is a `leader` if it leads at
   * least one group.
   */
  readonly role: 'leader' | 'follower' | 'leaderless';
  /** The first sentence of the health text, which says who the leader is. */
  readonly headline: string;
  readonly isHost: boolean;
  readonly self: MemberStatus;
  readonly peers: readonly MemberStatus[];
  /** How long this process has been sending heartbeats, as a leader. */
  readonly leadingMs: number;
  readonly jobFaults: readonly JobFault[];
  /** Set while this node holds a lease that it is handing over. A host says so in its headline instead. */
  readonly handover?: PendingHandover | undefined;
  /** See `StoreWatch.pendingMs`. */
  readonly storePendingMs?: number | null;
  /** The voters that the first election is waiting for. This applies only to a cluster that may be new. */
  readonly awaited?: readonly AwaitedVoter[];
  /**
   * Set only if this node lost its store and then created a second cluster by mistake. The value is the id of
   * the original cluster's leader.
   */
  readonly supersededBy?: string | undefined;
  /**
   * The id of a leader whose data this observer no longer accepts. It is set only if that leader is the sole
   * voter and has lost its store.
   */
  readonly followsWithoutData?: string | undefined;
  /** The id of the leader, if its removal from the cluster is pending. Such a leader runs no jobs. */
  readonly departingLeader?: string | undefined;
  /** The id of a voter with priority 0 that is passing its data on. It may be this node. */
  readonly interimLeader?: string | undefined;
  /** The latest leader of another member list that this process has heard from. */
  readonly unlistedLeader?: UnlistedLeader | null;
  /** With a registry, whether a voter that lost its store is readmitted automatically. */
  readonly readmits?: boolean;
  /** Set if this node's own link to a bus, or its secret, may be why peers are silent. */
  readonly linkDoubt?: LinkDoubt | undefined;
  /** On a bus, whether an unreachable voter may still be running. See `BusLink.mayBeRunning`. */
  readonly isLossUnconfirmed?: boolean;
}

export interface HealthInput extends ClusterView {
  readonly leaderTimeoutMs: number;
  readonly startupWaitMs: number;
  /** The wall clock time. */
  readonly now: number;
}

/** Returns a sentence about a save that has taken longer than an election timeout, or null. */
export function describeHungStore({ self, storePendingMs, leaderTimeoutMs }: HealthInput): string | null {
  const ms = Math.floor(storePendingMs ?? 0);
  return ms < leaderTimeoutMs
    ? null
    : `The store of ${self.ip} has not completed a save for ${ms} ms: check ${SLOW_STORE_CAUSES}`;
}

export interface Votes {
  readonly voters: readonly MemberStatus[];
  readonly available: readonly MemberStatus[];
  readonly nonVoting: readonly MemberStatus[];
  readonly quorum: number;
}

export function countVotes({ self, peers }: ClusterView, missing: readonly MemberStatus[]): Votes {
  const voters = [self, ...peers].filter(({ observer }) => !observer);
  const responsive = voters.filter((voter) => !missing.includes(voter));
  return {
    voters,
    available: responsive.filter((voter) => !cannotVote(voter)),
    nonVoting: responsive.filter(cannotVote),
    quorum: Math.floor(voters.length / 2) + 1,
  };
}
