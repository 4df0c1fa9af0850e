import { campaign } from '../candidate.js';
import { beat } from '../leader.js';
import type { Beat, Vote, VoteReply } from '../messages.js';
import type { Core, NacosElections } from '../state.js';
import { grant, voteReply } from '../voter.js';
import { mayEverCampaign } from '../voting-rights.js';

/**
 * How elections differ under the rules of Nacos (section 1). There are two timers: a leader beats, and a peer that has had no
 * beat for too long starts an election.
 */
export const ORIGINAL: NacosElections = { start, tick, answerVote, becomeFollower };

function start(core: Core): void {
  const { now } = core.state;
  // Otherwise a peer that restarts would unseat a healthy leader before it receives the first beat.
  core.state.electionDue = core.timeouts.after(core.peers.isAlone ? now : now + core.timing.leaderTimeoutMs);
  core.state.heartbeatDue = now + core.timeouts.random() * core.timing.heartbeatMs;
}

function tick(core: Core): void {
  if (core.state.now >= core.state.heartbeatDue) {
    if (core.self.state === 'LEADER') beat(core);
    else core.state.heartbeatDue = core.state.now + core.timing.heartbeatMs;
  }
  if (core.state.now >= core.state.electionDue && mayEverCampaign(core)) {
    if (core.nacosDatums?.seeksLacking() === true)
      core.state.electionDue = core.timeouts.after(core.state.now + core.timing.heartbeatMs);
    else campaign(core, false);
  }
  core.nacosDatums?.expire(core.state.now);
}

function answerVote(core: Core, { peer }: Vote): VoteReply {
  const isHigher = peer.term > core.self.term;
  if (isHigher) {
    core.self.term = peer.term;
    grant(core, peer);
  } else {
    core.self.voteFor ??= core.self.ip;
  }
  return voteReply(core, isHigher);
}

function becomeFollower(core: Core, { peer }: Beat): void {
  if (core.self.state !== 'FOLLOWER') core.self.voteFor = peer.ip;
  core.peers.become('FOLLOWER');
}
