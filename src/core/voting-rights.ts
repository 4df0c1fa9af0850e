import { joinPhase, onMembersChanged } from './joining/joining.ts';
import type { Vote } from './messages.ts';
import type { StoredMember } from './registry/members.ts';
import type { StoreIdentity } from './registry/messages.ts';
import { compareRevisions, NO_REVISION, type Revision } from './revision.ts';
import type { Core } from './state.ts';

// This file decides which nodes may vote and campaign, including during an uncommitted membership change.

/**
 * Whether this node may vote. It must be a voter in its latest member list, and must be neither a learner nor
 * superseded. A node is superseded if it lost its store, created a second cluster by mistake, and then
 * stepped down permanently in favor of the original cluster.
 */
export function votes(core: Core): boolean {
  const phase = joinPhase(core);
  return phase !== 'learner' && phase !== 'superseded' && core.peers.isVoter(core.self.ip);
}

/** Whether a reply comes from the store that is entitled to vote as `ip` (section 4, readmission). */
export function replyCounts(core: Core, ip: string, reply: StoreIdentity): boolean {
  return core.registry?.binding.counts(ip, reply) ?? reply.learner === undefined;
}

/** Whether `membersRevision` is newer than the local member list. */
export function isNewerMemberList(core: Core, membersRevision: Revision = NO_REVISION): boolean {
  const known = core.registry?.datums.membersRevision;
  return known !== undefined && compareRevisions(membersRevision, known) > 0;
}

/**
 * Returns the member `ip` as it appears in the committed member list and in each uncommitted member list.
 * Empty unless a membership change is pending.
 */
export function pendingMemberEntries(core: Core, ip: string): readonly StoredMember[] {
  return core.registry?.datums.standings(ip) ?? [];
}

/**
 * If this node was a voter and its removal is uncommitted, returns its member entry from before the removal.
 * Until the removal commits, this node may still campaign, because it may be the only node with the full log.
 * However, its own vote does not count toward the quorum.
 */
function formerVoterEntry(core: Core): StoredMember | undefined {
  if (joinPhase(core) === 'learner') return undefined;
  return pendingMemberEntries(core, core.self.ip).find(({ observer }) => !observer);
}

/**
 * Whether this node may vote. A node that is not a voter in its own list may still vote for a candidate with
 * a newer member list. The newer list may have promoted this node, and the candidate may need this node for a
 * quorum.
 */
export function mayVote(core: Core, { membersRevision }: Vote): boolean {
  if (joinPhase(core) === 'learner') return false;
  return votes(core) || isNewerMemberList(core, membersRevision) || formerVoterEntry(core) !== undefined;
}

/** Returns this node's priority, or undefined if the node cannot win an election, whatever its priority. */
export function ownPriority(core: Core): number | undefined {
  const { ip, term } = core.self;
  if (term >= Number.MAX_SAFE_INTEGER) return undefined;
  return (votes(core) ? core.peers.member(ip) : formerVoterEntry(core))?.priority;
}

/** Whether this node is eligible for leadership: a voter with a priority above 0. */
export function mayLead(core: Core): boolean {
  return (ownPriority(core) ?? 0) > 0;
}

/** Whether this node would campaign as an interim leader (section 4, interim leader). */
export function mayLeadInterim(core: Core): boolean {
  return core.registry?.interim.isPossible === true && ownPriority(core) === 0;
}

/** Whether a committed membership change has removed this node from the voters. */
export function isRemoved(core: Core): boolean {
  const isOpen = core.registry?.datums.isChangingMembers === true;
  return !isOpen && !core.peers.isVoter(core.self.ip);
}

/**
 * Returns how many other voters must acknowledge a heartbeat for the lease. A leader that is removing itself
 * does not count toward the quorum. The result is 0 under the Nacos rules, which have no lease.
 */
export function requiredAcks(core: Core): number {
  if (core.peers.isNacos) return 0;
  return core.peers.majorityCount() - (core.peers.isVoter(core.self.ip) ? 1 : 0);
}

/** Activates the latest member list, even if it is uncommitted (section 4, members). */
export function applyMembers(core: Core): void {
  const { registry } = core;
  const value = registry?.datums.members?.value;
  if (registry === null || value === undefined || value === core.state.membersValue) return;
  core.state.membersValue = value;
  core.peers.replaceMembers(registry.datums.memberList.map(({ founder: _, ...member }) => member));
  onMembersChanged(core, registry);
  if (core.peers.isProtocolLeader)
    core.state.lease.changeMembers(core.peers.others, core.peers.otherVoters, requiredAcks(core));
}
