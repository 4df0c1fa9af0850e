import type { Member } from '../../core/membership.ts';
import { compareRevisions, type Revision } from '../../core/revision.ts';
import type { EventLoopDelay, PeerProblem } from '../../wire/metrics-reply.ts';
import { REJOIN_STEPS } from './warnings.ts';

/** The reason why a member cannot vote, even though it is reachable. */
export type NoVoteReason = 'emptyStore' | 'lostData' | 'removed' | 'groupNotOpen';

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
  /** The leader of another member list to which the member yields, if known. */
  readonly unlistedLeader?: string | undefined;
  /** The member's event loop delay, if known. */
  readonly eventLoopDelay?: EventLoopDelay | null;
  /** Set only for this process, if its own latest member list omits it. */
  readonly removal?: 'pending' | 'committed' | undefined;
}

/** Whether the member's registry holds any data. A stored member list counts as data. */
export function hasData({ revision }: MemberStatus): boolean {
  return (revision?.seq ?? 0) > 0;
}

/** Whether both revisions are known, and the first member's is newer. */
export function hasNewerData({ revision }: Pick<MemberStatus, 'revision'>, other: MemberStatus): boolean {
  return Boolean(revision && other.revision && compareRevisions(revision, other.revision) > 0);
}

export function isUnreachable({ problem }: MemberStatus): boolean {
  return isSilence(problem?.code);
}

/** Whether a request that failed with `code` got no reply at all. */
export function isSilence(code: string | undefined): boolean {
  return code === 'UNREACHABLE' || code === 'TIMEOUT';
}

/** Whether something answers for the member, but the messages are malformed or reach another member. */
export function hasBadMessages({ problem }: Pick<MemberStatus, 'problem'>): boolean {
  return problem?.code === 'BAD_REPLY' || problem?.code === 'BAD_REQUEST';
}

const NO_VOTE: Readonly<Record<NoVoteReason, string>> = {
  emptyStore: 'has an empty store and cannot vote until it has heard from enough members',
  lostData: 'lost its data and cannot vote until a leader readmits it',
  removed: 'has been removed from the cluster, according to its own member list',
  groupNotOpen: 'cannot vote in groups that it has not opened',
};

/** Whether the member responds, but cannot vote. */
export function cannotVote({ noVote, unlistedLeader }: MemberStatus): boolean {
  return noVote !== null || unlistedLeader !== undefined;
}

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
    case 'BAD_REPLY':
    case 'BAD_REQUEST':
      return `Communication with ${ip} fails: ${problem.message}`;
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
function describeUnlisted(peer: MemberStatus, detail: string, { self, role }: Viewpoint): string {
  const { ip, revision, leader } = peer;
  const cause = `${ip} does not list this node as a member`;
  if (!hasData(self)) return `${cause}: give all members the same list (${detail})`;
  const addAgain = describeAddingAgain(self);
  const removed = `so this node was probably removed: stop it, or ${addAgain}`;
  if (hasNewerData(peer, self)) return `${cause} (${detail}). It has newer data, ${removed}`;
  if (self.removal !== undefined)
    return `${cause} (${detail}). This node's own list omits it too, ${removed}`;
  // A lagging peer that already has a leader may belong to another cluster instead.
  if (hasData(peer) && hasNewerData(self, peer) && !leader)
    return `${cause} (${detail}). It has older data, which the next leader will update`;
  const ifRemoved = `If this node was removed, ${addAgain}`;
  const ifWiped = `If ${ip} is new or has lost its store, ${REJOIN_STEPS}`;
  if (role === 'leader') return `${cause} (${detail}). ${ifWiped}`;
  // Do not suggest erasing the peer's store before a poll has shown what the peer holds.
  return `${cause} (${detail}). ${revision === undefined ? ifRemoved : `${ifRemoved}. ${ifWiped}`}`;
}

/** Describes how to add a removed node again, so that it keeps its priority. */
function describeAddingAgain({ priority, observer }: MemberStatus): string {
  const step = 'add it again with `raftbeat members`';
  return observer || priority === 1 ? step : `${step} and \`--priority ${priority}\``;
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
