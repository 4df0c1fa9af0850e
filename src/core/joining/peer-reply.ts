import type { PeerReply } from '../messages.ts';
import { snapshot } from '../outgoing.ts';
import type { Core } from '../state.ts';
import { storeIdentity } from './joining.ts';

/**
 * Builds the reply to a peer that asks for this node's state.
 *
 * @param id the requester's recovery id, if its store is empty
 * @param sender the requester's node id
 */
export function peerReply(core: Core, now: number, id?: number, sender?: string): PeerReply {
  const { rejoin, learnerId, bootstrapPeerIds, bootstrapTerm, saving } = core.state;
  const isNew = core.self.term === bootstrapTerm;
  // Check whether the requesting process created the cluster together with this node. Such a process cannot
  // have lost any data, so it need not become a learner, even though its store is empty. After the first
  // election, the check matters only if the cluster has a registry.
  const isForCofounder =
    (isNew || core.registry !== null) && id !== undefined && bootstrapPeerIds.includes(id);
  const isBlank = core.registry?.datums.last.seq === 0 && rejoin === null && learnerId === undefined;
  // After a restart, this node no longer knows which processes were its co-founders, the processes that
  // created the cluster together with it. While this node is at term 0, no data exists yet, so it can safely
  // report any requester as a co-founder.
  const vouches = isForCofounder || (isBlank && core.self.term === 0 && id !== undefined);
  return {
    ...snapshot(core, now),
    empty: rejoin !== null || (isForCofounder && isNew),
    promisedMs: Math.max(core.timing.leaderTimeoutMs, saving.promisedMs),
    ...(id === undefined ? {} : { id }),
    ...(rejoin === null ? {} : { rejoinId: rejoin.id, term: rejoin.highestTerm }),
    ...(vouches ? { founder: true } : {}),
    ...(isBlank ? { blank: true } : {}),
    ...(sender === undefined ? {} : { senderRole: roleOf(core, sender) }),
    ...(rejoin === null ? storeIdentity(core) : {}),
  };
}

/** Returns the role of `ip` in this node's member list. */
function roleOf(core: Core, ip: string): NonNullable<PeerReply['senderRole']> {
  const member = core.peers.member(core.peers.spelled(ip));
  if (member === null) return 'unlisted';
  return member.observer ? 'observer' : 'voter';
}
