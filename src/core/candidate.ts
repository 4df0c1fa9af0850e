import { retryWithin, scheduleRetry } from './election-timer.ts';
import { elected } from './leader.ts';
import type { Draft, Vote, VoteReply } from './messages.ts';
import { lastRevision, send, snapshot } from './outgoing.ts';
import { type PeerSnapshot, reportedBy } from './peer.ts';
import { saveCandidacy } from './persistence.ts';
import type { Core, PreVoteRound } from './state.ts';
import { mayLeadInterim, replyCounts } from './voting-rights.ts';

// When its election timer fires, a follower first holds a pre-vote. The follower increments its term and
// requests votes only if a quorum agrees. Otherwise a node returning from a network partition would depose a
// healthy leader with its higher term.

export function openRound(core: Core): void {
  core.state.roundNumber++;
  const own = core.peers.isVoter(core.self.ip) ? [core.self.ip] : [];
  core.state.round = { number: core.state.roundNumber, grants: new Set(own) };
  scheduleRetry(core);
  const peer: Draft<PeerSnapshot> = snapshot(core);
  peer.term++;
  const round = core.state.roundNumber;
  const vote = { type: 'vote', peer, preVote: true, round, revision: lastRevision(core) } as const;
  askForVotes(core, mayLeadInterim(core) ? { ...vote, interim: true } : vote);
  closeRoundIfWon(core, core.state.round);
}

function askForVotes(core: Core, vote: { readonly type: 'vote' } & Vote): void {
  const membersRevision = core.registry?.datums.membersRevision;
  send(core, core.peers.otherVoters, membersRevision === undefined ? vote : { ...vote, membersRevision });
}

/**
 * Counts a vote or pre-vote reply. A voter may deny its vote because it has promised its leader not to elect
 * another node for some time. In that case, this node retries no later than when that promise expires.
 */
export function onVoteReply(core: Core, from: string, reply: VoteReply): void {
  core.registry?.interim.onVoteReply(from, reply, core.state.now);
  if (reply.granted && !replyCounts(core, from, reply)) return;
  if (reply.round !== undefined) countPreVote(core, from, reply);
  else if (reply.granted) decide(core, reportedBy(from, reply));
  else core.peers.update(reportedBy(from, reply));
  const isOpen = core.state.round !== null || core.self.state === 'CANDIDATE';
  if (!reply.granted && reply.promiseMs !== undefined && isOpen) retryWithin(core, reply.promiseMs);
}

function countPreVote(core: Core, from: string, reply: VoteReply): void {
  const round = core.state.round;
  if (round === null || !core.peers.isVoter(from)) return;
  if (reply.round !== round.number || !reply.granted) return;
  round.grants.add(from);
  closeRoundIfWon(core, round);
}

function closeRoundIfWon(core: Core, round: PreVoteRound): void {
  if (mayLeadInterim(core) && !core.registry?.interim.isNeeded(core.state.now)) return;
  if (round.grants.size >= core.peers.majorityCount()) campaign(core, false);
}

/**
 * Starts an election in the next term. `transfer` means that the leader requested the election, so voters may
 * vote even though they promised that leader not to elect another node.
 */
export function campaign(core: Core, transfer: boolean): void {
  core.state.round = null;
  core.peers.state.isInterim = mayLeadInterim(core);
  core.peers.campaign();
  saveCandidacy(core);
  core.state.heartbeatDue = core.state.now + core.timing.heartbeatMs;
  core.elections.scheduleRetry(core);
  const peer = snapshot(core);
  const revision = lastRevision(core);
  askForVotes(core, transfer ? { type: 'vote', peer, transfer, revision } : { type: 'vote', peer, revision });
}

export function decide(core: Core, reply: PeerSnapshot): void {
  const wasLeader = core.peers.isProtocolLeader;
  core.peers.decideLeader(reply);
  if (!wasLeader && core.peers.isProtocolLeader) elected(core);
}
