import type { Vote } from './messages.js';
import type { StoredMember } from './registry/members.js';
import type { StoreIdentity } from './registry/messages.js';
import { compareRevisions, NO_REVISION, type Revision } from './revision.js';
import { type Core, save } from './state.js';

// Who votes and who may lead, even while a change of the members is not committed.

/** Whether this peer votes, by the newest list of members that it knows. */
export function votes(core: Core): boolean {
  return core.state.learner === undefined && core.peers.isVoter(core.self.ip);
}

/** The fields that identify this node's store in a reply; undefined without a registry. */
export function storeIdentity(core: Core): StoreIdentity | undefined {
  return core.registry?.binding.identity(core.state.learner);
}

/** Whether a reply comes from the store that holds the vote of `ip` (section 4, readmission, R4). */
export function replyCounts(core: Core, ip: string, reply: StoreIdentity): boolean {
  return core.registry?.binding.counts(ip, reply) ?? reply.learner === undefined;
}

/** Whether the sender of `membersRevision` knows a newer list of members than this peer. */
export function isNews(core: Core, membersRevision: Revision = NO_REVISION): boolean {
  const known = core.registry?.datums.membersRevision;
  return known !== undefined && compareRevisions(membersRevision, known) > 0;
}

/** The entries of `ip` in the lists of members that this peer holds while a change is not committed. */
export function standings(core: Core, ip: string): readonly StoredMember[] {
  return core.registry?.datums.standings(ip) ?? [];
}

/**
 * This peer's entry before an open change that removes it, if it voted then. It may be the only one with all the data, so it
 * can still stand for election, but does not count itself.
 */
function leavingFrom(core: Core): StoredMember | undefined {
  if (core.state.learner !== undefined) return undefined;
  return standings(core, core.self.ip).find(({ observer }) => !observer);
}

/**
 * Whether this peer votes, by its own list or by a newer one of the candidate. A new voter may not have heard yet that it is
 * one, and without its vote there may be no majority.
 */
export function mayVote(core: Core, { membersRevision }: Vote): boolean {
  if (core.state.learner !== undefined) return false;
  return votes(core) || isNews(core, membersRevision) || leavingFrom(core) !== undefined;
}

/** Whether this peer may lead at all: it must be a voter, and its priority above 0. */
export function mayEverCampaign(core: Core): boolean {
  const { ip, term } = core.self;
  const priority = (votes(core) ? core.peers.member(ip) : leavingFrom(core))?.priority ?? 0;
  return priority > 0 && term < Number.MAX_SAFE_INTEGER;
}

/** Whether this peer is no longer a voter, and that change is committed. */
export function isRemoved(core: Core): boolean {
  const isOpen = core.registry?.datums.isChangingMembers === true;
  return !isOpen && !core.peers.isVoter(core.self.ip);
}

/**
 * How many other voters must acknowledge a leader's beats. A leader that removes itself does not count itself. Under the rules
 * of Nacos there are no leases: no answer is needed.
 */
export function needed(core: Core): number {
  if (core.peers.isNacos) return 0;
  return core.peers.majorityCount() - (core.peers.isVoter(core.self.ip) ? 1 : 0);
}

/** Puts the newest list of members into force, committed or not (section 4, members). */
export function applyMembers(core: Core): void {
  const { registry } = core;
  const value = registry?.datums.members?.value;
  if (registry === null || value === undefined || value === core.state.membersValue) return;
  core.state.membersValue = value;
  core.peers.replaceMembers(registry.datums.memberList);
  const learner = registry.binding.onMembersChanged(core.state.learner);
  // A store may write its state before its data. If the learner id went first, a crash would leave this node with an older
  // list, and it would pass for the store that it replaces.
  if (learner === undefined && core.state.learner !== undefined) save(core);
  core.state.learner = learner;
  if (core.self.state === 'LEADER')
    core.state.lease.changeMembers(core.peers.others, core.peers.otherVoters, needed(core));
}
