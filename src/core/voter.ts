import { adoptTerm } from './admission.ts';
import { postponeElection } from './election-timer.ts';
import { foundingDelayMs, storeIdentity } from './joining/joining.ts';
import type { Draft, Vote, VoteReply } from './messages.ts';
import { lastRevision, snapshot } from './outgoing.ts';
import type { PeerSnapshot } from './peer.ts';
import { promisedForMs } from './promise.ts';
import { compareRevisions, NO_REVISION } from './revision.ts';
import type { Core } from './state.ts';
import { castVote } from './term.ts';
import { mayLead, mayVote } from './voting-rights.ts';

// Handles vote requests. `input.ts` saves a vote before its reply is sent.

/**
 * Handles a vote request (section 3, vote), which the Raft paper calls RequestVote. The order of the checks
 * matters.
 */
export function answerVote(core: Core, vote: Vote): VoteReply {
  const { peer, transfer = false, revision = NO_REVISION } = vote;
  if (!mayVote(core, vote)) return voteReply(core, false);
  // Before comparing terms, check whether this node has promised its leader not to elect another node. A
  // follower of a healthy leader must not even move to a candidate's higher term. Otherwise one node with a
  // flaky connection could depose the leader repeatedly.
  const promisedMs = promisedForMs(core, transfer);
  if (promisedMs > 0) return voteReply(core, false, promisedMs);
  if (peer.term < core.self.term) return voteReply(core, false);
  if (peer.term > core.self.term) adoptTerm(core, peer.term);
  if (compareRevisions(revision, lastRevision(core)) < 0) return voteReply(core, false);
  const { voteFor } = core.self;
  if (voteFor !== null && voteFor !== peer.ip) return voteReply(core, false);
  // A repeated request resets no timer, or copies of a dead candidate's request could prevent every election.
  if (voteFor === null) grant(core, peer);
  return voteReply(core, true);
}

/**
 * Reports whether the vote would be granted, without saving anything, resetting a timer or adopting the term.
 */
export function answerPreVote(core: Core, vote: Vote): VoteReply {
  const { peer, round = 0, revision = NO_REVISION } = vote;
  const waitMs = Math.max(promisedForMs(core), foundingDelayMs(core, peer.term));
  const order = compareRevisions(revision, lastRevision(core));
  // A node that can lead needs an interim leader only if it has missed some data.
  const isFresh = vote.interim === true && mayLead(core) ? order > 0 : order >= 0;
  const granted = waitMs === 0 && peer.term > core.self.term && isFresh && mayVote(core, vote);
  return voteReply(core, granted, waitMs, round);
}

export function grant(core: Core, peer: PeerSnapshot): void {
  castVote(core.self, peer.ip);
  core.peers.become('FOLLOWER');
  core.state.round = null;
  postponeElection(core);
}

export function voteReply(core: Core, granted: boolean, promisedMs: number = 0, round?: number): VoteReply {
  const reply = snapshot(core) as Draft<VoteReply>;
  reply.granted = granted;
  if (round !== undefined) reply.round = round;
  if (promisedMs > 0) reply.promiseMs = Math.ceil(promisedMs);
  return core.registry === null ? reply : Object.assign(reply, storeIdentity(core));
}
