import type { Draft, Vote, VoteReply } from './messages.js';
import type { PeerSnapshot } from './peer.js';
import { compareRevisions, NO_REVISION } from './revision.js';
import { adoptTerm, type Core, newestOf, postponeElection, promisedForMs, snapshot } from './state.js';
import { mayVote, storeIdentity } from './voting-rights.js';

// How a peer answers candidates. `frame.ts` saves a vote before its reply leaves.

/** Grants or refuses a vote: RequestVote in the paper (section 3, vote). The order of the checks matters. */
export function answerVote(core: Core, vote: Vote): VoteReply {
  const { peer, transfer = false, revision = NO_REVISION } = vote;
  if (!mayVote(core, vote)) return voteReply(core, false);
  // The promise comes before the term: a peer that is bound to a healthy leader must not even adopt a rival's higher term.
  // Otherwise one peer with a bad connection could unseat that leader again and again.
  const promisedMs = promisedForMs(core, peer.ip, transfer);
  if (promisedMs > 0) return voteReply(core, false, promisedMs);
  if (peer.term < core.self.term) return voteReply(core, false);
  if (peer.term > core.self.term) adoptTerm(core, peer.term);
  if (compareRevisions(revision, newestOf(core)) < 0) return voteReply(core, false);
  const { voteFor } = core.self;
  if (voteFor !== null && voteFor !== peer.ip) return voteReply(core, false);
  grant(core, peer);
  return voteReply(core, true);
}

/** Answers whether this peer would grant its vote. It saves nothing, resets no timer and adopts no term. */
export function answerPreVote(core: Core, vote: Vote): VoteReply {
  const { peer, round = 0, revision = NO_REVISION } = vote;
  const promisedMs = promisedForMs(core, peer.ip, false);
  const isFresh = compareRevisions(revision, newestOf(core)) >= 0;
  const granted = promisedMs === 0 && peer.term > core.self.term && isFresh && mayVote(core, vote);
  return voteReply(core, granted, promisedMs, round);
}

export function grant(core: Core, peer: PeerSnapshot): void {
  core.self.voteFor = peer.ip;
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
