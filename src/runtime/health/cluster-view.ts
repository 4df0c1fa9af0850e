import type { AwaitedVoter } from '../../core/joining/founding.js';
import type { JobFault } from '../../wire/metrics-reply.js';
import type { MemberStatus } from './member-status.js';

/** The cluster as one node or host sees it. */
export interface ClusterView {
  /** A host is `leaderless` if any of its groups is, and otherwise a `leader` if it leads any. */
  readonly role: 'leader' | 'follower' | 'leaderless';
  /** The first sentence of the health text, which says who the leader is. */
  readonly headline: string;
  readonly isHost: boolean;
  readonly self: MemberStatus;
  readonly peers: readonly MemberStatus[];
  /** How long this process has been sending heartbeats, as a leader. */
  readonly leadingMs: number;
  readonly jobFaults: readonly JobFault[];
  /** The voters that hold up the first election, if the cluster may be new. */
  readonly awaited?: readonly AwaitedVoter[];
  /**
   * Set if this node lost its store and founded a second cluster. It names the leader of the original
   * cluster.
   */
  readonly supersededBy?: string | undefined;
  /**
   * Set if this observer no longer takes data from its leader, a sole voter that lost its store. It names
   * that leader.
   */
  readonly followsWithoutData?: string | undefined;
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
