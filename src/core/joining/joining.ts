import { campaignAfter, scheduleCampaign } from '../election-timer.ts';
import type { PeerReply } from '../messages.ts';
import { refusal } from '../outgoing.ts';
import type { StoredState } from '../outputs.ts';
import type { PeerSnapshot } from '../peer.ts';
import type { RaftPeerSet } from '../peer-set.ts';
import { save } from '../persistence.ts';
import type { StoreIdentity } from '../registry/messages.ts';
import type { Registry } from '../registry/registry.ts';
import type { Core } from '../state.ts';
import { enterTermWithUsedVote } from '../term.ts';
import { type AwaitedVoter, Founding } from './founding.ts';
import { drawProcessId, isFoundingRecord, Rejoin, type RejoinRules } from './rejoin.ts';

// This file holds the transitions of the joining state machine, which README.md draws. Only this folder
// assigns the joining state.

/**
 * The joining phases, which README.md describes. A node in the `member` phase votes only if the member list
 * names it as a voter.
 */
export type JoinPhase = 'empty' | 'founding' | 'learner' | 'member' | 'superseded';

export function joinPhase(core: Core): JoinPhase {
  if (core.state.rejoin !== null) return 'empty';
  if (core.state.learnerId !== undefined) return 'learner';
  if (core.registry?.soleFounder.supersededBy !== undefined) return 'superseded';
  return currentFounding(core) === null ? 'member' : 'founding';
}

/** Returns the fields that identify this node's store in a reply; undefined without a registry. */
export function storeIdentity(core: Core): StoreIdentity | undefined {
  return core.registry?.binding.identity(core.state.learnerId);
}

/**
 * Returns the state of the `founding` phase, or null if this node is not in that phase. A higher term or a
 * known leader ends the phase, because either shows that the first election has begun.
 */
function currentFounding({ state, self, peers }: Core): Founding | null {
  return self.term === state.bootstrapTerm && peers.lastLeader === null ? state.founding : null;
}

/**
 * Returns the stored state to start from, or null if this node must start in the `empty` phase.
 *
 * A store can say that its voter is a learner at term 0. Such a voter has never followed a leader, and its
 * cluster may have none to admit it, so this function discards the stored state and returns null.
 */
export function initialState(
  peers: RaftPeerSet,
  stored?: StoredState | null,
): StoredState | null | undefined {
  return stored?.term === 0 && stored.learner !== undefined && peers.isVoter(peers.self.ip) ? null : stored;
}

/** Starts recovery from an empty store, which is the `empty` phase. Does nothing under the Nacos rules. */
export function beginRejoin(core: Core, rules: Omit<RejoinRules, 'timing'>): void {
  if (!core.peers.isNacos) core.state.rejoin = new Rejoin({ ...rules, timing: core.timing });
}

/** Starts the timers of the phase in which this node begins. */
export function startJoining(core: Core): void {
  const { rejoin, learnerId, durable, now } = core.state;
  if (rejoin !== null) rejoin.start(now);
  else if (learnerId === undefined && isFoundingRecord(durable))
    beginFounding(core, drawProcessId(core.timeouts.random), []);
}

/** Returns the time at which `tickJoining` must next run, or null if the node has finished joining. */
export function joiningDue(core: Core): number | null {
  return core.state.rejoin?.due ?? currentFounding(core)?.state.askDue ?? null;
}

/** Queries the peers that this node is waiting for, or enters the next phase if the wait is over. */
export function tickJoining(core: Core): void {
  const { rejoin, now } = core.state;
  const founding = currentFounding(core);
  if (rejoin?.canFinish(now)) finishRejoin(core, rejoin);
  else if (rejoin !== null) query(core, rejoin.peersToQuery(now), rejoin.id);
  else if (founding !== null) {
    query(core, founding.peersToQuery(now), founding.id);
    if (founding.isComplete) finishFounding(core);
  }
}

