import { RaftError } from '../errors.ts';
import type { Beat } from '../messages.ts';
import type { RaftPeerSet } from '../peer-set.ts';
import type { SoleFounder } from './sole-founder.ts';

/** What the core knows about the receiver of a heartbeat. */
export interface ReceiverStatus {
  readonly isLearner: boolean;
  /** Whether the receiver has promised a leader other than the sender not to elect another node. */
  readonly isPromised: boolean;
}

/**
 * Rejects a heartbeat from another cluster. A voter that creates a cluster alone gives the cluster a random
 * id, so a heartbeat with a different id comes from another cluster. In two cases, such a heartbeat is not
 * rejected:
 * - This node created the sender's cluster, lost its store and then created a second cluster. This node steps
 *   down permanently and keeps its data.
 * - The sender is the only voter in this node's member list, so no other leader is possible. This node
 *   follows the sender, but does not accept the sender's data.
 *
 * @returns whether this node must step down permanently
 * @throws RaftError `UNKNOWN_PEER`
 */
export function checkFounder(
  own: SoleFounder,
  { self, voters }: RaftPeerSet,
  { peer, founder }: Beat,
  { isLearner, isPromised }: ReceiverStatus,
): boolean {
  if (own.supersededBy !== undefined) return false;
  if (founder !== undefined && !isLearner && own.mustYieldTo(founder)) return true;
  const isSecondCluster = founder !== undefined && own.isSecondCluster(founder);
  const mayFollowWithoutData = voters.length === 1 && voters[0]?.ip === peer.ip && !isPromised;
  if (isSecondCluster && !mayFollowWithoutData) {
    const reason = `${self.ip} holds the data of another cluster. Decide which data to keep, and start the other cluster's nodes with empty stores`;
    const message = `can not find peer: ${peer.ip}; ${reason}`;
    throw new RaftError('UNKNOWN_PEER', message, { term: self.term, ip: self.ip });
  }
  if (isSecondCluster) own.secondFounder = peer.ip;
  else if (own.secondFounder === peer.ip) own.secondFounder = undefined;
  return false;
}
