import type { AwaitedVoter } from '../../core/joining/founding.js';
import type { JobFault } from '../../wire/metrics-reply.js';
import type { MemberStatus } from './member-status.js';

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
  /** With a registry, whether a voter that lost its store is readmitted automatically. */
  readonly readmits?: boolean;
}

export interface HealthInput extends ClusterView {
  readonly leaderTimeoutMs: number;
  readonly startupWaitMs: number;
  /** The wall clock time. */
  readonly now: number;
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
    available: responsive.filter(({ noVote }) => noVote === null),
    nonVoting: responsive.filter(({ noVote }) => noVote !== null),
    quorum: Math.floor(voters.length / 2) + 1,
  };
}
