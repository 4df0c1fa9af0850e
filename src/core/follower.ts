import { adoptTerm, checkSingleLeader } from './admission.ts';
import { openRound } from './candidate.ts';
import { campaignAfter, campaignAfterRelease } from './election-timer.ts';
import { storeIdentity } from './joining/joining.ts';
import type { Beat, BeatReply, Draft } from './messages.ts';
import { toWireMs } from './outgoing.ts';
import { save } from './persistence.ts';
import { endPromise, makePromise, promisedForMs, promiseMs } from './promise.ts';
import type { BeatDataReply } from './registry/messages.ts';
import type { Core } from './state.ts';
import { castUnusedVote } from './term.ts';
import { applyMembers, mayLead, mayLeadInterim } from './voting-rights.ts';

// A follower accepts heartbeats (AppendEntries in the Raft paper), and campaigns when they stop. With each
// heartbeat, it promises not to elect another node for a limited time.

export function tickFollower(core: Core): void {
  if (core.state.now >= core.state.promise.until) core.peers.loseLeader();
  if (core.state.now < core.state.electionDue || !mayEverCampaign(core)) return;
  const freeAt = core.state.now + promisedForMs(core);
  const mayAt = Math.max(freeAt, core.state.campaignBackoffUntil, core.state.ineligibleUntil);
  if (mayAt > core.state.now) campaignAfter(core, mayAt);
  else openRound(core);
}

function mayEverCampaign(core: Core): boolean {
  return mayLead(core) || mayLeadInterim(core);
}

/**
 * Returns the time at which `tickFollower` must next run, either to declare the leader lost or to campaign.
 */
export function nextDue(core: Core): number {
  const { electionDue, promise } = core.state;
  const silenceDue = core.peers.leader === null ? Infinity : promise.until;
  return electionDue < silenceDue && mayEverCampaign(core) ? electionDue : silenceDue;
}

/**
 * Makes this node a follower of the heartbeat's sender, in the sender's term. This node also promises not to
 * elect another node (section 3, promise). Before the reply is sent, the node saves the term if it is new,
 * and the duration of the promise if it is the longest so far.
 */
export function becomeFollower(core: Core, beat: Beat): void {
  const { peer } = beat;
  checkSingleLeader(core, peer);
  if (peer.term > core.self.term) adoptTerm(core, peer.term);
  castUnusedVote(core.self, peer.ip);
  core.peers.become('FOLLOWER');
  core.state.round = null;
  core.timeouts.succeeded();
  const promisedMs = makePromise(core, beat);
  save(core, promisedMs);
}

/** Restarts the election timer and the heartbeat timer. */
export function resetTimers(core: Core, beat: Beat): void {
  const { state, timing } = core;
  campaignAfter(core, state.now + promiseMs(timing, beat), beat.peer.ip);
  state.heartbeatDue = state.now + timing.heartbeatMs;
}

/**
 * Brings the local data in line with the leader's. If `sendBeatOnly` is set, the effect depends on the mode.
 * Under the Nacos rules, the follower does not synchronize its data. With a registry, the leader omits `data`
 * from the heartbeat when there is nothing new to replicate, so this function has nothing to apply.
 *
 * @returns the replication progress to report, if the heartbeat carried registry data
 */
export function syncData(core: Core, beat: Beat): BeatDataReply | undefined {
  core.nacosDatums?.reconcile(beat);
  if (core.registry === null || beat.data === undefined) return undefined;
  if (core.registry.soleFounder.secondFounder === beat.peer.ip) return undefined;
  const progress = core.registry.accept(beat.data, beat.peer.ip, beat.peer.term);
  applyMembers(core);
  return progress;
}

/**
 * Builds the reply to a heartbeat. The reply contains this node's state, as in Nacos, and identifies the
 * acknowledged heartbeat.
 */
export function localPeerReply(core: Core, beat: Beat, progress: BeatDataReply | undefined): BeatReply {
  const { ip, voteFor, term, state } = core.self;
  const { now, electionDue, heartbeatDue } = core.state;
  const reply: Draft<BeatReply> = {
    ip,
    voteFor,
    term,
    leaderDueMs: toWireMs(electionDue - now),
    heartbeatDueMs: toWireMs(heartbeatDue - now),
    state,
    requestTerm: beat.peer.term,
  };
  if (beat.sentAt !== undefined) reply.sentAt = beat.sentAt;
  if (progress !== undefined) reply.data = progress;
  return core.registry === null ? reply : Object.assign(reply, storeIdentity(core));
}

/**
 * Releases this node from its promise not to elect another node, because the leader has disconnected. This
 * node may now vote, or campaign in rank order.
 */
export function releasePromise(core: Core): void {
  endPromise(core);
  core.peers.loseLeader();
  campaignAfterRelease(core);
}
