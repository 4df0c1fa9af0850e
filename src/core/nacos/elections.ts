import { campaign } from '../candidate.ts';
import { campaignAfter, postponeElection } from '../election-timer.ts';
import { beat } from '../leader.ts';
import type { Beat, Vote, VoteReply } from '../messages.ts';
import type { Core, Elections } from '../state.ts';
import { castUnusedVote, castVote, enterTerm } from '../term.ts';
import { grant, voteReply } from '../voter.ts';
import { mayLead } from '../voting-rights.ts';

/**
 * The election rules of Nacos (section 1): a heartbeat timer and an election timer, with no leases or
 * pre-votes. Followers do not promise to stay with their leader.
 */
export const NACOS_ELECTIONS: Elections = {
  start,
  tick,
  nextDeadline,
  scheduleRetry: postponeElection,
  answerVote,
  becomeFollower,
};

function start(core: Core): void {
  const { now } = core.state;
  // Wait one election timeout before the first campaign. Otherwise a restarted node would depose a healthy
  // leader before receiving that leader's first heartbeat.
  campaignAfter(core, core.peers.isAlone ? now : now + core.timing.leaderTimeoutMs);
  core.state.heartbeatDue = now + core.timeouts.random() * core.timing.heartbeatMs;
}

function tick(core: Core): void {
  if (core.state.now >= core.state.heartbeatDue) {
    if (core.peers.isProtocolLeader) beat(core);
    else core.state.heartbeatDue = core.state.now + core.timing.heartbeatMs;
  }
  if (core.state.now >= core.state.electionDue && mayLead(core)) {
    if (core.nacosDatums?.seeksLacking() === true)
      campaignAfter(core, core.state.now + core.timing.heartbeatMs);
    else campaign(core, false);
  }
  core.nacosDatums?.expire(core.state.now);
}

function nextDeadline(core: Core): number {
  const writesDue = core.nacosDatums?.due ?? Infinity;
  if (core.peers.isProtocolLeader) return Math.min(core.state.heartbeatDue, writesDue);
  return mayLead(core) ? Math.min(core.state.electionDue, writesDue) : writesDue;
}

function answerVote(core: Core, { peer }: Vote): VoteReply {
  const isHigher = peer.term > core.self.term;
  if (isHigher) {
    enterTerm(core.self, peer.term);
    grant(core, peer);
  } else {
    castUnusedVote(core.self, core.self.ip);
  }
  return voteReply(core, isHigher);
}

function becomeFollower(core: Core, { peer }: Beat): void {
  if (core.self.state !== 'FOLLOWER') castVote(core.self, peer.ip);
  core.peers.become('FOLLOWER');
}
