import { campaignAfter } from './election-timer.js';
import type { PeerReply } from './messages.js';
import { save } from './persistence.js';
import type { Rejoin } from './rejoin.js';
import type { Core } from './state.js';
import { enterTermWithUsedVote } from './term.js';

// A node with an empty store may have forgotten votes and promises, so it queries its peers before it participates
// (section 3, empty store).

/** Queries the sender of a heartbeat, because all the configured members may have been replaced since. */
export function queryLeaderForRejoin(core: Core, leader: string): void {
  if (core.state.rejoin === null || core.registry === null) return;
  core.peers.output({ type: 'fetchPeer', from: leader, id: core.state.rejoin.id });
}

export function tickRejoin(core: Core, rejoin: Rejoin): void {
  if (rejoin.canFinish(core.state.now)) recover(core, rejoin);
  else
    for (const from of rejoin.peersToQuery(core.state.now))
      core.peers.output({ type: 'fetchPeer', from, id: rejoin.id });
}

/** Records a peer's state, and completes recovery if enough peers have now replied. */
export function onRejoinReply(core: Core, rejoin: Rejoin, from: string, reply: PeerReply): void {
  rejoin.answered(from, reply);
  if (rejoin.canFinish(core.state.now)) recover(core, rejoin);
}

/** Adopts the highest known term. This node may already have voted in it, so its vote is marked as used. */
function recover(core: Core, rejoin: Rejoin): void {
  core.state.rejoin = null;
  core.state.bootstrapPeerIds = rejoin.emptyPeerIds;
  if (rejoin.areAllEmpty && !rejoin.mustBecomeLearner) core.state.bootstrapTerm = rejoin.highestTerm;
  if (rejoin.mustBecomeLearner) core.state.learner = rejoin.id;
  enterTermWithUsedVote(core.self, rejoin.highestTerm);
  save(core, rejoin.longestPromiseMs);
  campaignAfter(core, core.state.now);
}

/** The role of `ip` in this node's member list. */
export function roleOf(core: Core, ip: string): NonNullable<PeerReply['senderRole']> {
  const member = core.peers.member(core.peers.spelled(ip));
  if (member === null) return 'unlisted';
  return member.observer ? 'observer' : 'voter';
}
