import type { RaftCore } from '../../core/core.ts';
import type { MemberStatus } from '../../runtime/health/member-status.ts';

/**
 * Returns the leader's id if this node's log holds an uncommitted removal of the leader. Such a leader still
 * sends heartbeats, but runs no jobs. This lasts until a quorum of the remaining voters has caught up.
 */
export function departingLeaderOf({ peers, datums }: RaftCore): string | undefined {
  const ip = peers.leader?.ip;
  if (ip === undefined || peers.isVoter(ip)) return undefined;
  // A node that is catching up can have an old member list in which the leader is not a voter yet, so check
  // that the leader was a voter before the pending change.
  return datums?.standings(ip).some(({ observer }) => !observer) ? ip : undefined;
}

/** Returns the status of this node's own removal; undefined if its latest member list includes it. */
export function ownRemovalOf({ peers, datums }: RaftCore): MemberStatus['removal'] {
  const { ip } = peers.self;
  if (!datums?.members || peers.member(ip)) return undefined;
  return datums.standings(ip).length > 0 ? 'pending' : 'committed';
}
