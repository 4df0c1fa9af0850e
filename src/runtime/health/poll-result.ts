import { isSameNodeId } from '../../core/node-id.ts';
import type { PeerProblem } from '../../wire/metrics-reply.ts';
import type { VotingStatus } from '../../wire/voting-status.ts';
import {
  hasBadMessages,
  hasData,
  hasNewerData,
  type MemberStatus,
  type NoVoteReason,
} from './member-status.ts';
import type { PollResult } from './peer-poller.ts';

/** Updates the status of `peer` from a poll, which is more recent and more specific than election traffic. */
export function withPollResult(
  peer: MemberStatus,
  { status, problem }: PollResult,
  self: MemberStatus,
): MemberStatus {
  // A poll can succeed although election messages are damaged, and the wrong member may have answered it.
  if (hasBadMessages(peer) && (problem === null || hasBadMessages({ problem }))) return peer;
  const sinceMs = Math.max(peer.problem?.sinceMs ?? 0, problem?.sinceMs ?? 0);
  if (status === null) return { ...peer, problem: { ...problem, sinceMs } };
  const difference = findMismatch(status, peer, self);
  // Ignore the member list of a peer that restarted with an empty store. Such a peer does not have the
  // current list until a leader sends it.
  const isWiped = hasData(self) && status.revision?.seq === 0 && noVoteReason(status) !== null;
  const hasLostList = isWiped && difference?.code === 'UNKNOWN_PEER';
  const mismatch = hasLostList ? null : difference;
  return {
    ...peer,
    silentMs: 0,
    problem: mismatch && { ...mismatch, sinceMs },
    noVote: hasLostList ? 'lostData' : noVoteReason(status),
    revision: mismatch !== null && isSoleVoter(status) ? null : status.revision,
    leader: status.leader,
    unlistedLeader: status.health?.unlistedLeader,
    eventLoopDelay: status.health?.eventLoopDelay ?? null,
  };
}

/**
 * Whether a peer is the only voter in its own member list. Such a peer may have created a second cluster,
 * whose revisions cannot be compared with this cluster's revisions.
 */
function isSoleVoter({ members }: VotingStatus): boolean {
  return members.filter(({ observer }) => !observer).length === 1;
}

/** Whether `id` is missing from the peer's member list. */
function omits({ members }: VotingStatus, id: string): boolean {
  return !members.some(({ ip }) => isSameNodeId(ip, id));
}

function noVoteReason(status: VotingStatus): NoVoteReason | null {
  if (status.rejoining) return 'emptyStore';
  if (status.votes !== false) return null;
  return status.isLearner === false && omits(status, status.ip) ? 'removed' : 'lostData';
}

/**
 * Whether the peer omits this node only because both hold this node's pending removal. Such a peer still
 * accepts this node's messages. A peer that lists fewer than two members may have lost its store instead.
 */
function sharesRemoval(status: VotingStatus, self: MemberStatus): boolean {
  return self.removal === 'pending' && status.members.length > 1 && !hasNewerData(status, self);
}

/** Finds a difference in configuration that makes a responsive peer useless in an election. */
function findMismatch(
  status: VotingStatus,
  peer: MemberStatus,
  self: MemberStatus,
): Omit<PeerProblem, 'sinceMs'> | null {
  const { members, votes } = status;
  if (omits(status, self.ip) && !sharesRemoval(status, self))
    return { code: 'UNKNOWN_PEER', message: `it lists ${members.map(({ ip }) => ip).join(', ')}` };
  const voters = [self, peer].filter(({ observer }) => !observer);
  const demoted = members.find(
    ({ ip, observer }) => observer && voters.some((voter) => isSameNodeId(voter.ip, ip)),
  );
  if (demoted !== undefined) return { code: 'NOT_A_VOTER', message: `it lists ${demoted.ip} as an observer` };
  // If the peer cannot vote, keep its earlier `UNKNOWN_PEER` error even though the member lists match. The
  // peer may have created a second cluster and then left it. Such a peer rejects requests even from the nodes
  // in its member list.
  if (votes === false && peer.problem?.code === 'UNKNOWN_PEER') return peer.problem;
  // Keep reporting these rejections, because a peer can reply to a poll and still reject election requests.
  return peer.problem?.code === 'UNSUPPORTED' || peer.problem?.code === 'DUPLICATE_PEER'
    ? peer.problem
    : null;
}