/** Records a peer's state, and enters the next phase if enough peers have now replied. */
export function onPeerReply(core: Core, from: string, reply: PeerReply): void {
  const { rejoin, now } = core.state;
  rejoin?.answered(from, reply);
  const founding = currentFounding(core);
  founding?.onPeerReply(from, reply, now);
  if (rejoin?.canFinish(now)) finishRejoin(core, rejoin);
  else if (founding?.isComplete) finishFounding(core);
}

/**
 * Returns the voters that the first election is waiting for. The list is empty unless the cluster may be new.
 */
export function awaitedVoters(core: Core): readonly AwaitedVoter[] {
  return core.state.rejoin?.awaitedVoters ?? currentFounding(core)?.awaitedVoters(core.state.now) ?? [];
}

/**
 * Returns how long this node denies a pre-vote for `term`. The node denies the pre-vote while it waits for
 * the other voters of a new cluster to save their initial state. Only the first election is delayed in this
 * way.
 */
export function foundingDelayMs(core: Core, term: number): number {
  return term === core.self.term + 1 ? (currentFounding(core)?.delayMs(core.state.now) ?? 0) : 0;
}

/** Rejects a request while this node recovers from an empty store, but remembers the term of its `sender`. */
export function checkRejoined(core: Core, sender: PeerSnapshot | null): void {
  if (core.state.rejoin === null) return;
  if (sender !== null) core.state.rejoin.noteTerm(sender);
  throw refusal(core, 'REJOINING', `${core.self.ip} is still recovering from an empty store`);
}

/**
 * Queries the sender of a heartbeat while this node recovers from an empty store. Querying the configured
 * members is not enough, because membership changes may have replaced all of them.
 */
export function queryLeaderForRejoin(core: Core, leader: string): void {
  if (core.state.rejoin !== null && core.registry !== null) query(core, [leader], core.state.rejoin.id);
}

function query(core: Core, peers: readonly string[], id: number): void {
  for (const from of peers) core.peers.output({ type: 'fetchPeer', from, id });
}

/**
 * Leaves the `empty` phase with the highest known term. This node may already have voted in that term, so its
 * vote is marked as used.
 */
function finishRejoin(core: Core, rejoin: Rejoin): void {
  core.state.rejoin = null;
  enterTermWithUsedVote(core.self, rejoin.highestTerm);
  if (rejoin.mustBecomeLearner) core.state.learnerId = rejoin.id;
  else {
    core.state.bootstrapPeerIds = rejoin.emptyPeerIds;
    if (rejoin.areAllEmpty) core.state.bootstrapTerm = rejoin.highestTerm;
    if (core.self.term === core.state.bootstrapTerm) beginFounding(core, rejoin.id, rejoin.silentVoters);
  }
  save(core, rejoin.longestPromiseMs);
  campaignAfter(core, core.state.now);
}

function beginFounding(
  { peers, timing, state, isBootstrap }: Core,
  id: number,
  silent: readonly string[],
): void {
  const voters = peers.otherVoters;
  const spare = isBootstrap ? peers.voters.length - peers.majorityCount() : 0;
  if (voters.length > 0) state.founding = new Founding(id, { voters, silent, spare, timing }, state.now);
}

function finishFounding(core: Core): void {
  core.state.founding = null;
  scheduleCampaign(core);
}

/**
 * Switches this node between learner and member after a membership change. The member list can tie a node's
 * vote to one specific store. This node becomes a learner if the new list suspends its vote or ties the vote
 * to a different store. It becomes a member again once a list ties the vote to its own store, with no
 * suspension.
 */
export function onMembersChanged(core: Core, registry: Registry): void {
  const learnerId = registry.binding.onMembersChanged(core.state.learnerId);
  // When this node stops being a learner, save the new member list before clearing the learner id. A store
  // may write its state (which holds the learner id) before its data (which holds the list), so a crash
  // during a combined save could leave the old list and no learner id. The node's new store would then be
  // mistaken for the store that the node lost.
  if (learnerId === undefined && core.state.learnerId !== undefined) save(core);
  core.state.learnerId = learnerId;
}
