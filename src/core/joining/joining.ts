import { campaignAfter } from '../election-timer.js';
import type { PeerReply } from '../messages.js';
import { refusal } from '../outgoing.js';
import type { StoredState } from '../outputs.js';
import type { PeerSnapshot } from '../peer.js';
import { save } from '../persistence.js';
import type { Registry } from '../registry/registry.js';
import type { Core } from '../state.js';
import { enterTermWithUsedVote } from '../term.js';
import { Rejoin, type RejoinRules } from './rejoin.js';

// The transitions of the joining state machine, which README.md draws. Only this folder assigns the joining state.

/** Enters the first state, given what the store held. */
export function beginJoining(
  core: Core,
  options: Omit<RejoinRules, 'timing'>,
  stored?: StoredState | null,
): void {
  if (stored === null && !core.peers.isNacos)
    core.state.rejoin = new Rejoin({ ...options, timing: core.timing });
}

/** Rejects a request while this node recovers from an empty store, but remembers the term of its `sender`. */
export function checkRejoined(core: Core, sender: PeerSnapshot | null): void {
  if (core.state.rejoin === null) return;
  if (sender !== null) core.state.rejoin.noteTerm(sender);
  throw refusal(core, 'REJOINING', `${core.self.ip} is still recovering from an empty store`);
}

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

/** Moves between learner and member when the member list binds this node's entry to a store, or suspends it. */
export function onMembersChanged(core: Core, registry: Registry): void {
  const learner = registry.binding.onMembersChanged(core.state.learner);
  // A store may write its state before its data. If the learner id went first, a crash would leave this node with an older
  // list, and it would pass for the store that it replaces.
  if (learner === undefined && core.state.learner !== undefined) save(core);
  core.state.learner = learner;
}
