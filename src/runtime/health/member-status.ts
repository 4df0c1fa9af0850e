import type { Member } from '../../core/membership.js';
import { isSameNodeId } from '../../core/node-id.js';
import { compareRevisions, type Revision } from '../../core/revision.js';
import type { EventLoopDelay, PeerProblem } from '../../wire/metrics-reply.js';
import type { VotingStatus } from '../../wire/voting-status.js';
import type { PollResult } from './peer-poller.js';
import { REJOIN_STEPS } from './warnings.js';

/** The reason why a member cannot vote, even though it is reachable. */
export type NoVoteReason = 'emptyStore' | 'lostData' | 'groupNotOpen';

/** What this process knows about one member. The member may be this process. */
export interface MemberStatus extends Required<Member> {
  /** The time since the member's last reply; null if it has never replied. */
  readonly silentMs: number | null;
  readonly problem: PeerProblem | null;
  readonly noVote: NoVoteReason | null;
  /** The member's newest registry revision, if known. */
  readonly revision?: Revision | null;
  /** The leader that the member follows, if known. */
  readonly leader?: string | null;
  /** The member's event loop delay, if known. */
  readonly eventLoopDelay?: EventLoopDelay | null;
}

/** Updates the status of `peer` from a poll, which is more recent and more specific than election traffic. */
export function withPollResult(
  peer: MemberStatus,
  { status, problem }: PollResult,
  self: MemberStatus,
): MemberStatus {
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
    eventLoopDelay: status.health?.eventLoopDelay ?? null,
  };
}

/**
 * Whether a peer is the only voter in its own member list. Such a peer may have created a second cluster,
 * whose revisions cannot be compared with this cluster's revisions.
 */
function isSoleVoter({ members }: VotingStatus): boolean {
  return members?.filter(({ observer }) => !observer).length === 1;
}

/** Whether the member's registry holds any data. A stored member list counts as data. */
export function hasData({ revision }: MemberStatus): boolean {
  return (revision?.seq ?? 0) > 0;
}

function noVoteReason({ rejoining, votes }: VotingStatus): NoVoteReason | null {
  if (rejoining) return 'emptyStore';
  return votes === false ? 'lostData' : null;
}

/** Finds a difference in configuration that makes a responsive peer useless in an election. */
function findMismatch(
  { memberIds, members, votes, leader }: VotingStatus,
  peer: MemberStatus,
  self: MemberStatus,
): Omit<PeerProblem, 'sinceMs'> | null {
  // A peer that follows this node need not list it, because this node may be a leader that is being removed.
  const isFollower = typeof leader === 'string' && isSameNodeId(leader, self.ip);
  if (!isFollower && memberIds?.some((ip) => isSameNodeId(ip, self.ip)) === false)
    return { code: 'UNKNOWN_PEER', message: `it lists ${memberIds.join(', ')}` };
  const voters = [self, peer].filter(({ observer }) => !observer);
  const demoted = members?.find(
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

export function isUnreachable({ problem }: MemberStatus): boolean {
  return problem?.code === 'UNREACHABLE' || problem?.code === 'TIMEOUT';
}

const NO_VOTE: Readonly<Record<NoVoteReason, string>> = {
  emptyStore: 'has an empty store and cannot vote until it has heard from enough members',
  lostData: 'lost its data and cannot vote until a leader readmits it',
  groupNotOpen: 'cannot vote in groups that it has not opened',
};

export function describeNoVote(ip: string, reason: NoVoteReason): string {
  return `${ip} ${NO_VOTE[reason]}`;
}

/** The node that reports a missing member. */
interface Viewpoint {
  readonly self: MemberStatus;
  readonly role: 'leader' | 'follower' | 'leaderless';
  /** The wall clock time. */
  readonly now: number;
}

/** Explains why a member is missing, and what to do about it. */
export function describeMissing(peer: MemberStatus, viewpoint: Viewpoint): string {
  const { ip, problem, silentMs } = peer;
  const { self, now } = viewpoint;
  const silence = `${ip} has not responded since ${formatTime(now - (problem?.sinceMs ?? silentMs ?? 0), now)}`;
  if (problem === null) return silence;
  switch (problem.code) {
    case 'UNREACHABLE':
    case 'TIMEOUT':
      return `${silence} (${problem.message})`;
    case 'UNAUTHORIZED':
      return `Authentication with ${ip} failed: give all members the same secret and synchronize their clocks (${problem.message})`;
    case 'UNKNOWN_PEER':
      return describeUnlisted(peer, problem.message, viewpoint);
    case 'NOT_A_VOTER':
      return `${ip} has different voters${hasData(self) ? '' : ': give all members the same list'} (${problem.message})`;
    case 'REJOINING':
      return describeNoVote(ip, 'emptyStore');
    default:
      return `${ip} rejects requests from this node (${problem.message})`;
  }
}

/**
 * Explains that this node is missing from a peer's member list. The advice depends on whether the registry
 * holds data, because the `members` option cannot change the member list of a registry with data.
 */
function describeUnlisted({ ip, revision }: MemberStatus, detail: string, { self, role }: Viewpoint): string {
  const cause = `${ip} does not list this node as a member`;
  if (!hasData(self)) return `${cause}: give all members the same list (${detail})`;
  if (revision && self.revision && compareRevisions(revision, self.revision) > 0)
    return `${cause} (${detail}). It has newer data, so this node was probably removed: stop it, or add it again with \`raftbeat members\``;
  const ifRemoved =
    role === 'leader' ? '' : 'If this node was removed, add it again with `raftbeat members`. ';
  return `${cause} (${detail}). ${ifRemoved}If ${ip} is new or has lost its store, ${REJOIN_STEPS}`;
}

/** Formats `ms` as a local time of day. The date is included if the time is more than 12 hours ago. */
function formatTime(ms: number, now: number): string {
  const pad = (value: number): string => String(value).padStart(2, '0');
  const at = new Date(ms);
  const time = `${pad(at.getHours())}:${pad(at.getMinutes())}`;
  if (now - ms < 12 * 3_600_000) return time;
  return `${at.getFullYear()}-${pad(at.getMonth() + 1)}-${pad(at.getDate())} ${time}`;
}

export function idsOf(members: readonly { readonly ip: string }[]): readonly string[] {
  return members.map(({ ip }) => ip);
}
