import { type Member, Membership } from '../../core/membership.ts';
import { findMember } from '../../core/node-id.ts';
import { canLead } from '../../core/registry/members.ts';
import type { RaftWarning } from '../../runtime/health/warnings.ts';
import type { ResolvedOptions } from '../options.ts';

/** Warns if a registry that spans several processes is kept only in memory. */
export function volatileRegistryWarning({
  registry,
  store,
  transport,
  members,
}: ResolvedOptions): RaftWarning | null {
  const { ips, voters } = Membership.of(members);
  const isAlone = ips.length === 1 && voters.length === 1;
  if (registry === undefined || store.durable || transport.inProcess === true || isAlone) return null;
  const message =
    'the registry has no durable store, so this node loses its data at every restart. If half or more of the voters ' +
    'restart before they can vote again, the cluster loses its quorum permanently. Set the store option, for example to a FileStore';
  return { code: 'VOLATILE_REGISTRY', message };
}

/** Warns if the `members` option differs from the stored list, which takes precedence. */
export function ignoredMembersWarning(
  { members, isMemberListMissing }: ResolvedOptions,
  stored: readonly Required<Member>[],
): RaftWarning | null {
  const configured = Membership.of(members);
  const isJoining = configured.voters.length === 0;
  const isConfigured = ({ ip, priority, observer }: Required<Member>): boolean => {
    const member = configured.member(ip);
    return member?.priority === priority && member.observer === observer;
  };
  if (isMemberListMissing || isJoining || (stored.length === members.length && stored.every(isConfigured)))
    return null;
  const message =
    `the members option [${formatMembers(configured.members)}] is ignored in favor of the registry's stored list ` +
    `[${formatMembers(stored)}]. Change the membership with addPeer, promote and removePeer, or update the option to match`;
  return { code: 'MEMBERS_IGNORED', message };
}

/**
 * Warns if the removal of a node leaves no voter that can become the leader. `members` may still include the
 * removed node.
 */
export function unelectableWarning(
  members: readonly Required<Member>[],
  removed: string,
): RaftWarning | null {
  const gone = findMember(members, removed);
  const voters = members.filter((member) => member !== gone && !member.observer);
  // Skip the warning if the list of voters is empty, because a node that is still joining does not know the
  // voters yet.
  if (voters.length === 0 || voters.some(canLead)) return null;
  const message =
    `${removed} was the last voter with a priority above 0, so no leader can be elected. To keep using the cluster, run ` +
    '`raftbeat recover` as the health of a member advises. Set requireElectable: true to have such a removal rejected';
  return { code: 'NO_LEADER', message };
}

function formatMembers(members: readonly Required<Member>[]): string {
  const format = ({ ip, priority, observer }: Required<Member>): string =>
    `${ip}${observer ? ' (observer)' : ''}${priority === 1 ? '' : ` (priority ${priority})`}`;
  return members.map(format).join(', ');
}
